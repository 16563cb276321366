//! Restores of real snapshots, followed by a host that remembers nothing (S25, S43).
//!
//! On several nodes, one is stopped after each restore that leaves a sign.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use lamport_seq::store::cql::scylla::deserialize::value::DeserializeValue;
use test_support::{Fault, assert_contains, assert_distinct, nodetool};
use uuid::Uuid;

use super::keyspace;
use crate::env::{ids, wait_until, words};
use crate::live::{Live, plain, query};
use crate::serve::Served;
use crate::serve::nodes::{Disks, all_nodes, node_count, node_dir, restart, stop_cleanly};

const TABLES: [&str; 5] = ["counters", "sequences", "ceilings", "watermarks", "lseq_meta"];
const NEXT_ORDER: &str = "/v1/sequences/orders/ids";
const SIGN: &str = "truncated or created again";

/// A copy of each node's data files for a store.
struct Snapshot<'a> {
    live: &'a Live,
    files: tempfile::TempDir,
}

impl<'a> Snapshot<'a> {
    fn take(live: &'a Live) -> Self {
        let snapshot = Self { live, files: tempfile::tempdir().unwrap() };
        let tag = snapshot.files.path().file_name().unwrap().to_str().unwrap().replace('.', "");

        for node in all_nodes() {
            nodetool(&node.to_string(), ["snapshot", "--tag", &tag, live.keyspace()]);
            let data = node_dir(node).join("data/data").join(live.keyspace());
            for entry in fs::read_dir(data).unwrap().map(Result::unwrap) {
                let name = entry.file_name().into_string().unwrap();
                let (table, _id) = name.split_once('-').unwrap();
                copy_files(&entry.path().join("snapshots").join(&tag), &snapshot.dir(node, table));
            }
        }
        snapshot
    }

    fn dir(&self, node: usize, table: &str) -> PathBuf {
        self.files.path().join(node.to_string()).join(self.live.keyspace()).join(table)
    }

    fn import(&self, tables: &[&str]) {
        let keyspace = self.live.keyspace();
        let has_import = !release().starts_with("3.");
        for table in tables {
            let id: Uuid = first_value(format!(
                "SELECT id FROM system_schema.tables \
                 WHERE keyspace_name = '{keyspace}' AND table_name = '{table}'"
            ));
            for node in all_nodes() {
                let dir = self.dir(node, table);
                if has_import {
                    nodetool(&node.to_string(), ["import", keyspace, table, dir.to_str().unwrap()]);
                } else {
                    let data = format!("data/data/{keyspace}/{table}-{}", id.simple());
                    copy_files(&dir, &node_dir(node).join(data));
                    nodetool(&node.to_string(), ["refresh", keyspace, table]);
                }
            }
        }
    }

    /// Creates the keyspace, and its tables with their old IDs.
    fn create_schema(&self) {
        let mut statements = vec![format!(
            "CREATE KEYSPACE \"{}\" \
             WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {}}}",
            self.live.keyspace(),
            node_count()
        )];
        for table in fs::read_dir(self.dir(1, "")).unwrap() {
            statements.push(fs::read_to_string(table.unwrap().path().join("schema.cql")).unwrap());
        }
        plain(&statements).unwrap();
    }

    /// Truncates these tables, and then imports them.
    fn restore(&self, tables: &[&str]) {
        let truncate = |table| format!("TRUNCATE \"{}\".{table}", self.live.keyspace());
        plain(&tables.iter().map(truncate).collect::<Vec<_>>()).unwrap();
        self.import(tables);
    }
}

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    assert!(Command::new("cp").arg("-r").arg(from.join(".")).arg(to).status().unwrap().success());
}

fn first_value<T: for<'a, 'b> DeserializeValue<'a, 'b>>(select: String) -> T {
    query(&[select]).unwrap().into_rows_result().unwrap().first_row::<(T,)>().unwrap().0
}

fn release() -> String {
    first_value("SELECT release_version FROM system.local".to_owned())
}

/// Returns a store whose sequence `orders` has issued the returned IDs.
fn in_use() -> (Live, Vec<i64>) {
    let live = keyspace();
    live.env.ok(&["create", "orders", "idle"]);
    let issued = alloc(&live);
    (live, issued)
}

/// Takes IDs on a new host.
fn alloc(live: &Live) -> Vec<i64> {
    ids(live.new_env().ok(&["alloc", "orders", "--count=50", "--timeout=2m"]).as_bytes())
}

fn assert_stopped(live: &Live) {
    for name in ["orders", "idle"] {
        live.new_env().fails(1, SIGN, &["alloc", name, "--timeout=2m"]);
    }
}

fn recover(live: &Live) {
    live.new_env().ok(&["recover", "--incomplete", "--execute", "--timeout=2m"]);
}

fn stop_one_of_several() -> Option<Fault> {
    (node_count() > 1).then(|| stop_cleanly(node_count()))
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn stock_files_s43_a_truncation_stops_every_client_until_one_recovery() {
    let (live, mut issued) = in_use();
    let snapshot = Snapshot::take(&live);
    issued.extend(alloc(&live));
    // This server has not used the sequence, so it has no evidence either.
    let host = live.new_env();
    let server = Served::start(&host, &[]);

    snapshot.restore(&TABLES);
    let fault = stop_one_of_several();
    assert_stopped(&live);
    let (status, body) = server.post(NEXT_ORDER);
    assert_ne!(status, 200, "{body}");

    let operator = live.new_env();
    assert_contains!(operator.run(&["status"]), "lseq recover", "orders", "idle");
    assert_contains!(operator.run(&["doctor"]), "lseq recover", "--- exit 1");
    operator.fails(1, "as in a restore", &["backup", "ids.jsonl"]);
    operator.fails(1, SIGN, &["create", "newer"]);
    operator.output(&["init"]);
    assert_stopped(&live);

    recover(&live);
    issued.extend(alloc(&live));
    wait_until("the server issues IDs", || server.post(NEXT_ORDER).0 == 200);
    assert_eq!(live.new_env().ok(&["alloc", "newer", "--create", "--timeout=2m"]), "1\n");

    // The node that was silent during the recovery returns with its record of the truncation.
    drop(fault);
    issued.extend(alloc(&live));
    assert_distinct(issued);
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s43_a_second_truncation_needs_a_second_recovery() {
    let (live, mut issued) = in_use();
    for tables in [&TABLES[..], &TABLES, &["counters"]] {
        let snapshot = Snapshot::take(&live);
        issued.extend(alloc(&live));

        snapshot.restore(tables);
        live.new_env().fails(1, "lseq recover", &["alloc", "orders"]);
        live.new_env().fails(1, SIGN, &["alloc", "idle"]);
        recover(&live);
        issued.extend(alloc(&live));
    }
    assert_distinct(issued);
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s43_new_tables_stop_new_hosts() {
    // Cassandra 6.0 shows nothing if the new tables have the old IDs.
    for keeps_ids in [true, false].into_iter().skip(release().starts_with("6.").into()) {
        let (live, mut issued) = in_use();
        let snapshot = Snapshot::take(&live);
        issued.extend(alloc(&live));

        plain(&[format!("DROP KEYSPACE \"{}\"", live.keyspace())]).unwrap();
        if keeps_ids {
            snapshot.create_schema();
        } else {
            // This records the signs of the new tables, which the backup's record must replace.
            live.new_env().ok(&["init", "--rf", &node_count().to_string(), "-q"]);
        }
        snapshot.import(&TABLES);

        let _fault = stop_one_of_several();
        assert_stopped(&live);
        live.new_env().fails(1, SIGN, &["create", "newer", "--timeout=2m"]);
        recover(&live);
        issued.extend(alloc(&live));
        assert_distinct(issued);
    }
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s43_a_new_cluster_stops_new_hosts_whether_or_not_the_old_one_had_skipped() {
    let (live, mut issued) = in_use();
    let snapshot = Snapshot::take(&live);
    issued.extend(alloc(&live));
    live.new_env().ok(&["alloc", "idle"]);

    // Only `orders` issues IDs after its skip.
    restart(all_nodes().into_iter().map(stop_cleanly).collect());
    issued.extend(alloc(&live));

    let faults = all_nodes().into_iter().map(Fault::kill).collect();
    for node in all_nodes() {
        fs::remove_dir_all(node_dir(node).join("data")).unwrap();
    }
    restart(faults);
    snapshot.create_schema();
    snapshot.import(&TABLES);

    let _fault = stop_one_of_several();
    assert_stopped(&live);
    recover(&live);
    issued.extend(alloc(&live));
    assert_distinct(issued);
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s43_a_truncation_stops_new_hosts_whatever_the_listed_columns_show() {
    const SHAPES: [(&str, &str); 4] = [
        ("by_partition", "id, day"),
        ("by_clustering", "day, id"),
        ("after_discarded_block", "id, day"),
        ("restored_too", "id, day"),
    ];
    let live = keyspace();
    let keyspace = live.keyspace();
    let mut config = "[columns]\n".to_owned();
    for (name, key) in SHAPES {
        let columns = format!("day int, id bigint, PRIMARY KEY ({key})");
        plain(&[format!("CREATE TABLE \"{keyspace}\".{name} ({columns})")]).unwrap();
        config.extend([name, " = '\"", keyspace, "\".", name, ".id'\n"]);
    }
    let run = |command: &str| {
        let host = live.new_env();
        host.write("lseq.toml", &config);
        host.run(&words(&format!("{command} --config lseq.toml --timeout 2m")))
    };
    let insert = |name: &str| -> i64 {
        let output = run(&format!("alloc {name}"));
        let id = output.lines().next().unwrap().parse().expect(&output);
        plain(&[format!("INSERT INTO \"{keyspace}\".{name} (day, id) VALUES (1, {id})")]).unwrap();
        id
    };

    let names = SHAPES.map(|(name, _)| name);
    assert_contains!(run(&format!("create {}", names.join(" "))), "exit 0");
    let snapshot = Snapshot::take(&live);
    assert_contains!(run("alloc after_discarded_block --range --count 200"), "1 200");
    let issued = names.map(insert);

    snapshot.restore(&[&TABLES[..], &["restored_too"]].concat());
    let _fault = stop_one_of_several();
    for name in names {
        assert_contains!(run(&format!("alloc {name}")), SIGN, "exit 1");
    }

    assert_contains!(run("recover --incomplete --execute --scan-consistency quorum"), "exit 0");
    for (name, issued) in names.into_iter().zip(issued) {
        assert!(insert(name) > issued, "{name}");
    }
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s43_an_import_or_a_change_of_the_schema_stops_nothing() {
    let (live, mut issued) = in_use();
    let snapshot = Snapshot::take(&live);
    issued.extend(alloc(&live));

    snapshot.import(&TABLES);
    let table = format!("\"{}\".counters", live.keyspace());
    plain(&[
        format!("ALTER TABLE {table} WITH bloom_filter_fp_chance = 0.02"),
        format!("ALTER TABLE {table} ADD note text"),
        format!("TRUNCATE \"{}\".reservations", live.keyspace()),
    ])
    .unwrap();
    for node in all_nodes() {
        nodetool(&node.to_string(), ["reloadlocalschema"]);
    }

    issued.extend(alloc(&live));
    assert_eq!(issued, Vec::from_iter(1..=150));
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s43_a_conversion_keeps_a_restore_unless_a_recovery_has_followed() {
    for is_recovered in [false, true] {
        let live = Live::new();
        live.env.ok(&["init", "--rf", &node_count().to_string(), "--protection=off", "-q"]);
        live.env.ok(&["create", "orders", "idle"]);
        let mut issued = alloc(&live);
        let snapshot = Snapshot::take(&live);
        issued.extend(alloc(&live));
        snapshot.restore(&["watermarks", "sequences", "counters"]);

        if is_recovered {
            recover(&live);
        }
        let converted = live.new_env().run(&["init", "--protection=skip-ahead"]);
        assert_eq!(converted.contains("lseq recover"), !is_recovered, "{converted}");
        if !is_recovered {
            assert_stopped(&live);
            recover(&live);
        }
        issued.extend(alloc(&live));
        assert_distinct(issued);
    }
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s25_two_skips_from_one_backup_land_apart() {
    let (live, mut issued) = in_use();
    let faults = all_nodes().into_iter().map(stop_cleanly).collect();
    restart(faults);
    let backup = Disks::copy(&all_nodes());
    issued.extend(alloc(&live));

    restart(backup.cut_power());
    issued.extend(alloc(&live));
    assert_distinct(issued);
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn one_node_files_s25_swapped_files_skip_unless_a_host_knows_ids_beyond_the_ceiling() {
    let (live, mut issued) = in_use();
    let backup = Disks::copy(&all_nodes());
    issued.extend(alloc(&live));
    restart(backup.cut_power());
    issued.extend(alloc(&live));
    assert_distinct(issued);

    // Only this host can know that more was lost than a skip covers.
    let witness = live.new_env().with("LSEQ_WATERMARK_DIR", "watermarks");
    fs::create_dir(witness.path("watermarks")).unwrap();
    let backup = Disks::copy(&all_nodes());
    let lost = witness.ok(&words("alloc orders --range --count 50000000 --timeout 2m"));
    let last_lost: i64 = lost.split_whitespace().last().unwrap().parse().unwrap();
    restart(backup.cut_power());

    witness.fails(1, "lseq recover", &words("alloc orders --timeout 2m"));
    for name in ["orders", "idle"] {
        live.new_env().fails(1, "lseq recover", &["alloc", name, "--timeout=2m"]);
    }
    recover(&live);
    assert!(alloc(&live)[0] > last_lost);
}

//! Crashes and restores of real nodes that run with Cassandra's default durability settings.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::thread;
use std::time::Duration;

use rustix::process::Signal;
use test_support::{Fault, assert_contains, assert_distinct, nodetool};

use super::Served;
use super::nodes::{all_nodes, node_count, node_dir, restart, setting, signal_nodes};
use super::tickets::Tickets;
use crate::env::{TestEnv, ids, wait_until};
use crate::live::{Live, column, plain};
use crate::undamaged::{UNDAMAGED, assert_undamaged_continues};

/// Creates a keyspace with a replica on every node, and the sequences `orders` and [`UNDAMAGED`].
/// Its protection is `off`, so only the watermarks reveal a loss.
fn keyspace() -> Live {
    let live = Live::new();
    live.env.ok(&["init", "--rf", &node_count().to_string(), "--protection=off", "-q"]);
    live.env.ok(&["create", "orders", UNDAMAGED]);
    live
}

fn alloc(env: &TestEnv) -> Vec<i64> {
    ids(env.ok(&["alloc", "orders", "--count", "100"]).as_bytes())
}

fn assert_refuses(env: &TestEnv) {
    env.fails(1, "lseq recover", &["alloc", "orders"]);
}

/// Asserts that a refusal after a crash persists, unless one of several replicas has kept the
/// writes that the others lost. A read that reaches it restores the row, so this returns any new ID
/// for the caller's check of duplicates.
fn alloc_after_refusal(env: &TestEnv) -> Vec<i64> {
    let output = env.output(&["alloc", "orders"]);
    let is_restored = output.status.success() && node_count() > 1;
    if !is_restored {
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert_contains!(String::from_utf8_lossy(&output.stderr), "lseq recover");
    }
    ids(&output.stdout)
}

/// Requests an ID, and returns the error reply if there is none.
fn incr(server: &Served) -> Result<i64, String> {
    let reply = server.client().request("INCR orders");
    reply.strip_prefix(':').map(|id| id.parse().unwrap()).ok_or(reply)
}

fn wait_for_refusal(server: &Served, issued: &mut Vec<i64>) {
    wait_until("the server refuses", || {
        incr(server).map(|id| issued.push(id)).is_err_and(|reply| reply.contains("lseq recover"))
    });
}

fn wait_for_recovery(server: &Served, issued: &mut Vec<i64>) {
    wait_until("the server recovers", || incr(server).map(|id| issued.push(id)).is_ok());
    issued.extend((0..200).map(|_| incr(server).unwrap()));
}

/// Kills all nodes, a busy client and a server with busy `keys`. Restarts the nodes, and returns
/// the IDs that the client printed.
fn crash_under_load(env: &TestEnv, tickets: &Tickets, keys: &[String]) -> Vec<i64> {
    let server = Served::start(env, &[]);
    let mut command = env.command(&["alloc", "orders", "--count", "900000", "--block", "10"]);
    let mut client = command.stdout(File::create(env.path("ids")).unwrap()).spawn().unwrap();
    let printed = || ids(&fs::read(env.path("ids")).unwrap());
    // The clients die too, so only their host's state directory remembers the lost writes.
    tickets.load_and_kill(server, keys, || {
        wait_until("the clients are busy", || {
            printed().len() > 1000 && keys.iter().all(|key| tickets.last(key) > 1)
        });
        // Freeze all nodes at the same instant: a brief survivor would sync its commit log.
        signal_nodes(&all_nodes(), Signal::STOP);
        client.kill().unwrap();
    });
    restart(all_nodes().into_iter().map(Fault::kill).collect());
    client.wait().unwrap();
    printed()
}

/// Counts the IDs up to `last_issued` that the row `name` does not cover.
fn lost_ids(live: &Live, name: &str, last_issued: i64) -> i64 {
    let table = format!("\"{}\".counters", live.keyspace());
    let row = column(format!("SELECT value FROM {table} WHERE name = '{name}'"));
    (last_issued - row.unwrap().first().unwrap_or(&0)).max(0)
}

/// Counts the numbers that `keys` have issued but their rows do not cover.
fn lost_numbers(live: &Live, tickets: &Tickets, keys: &[String]) -> i64 {
    keys.iter().map(|key| lost_ids(live, &format!("tickets:{key}"), tickets.last(key))).sum()
}

/// `LSEQ_TEST_TRIALS` sets the number of crashes that must lose acknowledged writes: of an ordinary
/// sequence and, on a single node, also of keys.
#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn stock_files_crash_reissues_no_id() {
    let wanted = setting("LSEQ_TEST_TRIALS", 1);
    let live = keyspace();
    let (env, tickets) = (&live.env, Tickets::create(&live.env));
    let (mut issued, mut rollbacks, mut key_rollbacks) = (BTreeSet::new(), 0, 0);
    // Only a crash that loses writes exercises the protection. On three nodes, most lose none.
    for crashes in 1..=10 * wanted + 40 {
        let keys: Vec<_> =
            (0..2).flat_map(|key| [format!("old-{key}"), format!("new-{crashes}-{key}")]).collect();
        let mut new = crash_under_load(env, &tickets, &keys);
        let last_issued = *new.iter().max().unwrap();
        let output = env.output(&["alloc", "orders", "--count", "100"]);
        new.extend(ids(&output.stdout));
        if !output.status.success() {
            assert_contains!(String::from_utf8_lossy(&output.stderr), "lseq recover");
            new.extend(alloc_after_refusal(env));
            new.extend(alloc_after_refusal(&live.new_env()));
            // A refusal does not prove a loss, but a row that is still behind the printed IDs does.
            let lost = lost_ids(&live, "orders", last_issued);
            println!("crash {crashes} lost {lost} issued IDs of `orders`");
            rollbacks += usize::from(lost > 0);
        }
        let server = Served::start(env, &["--wait=30s"]);
        let use_keys =
            || keys.iter().try_for_each(|key| tickets.next(&mut server.client(), key).map(drop));
        let refusal = use_keys().err();
        if let Some(refusal) = &refusal {
            assert!(refusal.contains("lseq recover"), "{refusal}");
            live.new_env().fails(1, "lseq recover", &["alloc", "tickets:unused"]);
            let lost = lost_numbers(&live, &tickets, &keys);
            println!("crash {crashes} lost {lost} issued numbers of keys");
            key_rollbacks += usize::from(lost > 0);
        }
        if !output.status.success() || refusal.is_some() {
            env.ok(&["recover", "--execute", "--complete"]);
            wait_until("the server recovers", || use_keys().is_ok());
        }
        new.extend(alloc(env));
        for id in new {
            assert!(issued.insert(id), "ID {id} was reissued after crash {crashes}");
        }
        if rollbacks >= wanted && (key_rollbacks >= wanted || node_count() > 1) {
            // Without a protection, a crash can look like a restore, which stops all sequences
            // until the recovery.
            assert_undamaged_continues(env);
            println!(
                "{crashes} crashes, {rollbacks} rollbacks of `orders`, {key_rollbacks} of keys, {} \
                 unique IDs",
                issued.len()
            );
            return;
        }
    }
    panic!(
        "only {rollbacks} crashes lost writes of `orders`, and {key_rollbacks} of keys; is the \
         commit log periodic?"
    );
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn stock_row_set_back_is_refused_after_a_restart_and_on_a_fresh_host() {
    let live = keyspace();
    let mut issued = alloc(&live.env);
    let server = Served::start(&live.env, &[]);
    issued.push(incr(&server).unwrap());
    let set_back = "SET value = 50, node = uuid() WHERE name = 'orders' IF EXISTS";
    plain(&[format!("UPDATE \"{}\".counters {set_back}", live.keyspace())]).unwrap();

    assert_refuses(&live.new_env());
    wait_for_refusal(&server, &mut issued);
    drop(server);
    let fresh_host = live.new_env();
    let servers = [&live.env, &fresh_host].map(|env| Served::start(env, &[]));
    for server in &servers {
        assert!(incr(server).unwrap_err().contains("lseq recover"));
    }
    assert_undamaged_continues(&live.env);

    live.new_env().ok(&["recover", "--execute"]);
    for server in &servers {
        wait_for_recovery(server, &mut issued);
    }
    assert_distinct(issued);
}

#[test]
#[ignore = "crashes: needs a Cassandra cluster with default settings"]
fn stock_a_running_server_follows_an_advance_and_a_drop() {
    let live = keyspace();
    let server = Served::start(&live.env, &[]);
    assert_eq!(incr(&server), Ok(1));
    live.new_env().ok(&["advance", "orders", "--above", "900000"]);
    // Too few requests to empty a block, so the server must have followed the change.
    let poll = || {
        (0..30).map(|_| {
            thread::sleep(Duration::from_secs(1));
            incr(&server)
        })
    };
    assert!(poll().any(|id| id.unwrap() > 900_000));
    live.new_env().ok(&["drop", "orders", "--yes"]);
    assert!(poll().find_map(Result::err).unwrap().contains("dropped"));
    assert_undamaged_continues(&live.env);
}

/// Restores every table of a single-node keyspace from the snapshot with the keyspace's name.
fn restore_snapshot(keyspace: &str) {
    let data = node_dir(1).join("data/data");
    for entry in fs::read_dir(data.join(keyspace)).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        let (table, _id) = name.split_once('-').unwrap();
        let snapshot = entry.path().join("snapshots").join(keyspace);
        plain(&[format!("TRUNCATE \"{keyspace}\".{table}")]).unwrap();
        nodetool("1", ["import", keyspace, table, snapshot.to_str().unwrap()]);
    }
}

/// `LSEQ_TEST_KEYS` sets the number of keys.
#[test]
#[ignore = "crashes: needs one Cassandra node with default settings"]
fn stock_files_snapshot_restore_is_refused_until_recovered() {
    let live = keyspace();
    let independent = format!("sqlite:{}", live.env.path("watermarks.db").display());
    live.env.ok(&["--store", &independent, "init"]);
    let hosts = [(); 4].map(|()| live.new_env().with("LSEQ_WATERMARK_STORE", &independent));
    let [first_host, lost_host, fresh_host, operator] = &hosts;
    let mut issued = alloc(first_host);
    let [first, lost] = [first_host, lost_host].map(|env| Served::start(env, &["--wait=30s"]));
    let tickets = Tickets::create(first_host);
    let keys: Vec<_> = (0..setting("LSEQ_TEST_KEYS", 16)).map(|key| format!("k{key}")).collect();
    // The first quarter is used only before the snapshot, and the second half only after it.
    let quarter = keys.len() / 4;
    tickets.assert_continue(&first, &keys[..2 * quarter]);
    nodetool("1", ["snapshot", "--tag", live.keyspace(), live.keyspace()]);

    tickets.assert_continue(&first, &keys[quarter..3 * quarter]);
    tickets.assert_continue(&lost, &keys[2 * quarter..]);
    for server in [&first, &lost] {
        issued.extend((0..300).map(|_| incr(server).unwrap()));
    }
    drop(lost);
    restore_snapshot(live.keyspace());

    let replacement = Served::start(fresh_host, &["--wait=30s"]);
    // Only the lost host has used the last key.
    for key in [keys.last().unwrap(), &keys[quarter], &keys[0]] {
        for server in [&replacement, &first] {
            let refusal = tickets.next(&mut server.client(), key).unwrap_err();
            assert!(refusal.contains("lseq recover"), "{refusal}");
        }
    }
    assert!(incr(&replacement).unwrap_err().contains("lseq recover"));
    wait_for_refusal(&first, &mut issued);
    operator.ok(&["recover", "--execute"]);
    // A restore may stop all sequences, but only until the recovery.
    assert_undamaged_continues(first_host);
    wait_for_recovery(&first, &mut issued);
    wait_for_recovery(&replacement, &mut issued);
    for (server, keys) in
        [&first, &replacement].into_iter().zip(keys.chunks(keys.len().div_ceil(2)))
    {
        wait_until("the keys recover", || tickets.next(&mut server.client(), "unused").is_ok());
        tickets.assert_continue(server, keys);
    }
    assert_distinct(issued);
}

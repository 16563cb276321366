//! Reporting of duplicates after a replica loses acknowledged writes.

use std::path::Path;
use std::process::Command;

use test_support::{Fault, cluster};

use super::{explained, fates};
use crate::live::Live;
use crate::undamaged::{UNDAMAGED, assert_undamaged_continues};

fn copy(from: &Path, to: &Path) {
    let status = Command::new("cp").arg("-a").args([from, to]).status().unwrap();
    assert!(status.success(), "{status}");
}

/// Restores a node from an old disk snapshot.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_files_explain_names_both_clients_of_duplicates() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let data = workspace.join("target/cassandra/n3/data");
    let live = Live::ready();
    live.env.ok(&["create", UNDAMAGED]);
    live.env.ok(&["alloc", "orders", "--create", "--count", "20", "--range"]);
    let snapshot = live.env.path("snapshot");
    let node = Fault::kill(3);
    copy(&data, &snapshot);
    drop(node);

    // A host watermark would prevent the duplicates.
    let allocate =
        || live.env.ok(&["alloc", "orders", "--count", "100", "--range", "--watermark-dir=off"]);
    let first_down = Fault::kill(1);
    assert_eq!(allocate(), "21 120\n");
    let restored = Fault::kill(3);
    std::fs::remove_dir_all(&data).unwrap();
    copy(&snapshot, &data);
    drop(restored);
    let second_down = Fault::kill(2);
    drop(first_down);
    assert_eq!(allocate(), "21 120\n", "no live replica has the reservation");
    drop(second_down);

    let repair = ["nodetool", "1", "repair", "--full", live.keyspace()];
    assert!(cluster().args(repair).status().unwrap().success());
    let (lines, code) = explained(&live.env, &["orders", "1", "121"], &[]);
    assert_eq!((fates(&lines)[0], code), ((21, 120, "twice"), Some(1)), "{lines:#?}");
    let clients = lines[0]["clients"].as_array().unwrap();
    assert_eq!(clients.len(), 2, "{clients:?}");
    assert_ne!(clients[0]["client"], clients[1]["client"]);
    assert_undamaged_continues(&live.env);
}

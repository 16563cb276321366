//! Recovery from a saved `lseq --json list`.

use crate::env::TestEnv;

/// Printed by the second release (ee61f33). The first release printed the same keys.
const RELEASED: &str = include_str!("../released/list.jsonl");

fn empty_store(list: impl AsRef<[u8]>) -> TestEnv {
    let env = TestEnv::embedded();
    env.ok(&["init"]);
    std::fs::write(env.path("list"), list).unwrap();
    env
}

#[test]
fn released_list_is_read_in_every_encoding() {
    let windows = format!("\u{feff}{}", RELEASED.replace('\n', "\r\n"));
    let utf16 = |unit: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(unit).collect();
    for list in [
        Vec::from(RELEASED),
        windows.clone().into(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ] {
        let env = empty_store(list);
        env.ok(&["recover", "invoices", "falling", "--from=list", "--margin=0", "--execute"]);
        assert_eq!(env.ok(&["alloc", "invoices"]), "5004\n");
        assert_eq!(env.ok(&["alloc", "falling"]), "-3\n");
    }
}

#[test]
fn sequence_listed_as_dropped_needs_revive() {
    let env = empty_store(RELEASED);
    assert!(env.ok(&["recover", "--from=list"]).contains("old: skipped"));
    env.fails(1, "--revive", &["recover", "old", "--from=list", "--execute"]);
    env.fails(1, "does not exist", &["alloc", "old"]);
    for _ in 0..2 {
        env.ok(&["recover", "old", "--from=list", "--execute", "--revive", "--margin=0"]);
    }
    assert_eq!(env.ok(&["alloc", "old"]), "2\n");
}

#[test]
fn sequence_listed_as_corrupt_is_blocked() {
    let env = empty_store(r#"{"sequence":"orders","corrupt":"its row is missing"}"#);
    env.ok(&["create", "orders"]);
    env.fails(1, "listed as corrupt", &["recover", "--from=list"]);
}

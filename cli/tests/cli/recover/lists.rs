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

/// If the recovery skipped the sequence, `--create` would start it again at 1.
#[test]
fn sequence_listed_as_dropped_stays_dropped_until_it_is_revived() {
    let env = empty_store(RELEASED);
    env.ok(&["recover", "old", "--from=list", "--execute", "--margin=0"]);
    env.fails(1, "it was dropped", &["alloc", "old", "--create"]);

    env.fails(1, "--revive", &["recover", "old", "--from=list", "--execute"]);
    for _ in 0..2 {
        env.ok(&["recover", "old", "--from=list", "--execute", "--revive", "--margin=0"]);
    }
    assert_eq!(env.ok(&["alloc", "old"]), "2\n");
}

/// A list has no keys, so it must not let them start again either.
#[test]
fn per_key_sequence_listed_as_dropped_needs_its_keys_to_be_revived() {
    let lost = TestEnv::embedded();
    lost.ok(&["alloc", "tickets", "--key=acme", "--create"]);
    lost.ok(&["drop", "tickets", "--yes"]);

    let env = empty_store(lost.ok(&["list", "--json"]));
    env.ok(&["recover", "--from=list", "--execute"]);
    env.fails(1, "it was dropped", &["alloc", "tickets", "--key=acme", "--create"]);
    env.fails(1, "--keys", &["recover", "tickets", "--from=list", "--execute", "--revive"]);
}

#[test]
fn sequence_listed_as_corrupt_is_blocked() {
    let env = empty_store(r#"{"sequence":"orders","corrupt":"its row is missing"}"#);
    env.ok(&["create", "orders"]);
    env.fails(1, "listed as corrupt", &["recover", "--from=list"]);
}

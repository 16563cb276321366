//! `lseq create` and `lseq alter` with several names.

#[cfg(all(target_os = "linux", feature = "serve"))]
pub(crate) mod columns;
#[cfg(feature = "serve")]
mod waits;

use insta::assert_snapshot;

use crate::env::TestEnv;

#[test]
fn each_name_is_created_or_found() {
    let env = TestEnv::with_sequence(&["orders", "--max=9"]);
    assert_snapshot!(env.run(&["create", "a", "orders", "b", "--max=9", "--if-not-exists"]), @"
    created a: start 1 increment 1 min 1 max 9
    found orders: start 1 increment 1 min 1 max 9
    created b: start 1 increment 1 min 1 max 9
    ");

    assert_eq!(env.ok(&["create", "c", "d", "--per-key", "--json"]).lines().count(), 2);
    assert_eq!(env.ok(&["alloc", "d:acme"]), "1\n");
}

#[test]
fn one_unusable_name_prevents_every_creation() {
    let env = TestEnv::with_sequence(&["orders", "old", "eu:orders"]);
    env.ok(&["drop", "old", "--yes"]);
    env.ok(&["create", "tickets", "--per-key"]);
    let before = env.ok(&["list"]);

    for (exit, why, arguments) in [
        (2, "name is empty", &[""][..]),
        (2, "error: name", &["a\u{200b}"]),
        (2, "named twice", &["new"]),
        (2, "--start", &["5001"]),
        (2, "--start", &["start=5001"]),
        (2, "cannot name a per-key sequence", &["a:b", "--per-key"]),
        (1, "already exists", &["orders"]),
        (1, "`orders`", &["orders", "--if-not-exists", "--start=5"]),
        (1, "as an ordinary sequence", &["orders", "--per-key"]),
        (1, "dropped", &["old", "--if-not-exists"]),
        (1, "`tickets`", &["tickets", "--if-not-exists"]),
        (1, "`tickets:acme`", &["tickets:acme"]),
        (1, "`eu:orders`", &["eu", "--per-key"]),
    ] {
        env.fails(exit, why, &[&["create", "new"], arguments].concat());
        assert_eq!(env.ok(&["list"]), before, "{arguments:?}");
    }
}

#[test]
fn a_file_cannot_read_a_listed_column_so_it_needs_a_start() {
    let env = TestEnv::embedded().with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", "[columns]\norders = 'shop.orders.id'");
    env.fails(1, "with --start", &["create", "users", "orders"]);
    assert_eq!(env.ok(&["list", "--json"]), "");

    env.ok(&["create", "orders", "--start=1"]);
    env.ok(&["create", "orders", "users", "--if-not-exists"]);
    assert_eq!(env.run(&["alloc", "orders", "--create"]), "1\n");
}

#[test]
fn several_sequences_are_widened_together_or_not_at_all() {
    let env = TestEnv::with_sequence(&["a", "b", "old", "--max=9"]);
    env.ok(&["create", "wide"]);
    env.ok(&["drop", "old", "--yes"]);
    for (other, why) in
        [("wide", "only be widened"), ("typo", "does not exist"), ("old", "dropped")]
    {
        env.fails(1, why, &["alter", "a", other, "--max=50"]);
    }

    assert_snapshot!(env.run(&["alter", "a", "b", "a", "--max=50"]), @"
    a: start 1 increment 1 min 1 max 9 -> start 1 increment 1 min 1 max 50
    b: start 1 increment 1 min 1 max 9 -> start 1 increment 1 min 1 max 50
    ");
}

//! The everyday commands on a per-key sequence.

use super::{KEYS, fails, ok, prints, tickets};
use crate::env::TestEnv;

#[test]
fn flag_and_combined_name_select_the_same_key() {
    let env = tickets();
    assert_eq!(ok(&env, "alloc tickets:a:1 --count 3 --block 2"), "1\n2\n3\n");
    assert_eq!(
        ok(&env, "advance tickets --key a:1 --above 9"),
        "tickets:a:1: 3 -> 9, next ID 10\n"
    );
    prints(&env, r#""tickets","key":"a:1","first":10"#, "alloc tickets --key a:1 --range --json");
    prints(&env, r#""tickets","key":"a:1","value":10"#, "status tickets:a:1 --json");
    prints(&env, r#""key":"b","before":null,"after":7"#, "advance tickets:b --above 7 --json");
    assert_eq!(ok(&env, "keys tickets --prefix g"), "lseq_key,value\nglobex,2\n");
    assert_eq!(
        ok(&env, "keys tickets --limit 1 --json"),
        "{\"sequence\":\"tickets\",\"key\":\"a:1\",\"value\":10}\n"
    );
}

#[test]
fn reads_and_mistakes_create_no_key() {
    let env = tickets();
    ok(&env, "create orders");
    prints(&env, "value        0", "status tickets:new");
    prints(&env, "no row -> 3", "advance tickets:new --above 3 --dry-run");
    prints(&env, r#""changed":false"#, "advance tickets:new --above 0 --json");
    prints(&env, "found tickets", "create tickets --per-key --type=int --if-not-exists");
    for (exit, message, command) in [
        (2, "empty", "alloc tickets --key="),
        (2, "empty", "alloc tickets: --create"),
        (2, "190", &format!("alloc tickets:{}", "k".repeat(191))),
        (2, "invisible", "advance tickets --above 1 --key a\u{200b}"),
        (2, "colon", "create a:b --per-key"),
        (1, "tikets", "alloc tikets:acme"),
        (1, "--key", "alloc tickets"),
        (1, "--key", "advance tickets --above 9"),
        (1, "--key", "status tickets --fail-above 90"),
        (1, "--yes", "advance tickets:new --above 2000000000"),
        (1, "per-key", "alloc orders --key a --create"),
        (1, "per-key", "keys orders"),
        (1, "key", "create tickets:new"),
        (1, "key", "drop tickets:acme --yes"),
        (1, "key", "alter tickets:acme --type bigint"),
        (1, "no records", "explain tickets 1"),
        (1, "no records", "explain tickets:acme 1"),
    ] {
        fails(&env, exit, message, command);
    }
    assert_eq!(ok(&env, "keys tickets"), KEYS);
    assert_eq!(ok(&env, "list --json").lines().count(), 2);
}

#[test]
fn ordinary_sequences_keep_names_with_a_colon() {
    let env = tickets();
    let created = env.run(&["alloc", "shop:orders", "--create"]);
    assert!(created.starts_with("1\n--- exit 0\nwarning: created `shop:orders` as an ordinary"));
    assert!(created.contains("--key"), "{created}");
    fails(&env, 1, "shop:orders", "create shop --per-key");
    env.rename("shop:orders", "tickets:old");
    assert_eq!(ok(&env, "alloc tickets:old"), "2\n");
    fails(&env, 1, "ordinary", "alloc tickets --key old");
}

#[test]
fn alter_and_drop_apply_to_every_key() {
    let env = TestEnv::with_sequence(&["seats", "--per-key", "--max=2"]);
    fails(&env, 1, "only 2 of 3", "alloc seats:a --count 3");
    fails(&env, 1, "`seats:a` is 100 % full", "status seats:a --fail-above 90");
    ok(&env, "alter seats --max 9");
    prints(&env, "remaining    7", "status seats:a");
    assert_eq!(ok(&env, "alloc seats:a"), "3\n");
    prints(&env, "max 9 strict per-key", "status seats");
    prints(&env, "per-key", "list");
    prints(&env, "all its keys", "drop seats --yes");
    for command in ["alloc seats:a", "alloc seats:b --create", "advance seats:a --above 5"] {
        fails(&env, 1, "dropped", command);
    }
    assert_eq!(ok(&env, "keys seats"), "lseq_key,value\na,3\n");
}

#[test]
fn keys_fails_if_an_ordinary_sequence_has_replaced_a_key() {
    let env = tickets();
    env.execute("DELETE FROM counters WHERE name = 'tickets:globex'");
    ok(&env, "create other");
    env.rename("other", "tickets:globex");
    fails(&env, 1, "1 of the keys of `tickets` cannot be compared", "keys tickets");
}

#[test]
fn recreate_warns_about_flags_that_it_ignores() {
    let env = TestEnv::with_sequence(&["orders", "--max=99"]);
    ok(&env, "drop orders --yes");
    let same = env.run(&["advance", "orders", "--above=5", "--recreate", "--max=99", "--dry-run"]);
    assert!(same.contains("recreated") && !same.contains("warning"), "{same}");
    let command = "advance orders --above 5 --recreate --increment 2 --min 1 --max 500";
    prints(&env, "warning: ignored --increment, --max:", command);
    assert_eq!(ok(&env, "alloc orders"), "6\n");
}

#[cfg(feature = "migrate")]
#[test]
fn migration_refuses_a_per_key_sequence() {
    let env =
        TestEnv::with_sequence(&["tickets", "--per-key"]).with("LSEQ_SOURCE", "sqlite:app.db");
    env.execute_on("app.db", "CREATE TABLE tickets (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    ok(&env, "migrate discover --headroom 1000 -o plan.toml");
    fails(&env, 1, "per-key", "migrate seed plan.toml --execute");
}

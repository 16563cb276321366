//! `lseq migrate seed` and `verify`.

use insta::assert_snapshot;

use super::{FENCE, ROLLBACK, SEED, VERIFY, change, csv, shop};
use crate::env::TestEnv;

const TABLES: &str = "
CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO orders VALUES (5000);
CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO items VALUES (70);";

/// Creates a SQLite source, its plan and an empty store.
fn planned(sql: &str) -> TestEnv {
    let env = shop(sql);
    env.ok(&["migrate", "discover", "--headroom", "1000", "-o", "plan.toml"]);
    env.ok(&["init"]);
    env
}

#[test]
fn sequences_start_beyond_the_source() {
    let env = planned(TABLES);
    assert_snapshot!(env.run(&VERIFY), @"
    --- exit 1
    error: items: it was not seeded: run `lseq migrate seed --execute plan.toml`
    error: orders: it was not seeded: run `lseq migrate seed --execute plan.toml`
    error: verification failed: 2 problems

    hint: see docs/guides/migration.md for how to resolve each problem
    ");
    assert_snapshot!(env.run(&["migrate", "seed", "plan.toml"]), @"
    items: would be created, starts at 1071; the source is at 70 (0 issued since discovery, 1000 left)
    orders: would be created, starts at 6001; the source is at 5000 (0 issued since discovery, 1000 left)
    --- exit 0
    note: dry run, nothing was changed; pass --execute to apply
    ");
    assert_eq!(env.ok(&["list"]), "", "a dry run creates nothing");
    change(&env, "INSERT INTO orders VALUES (5042)");
    assert_snapshot!(env.run(&SEED), @"
    items: created, starts at 1071; the source is at 70 (0 issued since discovery, 1000 left)
    orders: created, starts at 6001; the source is at 5042 (42 issued since discovery, 958 left)
    ");
    assert_snapshot!(env.run(&["migrate", "seed", "plan.toml", "--execute", "--json"]), @r#"
    {"sequence":"items","change":"none","start_value":1071,"furthest":70,"moved":0,"dry_run":false}
    {"sequence":"orders","change":"none","start_value":6001,"furthest":5042,"moved":42,"dry_run":false}
    "#);
    assert_snapshot!(env.run(&VERIFY), @"
    --- exit 1
    error: items: the source is not fenced, or only in part; run `lseq migrate fence --execute plan.toml`
    error: orders: the source is not fenced, or only in part; run `lseq migrate fence --execute plan.toml`
    error: verification failed: 2 problems

    hint: see docs/guides/migration.md for how to resolve each problem
    ");
    assert_eq!(env.ok(&["alloc", "orders", "--count", "2"]), "6001\n6002\n");
    assert_eq!(env.ok(&["alloc", "items"]), "1071\n");
}

/// pgloader#1598: a column was skipped silently.
#[test]
fn failed_entry_is_reported_and_the_rest_are_seeded() {
    let env = planned(TABLES);
    change(&env, "INSERT INTO orders VALUES (7000)");
    assert_snapshot!(env.run(&SEED), @"
    items: created, starts at 1071; the source is at 70 (0 issued since discovery, 1000 left)
    --- exit 1
    error: orders: the source has reached 7000 in main.orders.id, but the target starts at 6001, so IDs may be duplicated; if the source was extended, use the copy of the plan that records it; if the column copies another table's IDs, list it in `ignored`; if the store was restored, recover it; otherwise discover again
    error: seeding incomplete: 1 problem

    hint: fix the errors above and retry; completed work is kept
    ");
    assert_snapshot!(env.run(&VERIFY), @"
    --- exit 1
    error: items: the source is not fenced, or only in part; run `lseq migrate fence --execute plan.toml`
    error: orders: it was not seeded: run `lseq migrate seed --execute plan.toml`
    error: verification failed: 2 problems

    hint: see docs/guides/migration.md for how to resolve each problem
    ");
    assert_eq!(env.ok(&["alloc", "items"]), "1071\n");
}

/// cockroach#21354: a counter that is behind its data starts again at 1.
#[test]
fn a_sequence_that_is_behind_and_was_used_is_refused() {
    let env = planned(TABLES);
    env.ok(&["create", "orders"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "1\n");
    assert_snapshot!(env.run(&VERIFY), @"
    --- exit 1
    error: items: it was not seeded: run `lseq migrate seed --execute plan.toml`
    error: orders: the sequence is at 1 but must start at 6001: run `lseq migrate seed --execute plan.toml`
    error: verification failed: 2 problems

    hint: see docs/guides/migration.md for how to resolve each problem
    ");
    env.fails(1, "orders: the sequence already exists and may have issued IDs from 1 to 1", &SEED);
}

#[test]
fn unused_sequence_is_only_advanced() {
    let env = planned(TABLES);
    env.ok(&["create", "orders"]);
    env.ok(&SEED);
    assert_eq!(env.ok(&["alloc", "orders"]), "6001\n");
    env.ok(&["advance", "orders", "--above", "9000"]);
    env.ok(&SEED);
    assert_eq!(env.ok(&["alloc", "orders"]), "9001\n", "seed must not move a sequence backward");
    env.fence_and_verify();
}

/// One sequence exceeds the column's range, and the other has the wrong direction.
#[test]
fn incompatible_existing_sequence_is_rejected() {
    let env = csv("orders,id,int,41,\nitems,id,int,41,\n");
    env.ok(&["migrate", "discover", "--headroom", "0", "-o", "plan.toml"]);
    env.ok(&["create", "orders"]);
    env.ok(&["create", "items", "--increment", "-1"]);
    assert_snapshot!(env.run(&SEED), @"
    --- exit 1
    error: items: sequence `items` is defined as start -1 increment -1 min -9223372036854775808 max -1, not as start 42 increment 1 min 1 max 2147483647; a definition is immutable, but `lseq alter --min N items` widens its bounds, provided no other system issues those IDs; otherwise use the stored definition
    error: orders: sequence `orders` is defined as start 1 increment 1 min 1 max 9223372036854775807, not as start 42 increment 1 min 1 max 2147483647; a definition is immutable, but `lseq alter --max N orders` widens its bounds, provided no other system issues those IDs; otherwise use the stored definition
    error: seeding incomplete: 2 problems

    hint: fix the errors above and retry; completed work is kept
    ");
}

#[test]
fn int_column_is_exhausted_after_its_maximum() {
    let env = csv("orders,id,int,2147483644,\n");
    env.plan_and_seed("1");
    assert_eq!(env.ok(&["alloc", "orders", "--count", "2"]), "2147483646\n2147483647\n");
    env.fails(1, "is exhausted", &["alloc", "orders"]);
}

/// After a rename, two sequences would issue the same IDs and `verify` would check only one.
#[test]
fn a_sequence_that_was_seeded_keeps_its_name() {
    let env = planned(TABLES);
    env.ok(&SEED);
    let plan = env.plan();
    let renamed = plan.replacen("\norders = {", "\npurchases = {", 1);
    assert_ne!(plan, renamed);
    env.write("plan.toml", &renamed);
    env.fails(1, "purchases: `orders` was seeded for main.orders.id", &SEED);
    // The rename is detected even if the table was renamed too.
    let moved = renamed.replace(r#"columns = [["main", "orders""#, r#"columns = [["main", "buys""#);
    assert_ne!(renamed, moved);
    change(&env, "ALTER TABLE orders RENAME TO buys");
    env.write("plan.toml", &moved);
    env.fails(1, "purchases: this plan was seeded with `orders`", &SEED);
    assert!(!env.ok(&["list"]).contains("purchases"));
    env.write("plan.toml", &moved.replace("\npurchases = {", "\norders = {"));
    env.ok(&SEED);
}

/// Otherwise one table would be fenced at another table's boundary.
#[test]
fn a_column_keeps_the_sequence_that_it_was_seeded_with() {
    let env = planned(TABLES);
    env.ok(&SEED);
    let plan = env.plan();
    let (items, orders) =
        (r#"columns = [["main", "items", "id"]]"#, r#"columns = [["main", "orders", "id"]]"#);
    let swapped = plan.replace(items, "?").replace(orders, items).replace('?', orders);
    // Delete one entry and move its column to the other.
    let both = r#"columns = [["main", "orders", "id"], ["main", "items", "id"]]"#;
    let (before, after) = plan.split_once("\nitems = {").unwrap();
    let merged = format!("{before}\n{}", after.split_once('\n').unwrap().1).replace(orders, both);
    for edited in [swapped, merged] {
        assert_ne!(plan, edited);
        env.write("plan.toml", &edited);
        for step in [&SEED[..], &FENCE, &VERIFY, &ROLLBACK] {
            env.fails(1, "orders: `items` was seeded for main.items.id", step);
        }
    }
    env.write("plan.toml", &plan);
    env.fence_and_verify();
}

#[test]
fn search_and_replace_cannot_move_a_seeded_boundary() {
    let env = planned(TABLES);
    env.ok(&SEED);
    env.ok(&["alloc", "orders", "--count", "3"]);
    // Without the space, this could also match the random UUID that identifies a sequence.
    env.edit_plan(" 6001", " 6002");
    env.fails(
        1,
        "orders: the sequence already exists and may have issued IDs from 6001 to 6",
        &SEED,
    );
    env.fails(
        1,
        "orders: the sequence was seeded to start at 6001, and the plan was edited since",
        &FENCE,
    );
    env.fails(1, "orders: the sequence was seeded to start at 6001", &VERIFY);
}

#[test]
fn column_missing_from_the_plan_fails_verification() {
    let env = planned(TABLES);
    env.ok(&SEED);
    change(&env, "CREATE TABLE late (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.fails(1, "main.late.id: uses IDs but is not in the plan", &VERIFY);
    env.edit_plan("ignored = []", "ignored = [\"main.late.id\"]");
    env.fence_and_verify();
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_concurrent_seed_runs_create_each_sequence_once() {
    let tables = (0..12).map(|table| {
        format!(
            "CREATE TABLE t{table} (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t{table} \
             VALUES ({table});"
        )
    });
    let env = planned(&tables.collect::<String>());
    let seed = ["migrate", "seed", "plan.toml", "--execute", "--timeout", "60s"];
    env.run_concurrently(&seed);
    env.fence_and_verify();
    assert_eq!(env.ok(&["alloc", "t7"]), "1008\n");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_concurrent_seed_runs_recreate_dropped_sequences() {
    let tables = (0..12)
        .map(|table| format!("CREATE TABLE t{table} (id INTEGER PRIMARY KEY AUTOINCREMENT);"));
    let env = planned(&tables.collect::<String>());
    for headroom in ["2000", "3000"] {
        env.ok(&SEED);
        env.ok(&["alloc", "t7"]);
        env.ok(&ROLLBACK);
        std::fs::remove_file(env.path("plan.toml")).unwrap();
        env.ok(&["migrate", "discover", "--headroom", headroom, "-o", "plan.toml"]);
        let seed = [&SEED[..], &["--timeout", "60s"]].concat();
        env.run_concurrently(&seed);
        env.fence_and_verify();
    }
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_killed_seed_can_be_resumed() {
    let tables = (0..60).map(|table| format!("CREATE TABLE t{table} (id INTEGER PRIMARY KEY);"));
    let env = planned(&tables.collect::<String>());
    let seed = ["migrate", "seed", "plan.toml", "--execute", "--timeout", "60s"];
    let mut killed = env.spawn(&seed);
    crate::env::wait_until("a sequence exists", || !env.ok(&["list"]).is_empty());
    killed.kill().unwrap();
    killed.wait().unwrap();
    env.ok(&seed);
    env.fence_and_verify();
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 60);
}

#[test]
fn headroom_sets_the_start_of_the_sequence() {
    let plan = shop(TABLES).ok(&["migrate", "discover", "--headroom", "7"]);
    assert!(plan.contains("start_value = 5008"), "{plan}");
}

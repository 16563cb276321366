//! Using the wrong plan or store never makes the source and the target overlap.

use super::{FENCE, ROLLBACK, SEED, VERIFY, change, csv, shop};
use crate::env::{TestEnv, assert_distinct, ids};

pub(super) const ORDERS: &str = "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x);
    INSERT INTO orders (x) VALUES (1), (1), (1), (1), (1), (1), (1), (1), (1), (1);";

pub(super) fn discover(env: &TestEnv, plan: &str) {
    env.ok(&["migrate", "discover", "--headroom", "5", "-o", plan]);
}

/// Inserts up to `limit` rows, stopping at the first error, and returns their IDs.
pub(super) fn insert(env: &TestEnv, limit: usize) -> Vec<i64> {
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let insert = || source.execute("INSERT INTO orders (x) VALUES (1)", ()).ok();
    (0..limit).map_while(|_| insert().map(|_| source.last_insert_rowid())).collect()
}

/// A sequence that is absent from one store may still have issued IDs from another.
#[test]
fn every_step_rejects_a_store_other_than_the_seeded_one() {
    let env = shop(ORDERS);
    discover(&env, "plan.toml");
    env.ok(&["init"]);
    env.fails(1, "was not seeded", &ROLLBACK);
    env.ok(&SEED);
    env.ok(&FENCE);
    let mut issued = ids(env.ok(&["alloc", "orders", "--count", "3"]).as_bytes());
    // An unseeded plan has no record of the store.
    discover(&env, "new.toml");
    let elsewhere = ["migrate", "seed", "new.toml", "--execute", "--store", "sqlite:third.db"];
    env.fails(1, "the source is already fenced or bounded", &elsewhere);
    for name in ["unrelated", "orders"] {
        env.ok(&["create", name, "--store", "sqlite:other.db"]);
        for step in [&["rollback"][..], &["seed"], &["verify"], &["cutover", "--measure", "1ms"]] {
            let options = ["plan.toml", "--store", "sqlite:other.db"];
            let execute: &[&str] = if step[0] == "verify" { &[] } else { &["--execute"] };
            let arguments = [&["migrate", step[0]], &options[..], &step[1..], execute].concat();
            env.fails(1, "", &arguments);
        }
        let rollback =
            ["migrate", "rollback", "plan.toml", "--execute", "--store", "sqlite:other.db"];
        env.fails(1, "the plan was seeded into sqlite:[FOLDER]/ids.db", &rollback);
    }
    assert_eq!(env.ok(&["alloc", "orders", "--store", "sqlite:other.db"]), "1\n", "not dropped");
    issued.extend(insert(&env, 8));
    issued.extend(ids(env.ok(&["alloc", "orders"]).as_bytes()));
    assert_eq!(issued.len(), 3 + 5 + 1, "the fence must still hold: {issued:?}");
    assert_distinct(issued);
    // Replace the store with an empty one at the same path.
    std::fs::rename(env.path("ids.db"), env.path("kept.db")).unwrap();
    env.ok(&["init"]);
    env.fails(1, "no longer exists in this store", &SEED);
    env.fails(1, "does not exist in this store", &ROLLBACK);
    std::fs::rename(env.path("kept.db"), env.path("ids.db")).unwrap();
    env.ok(&ROLLBACK);
}

/// The second plan's boundary is beyond IDs that the target has already issued.
#[test]
fn second_plan_cannot_move_the_boundary() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let mut issued = ids(env.ok(&["alloc", "orders", "--count", "3"]).as_bytes());
    issued.extend(insert(&env, 2));
    discover(&env, "second.toml");
    let second = ["migrate", "seed", "second.toml", "--execute"];
    env.fails(1, "may have issued IDs from 16", &second);
    for step in ["fence", "cutover"] {
        let arguments = ["migrate", step, "second.toml", "--measure", "1ms", "--execute"];
        env.fails(1, "orders: ", &arguments);
    }
    env.fails(1, "orders: ", &["migrate", "verify", "second.toml"]);
    // Editing the first plan cannot move the boundary either.
    let plan = env.plan();
    env.write("plan.toml", &plan.replace("start_value = 16,", "start_value = 18,"));
    env.fails(1, "the plan was edited since", &FENCE);
    env.fails(1, "may have issued IDs from 16", &SEED);
    env.write("plan.toml", &plan);
    env.ok(&FENCE);
    issued.extend(insert(&env, 8));
    assert_eq!(issued.len(), 3 + 2 + 3, "{issued:?}");
    assert_distinct(issued);
}

/// Two databases with the same table name share one store.
#[test]
fn plan_cannot_claim_another_plans_sequence() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    std::fs::rename(env.path("shop.db"), env.path("first.db")).unwrap();
    std::fs::copy(env.path("first.db"), env.path("other.db")).unwrap();
    let other = ["--source", "sqlite:other.db"];
    let step = |arguments: &[&'static str]| [&["migrate"], arguments, &other].concat();
    env.ok(&step(&["discover", "--headroom", "5", "-o", "other.toml"]));
    let seed = step(&["seed", "other.toml", "--execute"]);
    for _ in 0..2 {
        env.fails(1, "rename the plan entry, for example to `other-orders`", &seed);
    }
    env.fails(1, "orders: ", &step(&["rollback", "other.toml", "--execute"]));
    let plan = env.read("other.toml");
    env.write("other.toml", &plan.replace("\norders = ", "\nother-orders = "));
    env.ok(&seed);
    assert_eq!(env.ok(&["alloc", "orders"]), env.ok(&["alloc", "other-orders"]));
}

/// Otherwise the new plan would let the source reissue the target's IDs.
#[test]
fn interrupted_rollback_blocks_a_new_plan() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let mut issued = ids(env.ok(&["alloc", "orders", "--count", "3"]).as_bytes());
    let source = change(&env, "BEGIN IMMEDIATE");
    let rollback = ["migrate", "rollback", "plan.toml", "--execute", "--lock-timeout", "100ms"];
    env.fails(1, "the source is busy", &rollback);
    assert_eq!(env.ok(&["alloc", "orders"]), "19\n", "nothing was dropped");
    source.execute_batch("ROLLBACK").unwrap();
    // Simulate a rollback that was killed after dropping the sequence.
    env.ok(&["drop", "orders", "--yes"]);
    env.fails(1, "orders: the sequence was dropped by a rollback", &SEED);
    env.ok(&["migrate", "discover", "--headroom", "100", "-o", "new.toml"]);
    let seed = ["migrate", "seed", "new.toml", "--execute", "--adopt"];
    env.fails(1, "with the plan that dropped it", &seed);
    env.ok(&ROLLBACK);
    env.ok(&seed);
    issued.extend(insert(&env, 20));
    issued.extend(ids(env.ok(&["alloc", "orders", "--count", "3"]).as_bytes()));
    assert_eq!(issued.len(), 26);
    assert_distinct(issued);
}

/// The old fence would stop the source before the new plan's boundary.
#[test]
fn new_plan_requires_rolling_back_the_old_fence() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    env.ok(&FENCE);
    env.ok(&["migrate", "discover", "--headroom", "100", "-o", "new.toml"]);
    let seed = ["migrate", "seed", "new.toml", "--execute", "--adopt"];
    env.fails(1, "the source is fenced by an earlier plan", &seed);
    env.ok(&ROLLBACK);
    env.ok(&seed);
}

#[test]
fn repeated_rollback_keeps_a_later_plans_fence() {
    for issued in [0, 3] {
        let env = shop(ORDERS);
        env.plan_and_seed("5");
        env.ok(&FENCE);
        for _ in 0..issued {
            env.ok(&["alloc", "orders"]);
        }
        env.ok(&ROLLBACK);
        insert(&env, 1);
        discover(&env, "new.toml");
        let plan = env.read("new.toml");
        env.write("new.toml", &plan.replace("\norders = ", "\nsales = "));
        for step in [
            &["seed", "new.toml", "--execute"][..],
            &["fence", "new.toml", "--measure", "1ms", "--execute"],
        ] {
            env.ok(&[&["migrate"], step].concat());
        }
        env.ok(&ROLLBACK);
        env.ok(&["migrate", "verify", "new.toml"]);
    }
}

#[test]
fn rolled_back_sequence_can_rejoin_the_plan() {
    let env = shop(&format!("{ORDERS} CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT);"));
    env.plan_and_fence("5");
    let mut issued = ids(env.ok(&["alloc", "orders", "--count", "3"]).as_bytes());
    env.ok(&[&ROLLBACK[..], &["--only", "orders"]].concat());
    issued.extend(insert(&env, 3));
    env.fails(1, "run `lseq migrate discover --add-to=plan.toml`", &VERIFY);
    let plan = env.plan();
    let is_kept = |line: &&str| !line.starts_with("orders = { start_value");
    env.write("plan.toml", &plan.lines().filter(is_kept).collect::<Vec<_>>().join("\n"));
    env.ok(&["migrate", "discover", "--add-to", "plan.toml", "--headroom", "5"]);
    env.seed_and_fence();
    issued.extend(insert(&env, 9));
    issued.extend(ids(env.ok(&["alloc", "orders", "--count", "3"]).as_bytes()));
    assert_eq!(issued.len(), 3 + 3 + 5 + 3, "{issued:?}");
    assert_distinct(issued);
}

#[test]
fn lost_plan_can_be_rewritten_with_the_same_start() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    env.ok(&FENCE);
    env.ok(&["alloc", "orders", "--count", "3"]);
    std::fs::remove_file(env.path("plan.toml")).unwrap();
    discover(&env, "plan.toml");
    env.ok(&["migrate", "discover", "--headroom", "100", "-o", "new.toml"]);
    let seed = ["migrate", "seed", "new.toml", "--execute", "--adopt"];
    env.fails(1, "if that plan is lost, set `start_value = 16`", &seed);
    let new = env.read("new.toml");
    env.write("new.toml", &new.replace("start_value = 111", "start_value = 16"));
    env.ok(&seed);
    env.ok(&["migrate", "verify", "new.toml"]);
}

#[test]
fn rollback_succeeds_after_a_later_plan_was_rolled_back() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    env.ok(&["alloc", "orders"]);
    env.ok(&ROLLBACK);
    discover(&env, "second.toml");
    env.ok(&["migrate", "seed", "second.toml", "--execute"]);
    env.ok(&["alloc", "orders"]);
    env.fails(1, "another sequence of that name", &ROLLBACK);
    env.ok(&["migrate", "rollback", "second.toml", "--execute"]);
    env.ok(&ROLLBACK);
}

#[test]
fn unseeded_entry_does_not_block_rollback() {
    let env = shop(&format!("{ORDERS} CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT)"));
    discover(&env, "plan.toml");
    change(&env, "INSERT INTO items VALUES (50)");
    env.fails(1, "items: the source has reached 50", &SEED);
    env.ok(&ROLLBACK);
}

/// Only the operator can advance a CSV source, so the target stays active until they confirm it.
#[test]
fn rollback_drops_nothing_until_the_source_can_resume() {
    let env = csv("orders,id,int,10,12\n");
    env.plan_and_seed("5");
    env.fails(1, "ensure manually that the database issues no ID beyond 17", &FENCE);
    assert_eq!(env.ok(&["alloc", "orders"]), "18\n");
    env.fails(1, "ensure manually that the database issues no ID beyond 17", &VERIFY);
    env.fails(1, "cannot advance the source past 18", &ROLLBACK);
    env.ok(&["alloc", "orders"]);

    // The operator records manual changes in `accepted`.
    let accepted = |what: &str| {
        let plan = env.plan();
        let plan = plan.replace("accepted = 'it ends at 17', ", "");
        let accepted = format!("accepted = '{what}', columns =");
        env.write("plan.toml", &plan.replace("columns =", &accepted));
    };
    accepted("it ends at 17");
    let fenced = env.ok(&FENCE);
    assert!(fenced.contains("the source enforces nothing"), "{fenced}");
    env.ok(&VERIFY);
    // Accepting the fence does not confirm the rollback.
    let blocked = env.run(&ROLLBACK);
    let (_, last) = blocked.split_once("cannot advance the source past ").unwrap();
    accepted(&format!("resumes at 100, after {}", last.split(' ').next().unwrap()));
    let rollback = env.ok(&ROLLBACK);
    assert!(rollback.starts_with("-- orders: the source must resume after "), "{rollback}");
    env.fails(1, "it was dropped", &["alloc", "orders"]);
}

/// A cron job may lack the variables that are set in the operator's shell.
#[test]
fn steps_need_a_named_store() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let env = env.without("LSEQ_STORE");
    for step in [&SEED[..], &VERIFY, &FENCE, &ROLLBACK] {
        env.fails(2, "does not use the default file", step);
    }
    assert!(!crate::env::exists(&env.path("data")));
}

#[test]
fn fence_behind_the_source_is_rejected() {
    let env = shop(ORDERS);
    discover(&env, "plan.toml");
    let plan = env.plan();
    env.write("plan.toml", &plan.replace("columns", "increment_by = 10, columns"));
    env.fails(1, "the plan's boundary is 6", &SEED);
    env.fails(1, "", &FENCE);
    let descending = plan
        .replace("columns", "increment_by = -1, max_value = 9, columns")
        .replace("start_value = 16", "start_value = 9");
    env.write("plan.toml", &descending);
    env.fails(1, "runs in the opposite direction", &SEED);
    env.fails(1, "runs in the opposite direction", &FENCE);
    change(&env, "INSERT INTO orders (x) VALUES (1)");
}

#[test]
fn source_without_id_columns_is_rejected() {
    let env = csv("");
    let discover = ["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"];
    env.fails(1, "no ID columns or counters were found", &discover);
    assert!(!crate::env::exists(&env.path("plan.toml")));
}

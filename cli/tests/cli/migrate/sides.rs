//! Two sides of one line: what could make both of them give the same ids is refused, and changes nothing.

use super::{FENCE, ROLLBACK, SEED, VERIFY, change, shop};
use crate::env::{TestEnv, assert_distinct, ids};

const ORDERS: &str = "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x);
    INSERT INTO orders (x) VALUES (1), (1), (1), (1), (1), (1), (1), (1), (1), (1);";

fn discover(env: &TestEnv, plan: &str) {
    env.done(&["migrate", "discover", "--head-room", "5", "-o", plan]);
}

/// All that the source gives until it refuses, up to `most`.
fn insert(env: &TestEnv, most: usize) -> Vec<i64> {
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let insert = || source.execute("INSERT INTO orders (x) VALUES (1)", ()).ok();
    (0..most).map_while(|_| insert().map(|_| source.last_insert_rowid())).collect()
}

/// That a store knows nothing of a sequence does not show that no id was given.
#[test]
fn every_step_refuses_another_store_than_the_seeded_one() {
    let env = shop(ORDERS);
    discover(&env, "plan.toml");
    env.done(&["init"]);
    env.refuses(1, "was not seeded", &ROLLBACK);
    env.done(&SEED);
    env.done(&FENCE);
    let mut given = ids(env.done(&["alloc", "orders", "--count", "3"]).as_bytes());
    // A copy of the plan from before it was seeded, or a new one, knows nothing of the store.
    discover(&env, "new.toml");
    let elsewhere = ["migrate", "seed", "new.toml", "--execute", "--store", "sqlite:third.db"];
    env.refuses(1, "the source is limited already", &elsewhere);
    for name in ["unrelated", "orders"] {
        env.done(&["create", name, "--store", "sqlite:other.db"]);
        for step in [&["rollback"][..], &["seed"], &["verify"], &["cutover", "--measure", "1ms"]] {
            let options = ["plan.toml", "--store", "sqlite:other.db"];
            let execute: &[&str] = if step[0] == "verify" { &[] } else { &["--execute"] };
            let arguments = [&["migrate", step[0]], &options[..], &step[1..], execute].concat();
            env.refuses(1, "", &arguments);
        }
        let rollback =
            ["migrate", "rollback", "plan.toml", "--execute", "--store", "sqlite:other.db"];
        env.refuses(1, "the plan was seeded into sqlite:[FOLDER]/ids.db", &rollback);
    }
    assert_eq!(env.done(&["alloc", "orders", "--store", "sqlite:other.db"]), "1\n", "not dropped");
    given.extend(insert(&env, 8));
    given.extend(ids(env.done(&["alloc", "orders"]).as_bytes()));
    assert_eq!(given.len(), 3 + 5 + 1, "the fence stands: {given:?}");
    assert_distinct(given);
    // The same place, and all is lost that was there.
    std::fs::rename(env.path("ids.db"), env.path("kept.db")).unwrap();
    env.done(&["init"]);
    env.refuses(1, "does not have it any more", &SEED);
    env.refuses(1, "does not have it", &ROLLBACK);
    std::fs::rename(env.path("kept.db"), env.path("ids.db")).unwrap();
    env.done(&ROLLBACK);
}

/// The second plan's line lies beyond ids that the new side has given by the first.
#[test]
fn a_second_plan_does_not_move_the_line_of_the_first() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let mut given = ids(env.done(&["alloc", "orders", "--count", "3"]).as_bytes());
    given.extend(insert(&env, 2));
    discover(&env, "second.toml");
    let second = ["migrate", "seed", "second.toml", "--execute"];
    env.refuses(1, "may have given ids from 16", &second);
    for step in ["fence", "cutover"] {
        let arguments = ["migrate", step, "second.toml", "--measure", "1ms", "--execute"];
        env.refuses(1, "orders: ", &arguments);
    }
    env.refuses(1, "orders: ", &["migrate", "verify", "second.toml"]);
    // Nor does the first plan, edited.
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    env.write("plan.toml", &plan.replace("start_value = 16,", "start_value = 18,"));
    env.refuses(1, "the plan was edited since", &FENCE);
    env.refuses(1, "may have given ids from 16", &SEED);
    env.write("plan.toml", &plan);
    env.done(&FENCE);
    given.extend(insert(&env, 8));
    assert_eq!(given.len(), 3 + 2 + 3, "{given:?}");
    assert_distinct(given);
}

/// Two databases, each with a table of the same name, and one store.
#[test]
fn a_plan_takes_no_sequence_that_another_plan_has_seeded() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    std::fs::rename(env.path("shop.db"), env.path("first.db")).unwrap();
    std::fs::copy(env.path("first.db"), env.path("other.db")).unwrap();
    let other = ["--source", "sqlite:other.db"];
    let step = |arguments: &[&'static str]| [&["migrate"], arguments, &other].concat();
    env.done(&step(&["discover", "--head-room", "5", "-o", "other.toml"]));
    let seed = step(&["seed", "other.toml", "--execute"]);
    for _ in 0..2 {
        env.refuses(1, "name another in the plan, for example `other-orders`", &seed);
    }
    env.refuses(1, "orders: ", &step(&["rollback", "other.toml", "--execute"]));
    let plan = std::fs::read_to_string(env.path("other.toml")).unwrap();
    env.write("other.toml", &plan.replace("\norders = ", "\nother-orders = "));
    env.done(&seed);
    assert_eq!(env.done(&["alloc", "orders"]), env.done(&["alloc", "other-orders"]));
}

/// Whoever makes a new plan meanwhile would have the old side give what the new side has given.
#[test]
fn a_way_back_that_was_held_up_is_finished_before_a_new_plan_is_seeded() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let mut given = ids(env.done(&["alloc", "orders", "--count", "3"]).as_bytes());
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    source.execute_batch("BEGIN IMMEDIATE").unwrap();
    let back = ["migrate", "rollback", "plan.toml", "--execute", "--lock-timeout", "100ms"];
    env.refuses(1, "the source is busy", &back);
    assert_eq!(env.done(&["alloc", "orders"]), "19\n", "nothing was dropped");
    source.execute_batch("ROLLBACK").unwrap();
    // As one leaves it that was killed.
    env.done(&["drop", "orders", "--yes"]);
    env.refuses(1, "orders: it was dropped on the way back to the source", &SEED);
    env.done(&["migrate", "discover", "--head-room", "100", "-o", "new.toml"]);
    let seed = ["migrate", "seed", "new.toml", "--execute", "--adopt"];
    env.refuses(1, "with the plan that has dropped it, to its end", &seed);
    env.done(&ROLLBACK);
    env.done(&seed);
    given.extend(insert(&env, 20));
    given.extend(ids(env.done(&["alloc", "orders", "--count", "3"]).as_bytes()));
    assert_eq!(given.len(), 26);
    assert_distinct(given);
}

/// The old fence would hold, nearer than the new plan says.
#[test]
fn a_new_plan_waits_until_the_old_one_is_gone_back_with() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    env.done(&FENCE);
    env.done(&["migrate", "discover", "--head-room", "100", "-o", "new.toml"]);
    let seed = ["migrate", "seed", "new.toml", "--execute", "--adopt"];
    env.refuses(
        1,
        "the source has the fence of an earlier plan: go back with that one first",
        &seed,
    );
    env.done(&ROLLBACK);
    env.done(&seed);
}

/// The fence is the new plan's, though its sequence has another name.
#[test]
fn a_way_back_that_is_done_touches_no_later_fence() {
    for given in [0, 3] {
        let env = shop(ORDERS);
        env.plan_and_seed("5");
        env.done(&FENCE);
        for _ in 0..given {
            env.done(&["alloc", "orders"]);
        }
        env.done(&ROLLBACK);
        insert(&env, 1);
        discover(&env, "new.toml");
        let plan = std::fs::read_to_string(env.path("new.toml")).unwrap();
        env.write("new.toml", &plan.replace("\norders = ", "\nsales = "));
        for step in [
            &["seed", "new.toml", "--execute"][..],
            &["fence", "new.toml", "--measure", "1ms", "--execute"],
        ] {
            env.done(&[&["migrate"], step].concat());
        }
        env.done(&ROLLBACK);
        env.done(&["migrate", "verify", "new.toml"]);
    }
}

/// It has given ids, and its table has gone on beyond them.
#[test]
fn a_sequence_that_went_back_alone_comes_back_into_the_plan() {
    let env = shop(&format!("{ORDERS} CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT);"));
    env.plan_and_fence("5");
    let mut given = ids(env.done(&["alloc", "orders", "--count", "3"]).as_bytes());
    env.done(&[&ROLLBACK[..], &["--only", "orders"]].concat());
    given.extend(insert(&env, 3));
    env.refuses(1, "have `lseq migrate discover --add-to` draw a new one", &VERIFY);
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    let is_kept = |line: &&str| !line.starts_with("orders = { start_value");
    env.write("plan.toml", &plan.lines().filter(is_kept).collect::<Vec<_>>().join("\n"));
    env.done(&["migrate", "discover", "--add-to", "plan.toml", "--head-room", "5"]);
    env.seed_and_fence();
    given.extend(insert(&env, 9));
    given.extend(ids(env.done(&["alloc", "orders", "--count", "3"]).as_bytes()));
    assert_eq!(given.len(), 3 + 3 + 5 + 3, "{given:?}");
    assert_distinct(given);
}

/// A plan that starts where the lost one did is the lost one.
#[test]
fn a_lost_plan_is_made_again_with_its_start() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    env.done(&FENCE);
    env.done(&["alloc", "orders", "--count", "3"]);
    std::fs::remove_file(env.path("plan.toml")).unwrap();
    discover(&env, "plan.toml");
    env.done(&["migrate", "discover", "--head-room", "100", "-o", "new.toml"]);
    let seed = ["migrate", "seed", "new.toml", "--execute", "--adopt"];
    env.refuses(1, "if that plan is lost, write `start_value = 16` into this one", &seed);
    let new = std::fs::read_to_string(env.path("new.toml")).unwrap();
    env.write("new.toml", &new.replace("start_value = 111", "start_value = 16"));
    env.done(&seed);
    env.done(&["migrate", "verify", "new.toml"]);
}

/// Of two plans for one table, the second was gone back with first.
#[test]
fn a_way_back_ends_though_another_plan_has_come_between() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    env.done(&["alloc", "orders"]);
    env.done(&ROLLBACK);
    discover(&env, "second.toml");
    env.done(&["migrate", "seed", "second.toml", "--execute"]);
    env.done(&["alloc", "orders"]);
    env.refuses(1, "another sequence of that name", &ROLLBACK);
    env.done(&["migrate", "rollback", "second.toml", "--execute"]);
    env.done(&ROLLBACK);
}

/// Nothing of it was there to go back from, and the others went.
#[test]
fn a_sequence_that_was_never_seeded_holds_up_no_way_back() {
    let env = shop(&format!("{ORDERS} CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT)"));
    discover(&env, "plan.toml");
    change(&env, "INSERT INTO items VALUES (50)");
    env.refuses(1, "items: the source has come to 50", &SEED);
    env.done(&ROLLBACK);
}

/// A list of columns can't be opened again by anybody but its owner: the new side goes on.
#[test]
fn nothing_is_dropped_before_the_source_can_go_on() {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "csv:columns.csv");
    env.write("columns.csv", "table,column,type,max_id,counter\norders,id,int,10,12\n");
    env.plan_and_seed("5");
    env.refuses(1, "see to it in the database itself that it gives no id beyond 17", &FENCE);
    assert_eq!(env.done(&["alloc", "orders"]), "18\n");
    env.refuses(1, "see to it in the database itself that it gives no id beyond 17", &VERIFY);
    env.refuses(1, "the source can't be moved beyond 18 from here", &ROLLBACK);
    env.done(&["alloc", "orders"]);

    // Its owner has moved it by hand, and says so.
    let accepted = |what: &str| {
        let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
        let plan = plan.replace("accepted = 'it ends at 17', ", "");
        let accepted = format!("accepted = '{what}', columns =");
        env.write("plan.toml", &plan.replace("columns =", &accepted));
    };
    accepted("it ends at 17");
    let fenced = env.done(&FENCE);
    assert!(fenced.contains("`accepted` in the plan answers for its fence"), "{fenced}");
    env.done(&VERIFY);
    // That was about the fence, and not about the way back.
    let held = env.run(&ROLLBACK);
    let (_, last) = held.split_once("can't be moved beyond ").unwrap();
    accepted(&format!("it goes on at 100, beyond {}", last.split(' ').next().unwrap()));
    let back = env.done(&ROLLBACK);
    assert!(back.starts_with("-- orders: let the source go on beyond "), "{back}");
    env.refuses(1, "it was dropped", &["alloc", "orders"]);
}

/// Cron and people have other environments: one that names no store is no reason to make one.
#[test]
fn a_step_without_a_store_makes_none() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let env = env.without("LSEQ_STORE");
    for step in [&VERIFY[..], &FENCE, &ROLLBACK] {
        env.refuses(1, "lseq.db", step);
    }
    assert!(!crate::env::exists(&env.path("data")));
}

#[test]
fn a_fence_behind_the_source_is_refused() {
    let env = shop(ORDERS);
    discover(&env, "plan.toml");
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    env.write("plan.toml", &plan.replace("columns", "increment_by = 10, columns"));
    env.refuses(1, "its last id by the plan is 6", &SEED);
    env.refuses(1, "", &FENCE);
    let falling = plan
        .replace("columns", "increment_by = -1, max_value = 9, columns")
        .replace("start_value = 16", "start_value = 9");
    env.write("plan.toml", &falling);
    env.refuses(1, "would not go the same way", &SEED);
    env.refuses(1, "would not go the same way", &FENCE);
    change(&env, "INSERT INTO orders (x) VALUES (1)");
}

#[test]
fn a_source_without_ids_is_told_of() {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "csv:columns.csv");
    env.write("columns.csv", "table,column,type,max_id,counter\n");
    let discover = ["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"];
    env.refuses(1, "nothing in the source takes ids", &discover);
    assert!(!crate::env::exists(&env.path("plan.toml")));
}

//! Cases for `lseq migrate`. The databases are options, which each suggestion must repeat.

use std::path::Path;

use lamport_seq::__private::Suggestion;
use test_support::assert_contains;

use super::{Case, fail, finish_recovery, succeed};
use crate::env::TestEnv;
use crate::migrate::server::Database;

const PLAN: &str = "my plan.toml";
const DISCOVER: &str = "discover --headroom 5 -o 'my plan.toml'";
const SEED: &str = "seed --execute 'my plan.toml'";
const FENCE: &str = "fence --execute --measure 1ms 'my plan.toml'";
const VERIFY: &str = "verify 'my plan.toml'";
const LSEQ: &str = "lseq --store sqlite:ids.db";

fn migrate(step: &str) -> String {
    format!("{LSEQ} migrate {step} --source sqlite:shop.db")
}

/// Creates a source whose table `orders` has issued 1 to 10, and runs `steps`.
fn after(steps: &[&str]) -> TestEnv {
    let env = TestEnv::bare();
    add_table(&env, "orders");
    succeed(&env, &format!("{LSEQ} init"));
    for step in steps {
        succeed(&env, &migrate(step));
    }
    env
}

fn add_table(env: &TestEnv, name: &str) {
    let create = format!("CREATE TABLE {name} (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.execute_on("shop.db", &format!("{create}; INSERT INTO {name} VALUES (10)"));
}

/// Inserts up to 100 rows into the source, and returns the last ID that it issued.
fn fill_source(env: &TestEnv) -> i64 {
    let source = env.execute_on("shop.db", "");
    let insert = || source.execute("INSERT INTO orders DEFAULT VALUES", ()).ok();
    (0..100).map_while(|_| insert().map(|_| source.last_insert_rowid())).last().unwrap()
}

fn next(env: &TestEnv) -> i64 {
    succeed(env, &format!("{LSEQ} alloc orders")).trim().parse().unwrap()
}

/// Runs the remaining `steps`, and checks that the source stops before the target's first ID.
#[track_caller]
fn assert_migrates(env: &TestEnv, steps: &[&str]) {
    for step in steps.iter().chain(&[VERIFY]) {
        succeed(env, &migrate(step));
    }
    assert!(fill_source(env) < next(env));
}

pub(super) fn real_time_unknown_key(case: &Case) {
    let env = after(&[]);
    let message = fail(&env, &migrate("discover --headroom 5 --ignore ordres"));
    assert_contains!(case.follow(&env, &message, Suggestion::Discover, &[]), "orders");
}

pub(super) fn real_time_missing_plan(case: &Case) {
    let env = after(&[]);
    let message = fail(&env, &migrate(SEED));
    case.follow(&env, &message, Suggestion::WritePlan, &[("FILE", "'my plan.toml'")]);
    assert_migrates(&env, &[SEED, FENCE]);
}

pub(super) fn real_time_new_table(case: &Case) {
    let env = after(&[DISCOVER, SEED, FENCE]);
    add_table(&env, "refunds");
    let add =
        Suggestion::AddToPlan { plan: Path::new(PLAN), has_table_fence: false, headroom: None };
    case.follow(&env, &fail(&env, &migrate(VERIFY)), add, &[]);
    assert_migrates(&env, &[SEED, FENCE]);
}

pub(super) fn unseeded_plan(case: &Case) {
    let env = after(&[DISCOVER]);
    case.follow(&env, &fail(&env, &migrate(FENCE)), Suggestion::Seed(Path::new(PLAN)), &[]);
    assert_migrates(&env, &[FENCE]);
}

pub(super) fn real_time_unfenced_source(case: &Case) {
    let env = after(&[DISCOVER, SEED]);
    case.follow(&env, &fail(&env, &migrate(VERIFY)), Suggestion::Fence(Path::new(PLAN)), &[]);
    assert_migrates(&env, &[]);
}

pub(super) fn recovered_row(case: &Case) {
    let env = after(&[DISCOVER, SEED, FENCE]);
    let last = next(&env);
    env.execute("DELETE FROM counters");
    finish_recovery(&env, &format!("{LSEQ} recover"));
    let adopt = Suggestion::SeedAdopting(Path::new(PLAN));
    case.follow(&env, &fail(&env, &migrate(VERIFY)), adopt, &[]);
    assert!(next(&env) > last);
    assert_migrates(&env, &[]);
}

pub(super) fn lost_ranges(case: &Case) {
    let env = after(&[]).with("LSEQ_WATERMARK_DIR", "off");
    add_table(&env, "items");
    assert_migrates(&env, &[DISCOVER, SEED, FENCE]);
    env.copy("ids.db", "backup.db");
    let extend = "extend --execute --measure 1ms --only items --only orders 'my plan.toml'";
    succeed(&env, &migrate(extend));
    let last = next(&env);
    std::fs::rename(env.path("backup.db"), env.path("ids.db")).unwrap();
    let recover = Suggestion::RecoverMigration(Path::new(PLAN));
    let recover = case.command(&fail(&env, &migrate(VERIFY)), recover, &[]);
    succeed(&env, &format!("{recover} --execute --incomplete"));
    assert!(next(&env) > last);
    assert_migrates(&env, &[]);
}

pub(super) fn removed_entry(case: &Case) {
    let env = after(&[]);
    add_table(&env, "refunds");
    for step in [DISCOVER, SEED] {
        succeed(&env, &migrate(step));
    }
    env.execute_on("shop.db", "DROP TABLE refunds");
    let message = fail(&env, &migrate(FENCE));
    env.write(PLAN, &env.read(PLAN).replace("\nrefunds = ", "\n# refunds = "));
    case.follow(&env, &message, Suggestion::Drop("refunds"), &[]);
    assert_migrates(&env, &[FENCE]);
}

pub(super) fn real_time_low_headroom(case: &Case) {
    let env = after(&[DISCOVER, SEED, FENCE]);
    let last = next(&env);
    fill_source(&env);
    let message = fail(&env, &migrate("watch --measure 1ms 'my plan.toml'"));
    case.follow(&env, &message, Suggestion::Extend(Path::new(PLAN)), &[]);
    assert_eq!(fill_source(&env), last + 100);
    assert_migrates(&env, &[]);
}

pub(super) fn sources_dynamic_trigger(case: &Case) {
    let database = Database::postgres();
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY); CREATE FUNCTION log() RETURNS trigger AS \
         $$ BEGIN EXECUTE 'INSERT INTO ' || TG_ARGV[0]; END $$ LANGUAGE plpgsql; CREATE TRIGGER \
         log AFTER DELETE ON orders EXECUTE FUNCTION log('history')",
    );
    let env = &database.env;
    for step in [&format!("{DISCOVER} --rows move"), SEED, FENCE] {
        succeed(env, &format!("lseq migrate {step}"));
    }
    let message = fail(env, "lseq migrate cutover --execute --measure 1ms 'my plan.toml'");
    case.follow(env, &message, Suggestion::CutOverIdle(Path::new(PLAN)), &[("TIME", "1ms")]);
    database.session().run("INSERT INTO orders DEFAULT VALUES").unwrap_err();
}

pub(super) fn crossed_boundary(case: &Case) {
    let env = after(&[DISCOVER, SEED]);
    let last = next(&env);
    fill_source(&env);
    let message = fail(&env, &migrate(FENCE));
    case.follow(&env, &message, Suggestion::RollBack(Path::new(PLAN)), &[]);
    fail(&env, &format!("{LSEQ} alloc orders"));
    assert!(fill_source(&env) - 100 >= last);
}

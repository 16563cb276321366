//! End-to-end tests of `lseq migrate`.

mod analysis;
mod applications;
mod busy;
mod cluster;
mod copied_fences;
mod correction;
mod counter_rows;
mod derived_keys;
mod discover;
mod driver;
mod engine;
mod explicit_ids;
mod extend;
mod fence_bypass;
mod file_formats;
mod hidden_generators;
mod id_origins;
mod ids_first;
mod interrupted;
mod invalid_input;
mod mariadb;
#[cfg(all(unix, feature = "serve"))]
mod moving_rows;
mod other_writers;
mod output_errors;
mod ownership;
mod pooled;
mod postgres;
mod privileges;
mod proxy;
mod random;
mod recovery;
mod resets;
mod results;
mod rollback;
mod round_trip;
mod rules;
mod schema_changes;
mod scripts;
mod seed;
mod seed_rows;
pub(crate) mod server;
mod shards;
mod situations;
mod sqlite;
mod timeouts;
mod triggers;
mod walkthrough;
mod watch;
pub(crate) mod watermark_store;
mod whole_application;

use std::collections::BTreeMap;

use serde_json::Value;

use crate::env::{TestEnv, finish};

/// Arguments for each step, with short measurements and lock timeouts that suit slow machines.
const SEED: [&str; 4] = ["migrate", "seed", "plan.toml", "--execute"];
const FENCE: [&str; 8] =
    ["migrate", "fence", "plan.toml", "--measure", "1ms", "--execute", "--lock-timeout", "2m"];
const VERIFY: [&str; 3] = ["migrate", "verify", "plan.toml"];
const WATCH: [&str; 5] = ["migrate", "watch", "plan.toml", "--measure", "1ms"];
const EXTEND_ORDERS: [&str; 8] = [
    "migrate",
    "extend",
    "plan.toml",
    "--only=orders",
    "--headroom=1000",
    "--measure=1ms",
    "--execute",
    "--lock-timeout=2m",
];
const CUTOVER: [&str; 8] =
    ["migrate", "cutover", "plan.toml", "--measure", "1ms", "--execute", "--lock-timeout", "2m"];
const ROLLBACK: [&str; 6] =
    ["migrate", "rollback", "plan.toml", "--execute", "--lock-timeout", "2m"];

/// Answers every decision about a key with "independent".
const INDEPENDENT: [&str; 2] = ["--independent", "*"];

impl TestEnv {
    fn plan(&self) -> String {
        self.read("plan.toml")
    }

    /// Replaces every `from` in the plan with `to`.
    fn edit_plan(&self, from: &str, to: &str) {
        let plan = self.plan();
        test_support::assert_contains!(plan, from);
        self.write("plan.toml", &plan.replace(from, to));
    }

    /// Writes `plan.toml` with the given headroom and seeds it.
    fn plan_and_seed(&self, headroom: &str) {
        self.ok(&["migrate", "discover", "--headroom", headroom, "-o", "plan.toml"]);
        self.ok(&SEED);
    }

    /// Writes `plan.toml` with the given headroom, then seeds, fences and verifies it.
    fn plan_and_fence(&self, headroom: &str) {
        self.ok(&["migrate", "discover", "--headroom", headroom, "-o", "plan.toml"]);
        self.seed_and_fence();
    }

    /// Writes `plan.toml` with the given headroom and further options, such as decisions.
    fn plan_with(&self, headroom: &str, options: &[&str]) {
        let discover = ["migrate", "discover", "--headroom", headroom, "-o", "plan.toml"];
        self.ok(&[&discover, options].concat());
    }

    /// Runs a step in three concurrent processes and asserts that all succeed.
    fn run_concurrently(&self, step: &[&str]) {
        for operator in [self.spawn(step), self.spawn(step), self.spawn(step)] {
            let output = finish(operator);
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
    }

    /// Seeds, fences and verifies `plan.toml`.
    fn seed_and_fence(&self) {
        self.ok(&SEED);
        self.fence_and_verify();
    }

    /// Asserts that `verify` finds nothing but sources that have used up their headroom.
    fn verify_exhausted(&self) {
        let output = self.run(&VERIFY);
        let exhausted = output.matches("the source has no IDs left").count();
        test_support::assert_contains!(
            output,
            &format!("verification failed: {exhausted} problem")
        );
    }

    fn fence_and_verify(&self) {
        self.ok(&FENCE);
        self.ok(&VERIFY);
    }
}

/// Returns an environment whose source is the SQLite file `shop.db`, initialized with `sql`.
fn shop(sql: &str) -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db");
    change(&env, sql);
    env
}

/// Returns an environment whose source is `columns.csv`, with the standard header and `rows`.
fn csv(rows: &str) -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "csv:columns.csv");
    env.write("columns.csv", &format!("table,column,type,max_id,counter\n{rows}"));
    env
}

/// Runs `sql` on the SQLite source, and returns the connection.
fn change(env: &TestEnv, sql: &str) -> rusqlite::Connection {
    env.execute_on("shop.db", sql)
}

/// Runs `sql` on the SQLite source, returning the database's error message on failure.
fn try_change(env: &TestEnv, sql: &str) -> Result<(), String> {
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    source.execute_batch(sql).map_err(|error| error.to_string())
}

/// Returns the high-water mark of each ID source that `discover` finds.
fn high_water_marks(env: &TestEnv) -> BTreeMap<String, i64> {
    let discover = ["migrate", "discover", "--json", "--headroom", "0", "--independent", "*"];
    let found = objects(&env.ok(&discover), "source");
    found.into_iter().map(|(name, object)| (name, object["furthest"].as_i64().unwrap())).collect()
}

/// Parses JSON Lines output into a map indexed by the field `key`.
fn objects(stdout: &str, key: &str) -> BTreeMap<String, Value> {
    let objects = stdout.lines().map(|line| {
        let object: Value = serde_json::from_str(line).unwrap();
        (object[key].as_str().unwrap().to_owned(), object)
    });
    objects.collect()
}

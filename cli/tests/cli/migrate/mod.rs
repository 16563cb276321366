//! Moving off autoincrement, step by step.

mod changed;
mod cluster;
mod derived_keys;
mod discover;
mod explicit_ids;
mod id_origins;
mod ids_first;
mod killed;
mod life;
mod limits;
mod mariadb;
mod output_errors;
mod pooled;
mod postgres;
mod privileges;
mod random;
mod refusals;
mod returned;
mod saved;
mod scripts;
mod seed;
pub(crate) mod server;
mod sides;
mod triggers;
mod waits;
mod walk;
mod watch;

use std::collections::BTreeMap;

use serde_json::Value;

use crate::env::{TestEnv, finish};

/// The steps on `plan.toml`. None watches the source for longer than it has to, or gives up on a slow machine.
const SEED: [&str; 4] = ["migrate", "seed", "plan.toml", "--execute"];
const FENCE: [&str; 8] =
    ["migrate", "fence", "plan.toml", "--measure", "1ms", "--execute", "--lock-timeout", "2m"];
const VERIFY: [&str; 3] = ["migrate", "verify", "plan.toml"];
const CUTOVER: [&str; 8] =
    ["migrate", "cutover", "plan.toml", "--measure", "1ms", "--execute", "--lock-timeout", "2m"];
const ROLLBACK: [&str; 6] =
    ["migrate", "rollback", "plan.toml", "--execute", "--lock-timeout", "2m"];

impl TestEnv {
    /// A plan that leaves so many ids to the source, with its sequences in place.
    fn plan_and_seed(&self, head_room: &str) {
        self.done(&["migrate", "discover", "--head-room", head_room, "-o", "plan.toml"]);
        self.done(&SEED);
    }

    /// The same with a fence, and `verify` is content.
    fn plan_and_fence(&self, head_room: &str) {
        self.done(&["migrate", "discover", "--head-room", head_room, "-o", "plan.toml"]);
        self.seed_and_fence();
    }

    /// Three operators run the same step at the same time, and each succeeds.
    fn three_at_once(&self, step: &[&str]) {
        for operator in [self.spawn(step), self.spawn(step), self.spawn(step)] {
            let output = finish(operator);
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
    }

    /// From a plan to two sides that can't give the same id.
    fn seed_and_fence(&self) {
        for step in [&SEED[..], &FENCE, &VERIFY] {
            self.done(step);
        }
    }
}

/// A folder with `shop.db`, an SQLite file that these statements have filled, as the source.
fn shop(sql: &str) -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db");
    change(&env, sql);
    env
}

/// What the application does to its own database.
fn change(env: &TestEnv, sql: &str) {
    rusqlite::Connection::open(env.path("shop.db")).unwrap().execute_batch(sql).unwrap();
}

/// What was printed with `--json`: objects by their member `key`.
fn objects(stdout: &str, key: &str) -> BTreeMap<String, Value> {
    let objects = stdout.lines().map(|line| {
        let object: Value = serde_json::from_str(line).unwrap();
        (object[key].as_str().unwrap().to_owned(), object)
    });
    objects.collect()
}

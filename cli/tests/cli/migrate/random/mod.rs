//! Randomized migrations: whenever `verify` passes, the source cannot generate a target ID.
//!
//! [`super::driver`] selects the seeds.

mod grammar;
mod kinds;
mod migration;
mod triggers;

use self::kinds::{Kind, MARIADB, MYSQL, POSTGRES, SQLITE};
use self::migration::migrate;
use super::driver::run_seeds;
use super::engine::{Engine, Fixture, on_every_engine};

const DEFAULT_SEEDS: u64 = 24;

/// Migrates a fresh database for each seed. A refusal fails the test unless the seed provokes it.
fn migrations_never_duplicate_ids(engine: Engine) {
    let kinds: &[Kind] = match engine {
        Engine::Sqlite => &SQLITE,
        Engine::Postgres => &POSTGRES,
        Engine::MariaDb => &MARIADB,
        Engine::MySql => &MYSQL,
    };
    let is_enough = |verified, total| verified * 5 > total;
    run_seeds(DEFAULT_SEEDS, is_enough, |seed| migrate(kinds, &Fixture::new(engine), seed));
}

on_every_engine!(real_time: migrations_never_duplicate_ids);

//! Randomized migrations: whenever `verify` passes, the source cannot generate a target ID.
//!
//! `LSEQ_TEST_SEEDS=500` sets the number of seeds, and `LSEQ_TEST_SEED=7` replays one.

mod grammar;
mod kinds;
mod migration;
mod triggers;

use self::kinds::{Kind, MARIADB, MYSQL, POSTGRES, SQLITE};
use self::migration::migrate;
use super::server::{Database, Session};
use crate::env::TestEnv;
use crate::seeds::{report, seeds};

const DEFAULT_SEEDS: u64 = 24;

/// Migrates a fresh database for each seed. A refusal fails the test unless the seed provokes it.
fn run<D>(kinds: &'static [Kind], open: impl Fn() -> D, fixture: impl Fn(&D) -> Fixture<'_>) {
    let (mut total, mut verified) = (0, 0);
    for seed in seeds(DEFAULT_SEEDS) {
        total += 1;
        match migrate(kinds, &fixture(&open()), seed) {
            Ok(()) => verified += 1,
            Err(reason) => report(&format!("seed {seed}: {reason}")),
        }
    }
    report(&format!("{verified} of {total} migrations were verified"));
    assert!(total == 1 || verified * 5 > total, "too few migrations were verified");
}

/// A source database and the directory for its plan.
struct Fixture<'d> {
    env: &'d TestEnv,
    url: String,
    session: Box<dyn Fn() -> Session + Send + Sync + 'd>,
}

fn server(database: &Database) -> Fixture<'_> {
    let session = Box::new(|| database.session());
    Fixture { env: &database.env, url: database.url(), session }
}

fn file(env: &TestEnv) -> Fixture<'_> {
    let file = env.path("shop.db");
    let url = format!("sqlite:{}", file.display());
    Fixture { env, url, session: Box::new(move || Session::sqlite(&file)) }
}

#[test]
fn random_sqlite_migrations_never_duplicate_ids() {
    run(&SQLITE, TestEnv::embedded, file);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_random_postgres_migrations_never_duplicate_ids() {
    run(&POSTGRES, Database::postgres, server);
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_random_mariadb_migrations_never_duplicate_ids() {
    run(&MARIADB, Database::mariadb, server);
}

#[test]
#[ignore = "sources: needs MySQL"]
fn sources_random_mysql_migrations_never_duplicate_ids() {
    run(&MYSQL, Database::mysql, server);
}

//! Migrates generated applications with the `lseq` binary, as a truthful operator would.
//!
//! Whenever `verify` exits with 0, no ID may be issued twice within an ID space, and the workload
//! may fail only where `fence` or `cutover` said that it would.
//!
//! `LSEQ_TEST_SEEDS=500` sets the number of seeds, `LSEQ_TEST_SEED=7` replays one and prints its
//! transcript, and `LSEQ_TEST_BINARY` selects another build of `lseq`.

mod application;
mod generator;
mod large_schema;
mod migration;
mod operator;
mod terminal;
mod workload;

use std::collections::BTreeSet;

use fastrand::Rng;

use self::application::{Application, Dialect};
use self::migration::{Outcome, migrate};
use super::server::{Database, Session};
use crate::env::TestEnv;
use crate::seeds::{report, seeds};

const DEFAULT_SEEDS: u64 = 10;

fn migrate_in_new_database(application: &Application, rng: Rng) -> Outcome {
    let database = match application.dialect {
        Dialect::Postgres => Database::postgres(),
        Dialect::MySql => Database::mysql(),
        Dialect::MariaDb => Database::mariadb(),
        Dialect::Sqlite => {
            let env = TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db");
            return migrate(application, &env, Session::sqlite(&env.path("shop.db")), rng);
        }
    };
    migrate(application, &database.env, database.session(), rng)
}

/// Runs every seed, so that one long run reports all failures.
fn check(dialect: Dialect) {
    let total = seeds(DEFAULT_SEEDS).count();
    let (mut verified, mut failed) = (0, BTreeSet::new());
    for seed in seeds(DEFAULT_SEEDS) {
        let mut rng = Rng::with_seed(seed);
        let application = generator::generate(dialect, &mut rng);
        let Outcome { refusal, faults, transcript } = migrate_in_new_database(&application, rng);
        if total == 1 {
            report(&format!("{}\n{transcript}", application.to_sql()));
        }
        match refusal {
            Some(reason) => report(&format!("{dialect:?} seed {seed}: refused: {reason}")),
            None => verified += 1,
        }
        for fault in faults {
            report(&format!("{dialect:?} seed {seed}: {fault}"));
            failed.insert(seed);
        }
    }
    report(&format!("{dialect:?}: {verified} of {total} migrations were verified"));
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
    assert!(total == 1 || verified * 3 >= total * 2, "too few migrations were verified");
}

#[test]
fn generated_applications_in_sqlite() {
    check(Dialect::Sqlite);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_generated_applications_in_postgres() {
    check(Dialect::Postgres);
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_generated_applications_in_mariadb() {
    check(Dialect::MariaDb);
}

#[test]
#[ignore = "sources: needs MySQL"]
fn sources_generated_applications_in_mysql() {
    check(Dialect::MySql);
}

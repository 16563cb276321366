//! Migrates generated applications with the `lseq` binary, as a truthful operator would.
//!
//! The application keeps writing during every step. Whenever `verify` exits with 0, no ID may be
//! issued twice within an ID space, and the workload may fail only where a step said that it would.
//! Steps are also killed or run by two operators at once, and counters are reset between them.
//!
//! `LSEQ_TEST_SEEDS=500` sets the number of seeds, and `LSEQ_TEST_FIRST_SEED=100` the first one.
//! `LSEQ_TEST_SEED=7` replays one and prints its transcript; the timing of the writes differs on
//! each run. `LSEQ_TEST_BINARY` selects another build of `lseq`.

mod announcements;
mod application;
mod generator;
mod large_schema;
mod migration;
mod operator;
mod terminal;
mod workload;

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use self::application::{Application, Dialect};
use self::migration::{Outcome, migrate};
use super::server::{Database, Session};
use crate::env::TestEnv;
use crate::seeds::{report, seeds};

const DEFAULT_SEEDS: u64 = 10;

fn migrate_in_new_databases(application: &Application, rng: Rng) -> Outcome {
    let (database, scheme) = match application.dialect {
        Dialect::Postgres => (Database::postgres(), "postgres"),
        Dialect::MySql => (Database::mysql(), "mysql"),
        Dialect::MariaDb => (Database::mariadb(), "mysql"),
        Dialect::Sqlite => {
            let env = TestEnv::embedded();
            let files = (0..application.shards).map(|shard| format!("shop{shard}.db"));
            let shards =
                files.map(|file| (format!("sqlite:{file}"), Session::sqlite(&env.path(&file))));
            return migrate(application, &env, shards.collect(), rng);
        }
    };
    // A second `Database` would take the server's lock again, which can deadlock.
    let [user, password, host, port, first] = database.parts();
    let others: Vec<_> = (1..application.shards).map(|shard| format!("{first}_{shard}")).collect();
    for name in &others {
        database.run(&format!("CREATE DATABASE {name}"));
    }
    let shards = [&first].into_iter().chain(&others).map(|name| {
        let session = Session::open(&format!("{scheme}://{user}:{password}@{host}:{port}/{name}"));
        (format!("{scheme}://{user}@{host}:{port}/{name}"), session)
    });
    let outcome = migrate(application, &database.env, shards.collect(), rng);
    for name in &others {
        database.run(&format!("DROP DATABASE {name}"));
    }
    outcome
}

/// Runs every seed, so that one long run reports all failures.
fn check(dialect: Dialect) {
    let total = seeds(DEFAULT_SEEDS).count();
    let (mut verified, mut failed) = (0, BTreeSet::new());
    let mut coverage = BTreeMap::<_, u32>::new();
    let first = std::env::var("LSEQ_TEST_FIRST_SEED").map_or(0, |text| text.parse().unwrap());
    for seed in seeds(DEFAULT_SEEDS).map(|seed: u64| first + seed) {
        let mut rng = Rng::with_seed(seed);
        let application = generator::generate(dialect, &mut rng);
        let Outcome { refusal, faults, features, transcript } =
            migrate_in_new_databases(&application, rng);
        // A fault may depend on timing, so a replay is not certain to show it again.
        if total == 1 || refusal.is_some() || !faults.is_empty() {
            report(&format!("{}\n{transcript}", application.to_sql()));
        }
        match refusal {
            Some(reason) => report(&format!("{dialect:?} seed {seed}: refused: {reason}")),
            None => verified += 1,
        }
        for feature in &features {
            *coverage.entry(*feature).or_default() += 1;
        }
        for fault in faults {
            report(&format!("{dialect:?} seed {seed} {features:?}: {fault}"));
            failed.insert(seed);
        }
    }
    report(&format!("{dialect:?}: {verified} of {total} migrations were verified"));
    report(&format!("{dialect:?}: migrations by feature: {coverage:?}"));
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

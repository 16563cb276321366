//! Migrates generated applications with the `lseq` binary, as a truthful operator would.
//!
//! The application keeps writing during every step. Whenever `verify` exits with 0, no ID may be
//! issued twice within an ID space, and the workload may fail only where a step said that it would.
//! Steps are also killed or run by two operators at once, and counters are reset between them.
//!
//! [`super::driver`] selects the seeds, and `LSEQ_TEST_BINARY` selects another build of `lseq`.

mod announcements;
mod application;
mod generator;
mod large_schema;
mod migration;
mod operator;
mod terminal;
mod workload;

use fastrand::Rng;

use self::application::Application;
use self::migration::migrate;
use super::driver::{Outcome, run_seeds};
use super::engine::{Engine, Fixture, on_every_engine};
use super::server::Session;

const DEFAULT_SEEDS: u64 = 10;

fn migrate_in_new_databases(application: &Application, rng: Rng) -> Outcome {
    let database = match Fixture::new(application.engine) {
        Fixture::Server(database) => database,
        Fixture::File(env) => {
            let files = (0..application.shards).map(|shard| format!("shop{shard}.db"));
            let shards =
                files.map(|file| (format!("sqlite:{file}"), Session::sqlite(&env.path(&file))));
            return migrate(application, &env, shards.collect(), rng);
        }
    };
    let scheme = if application.engine == Engine::Postgres { "postgres" } else { "mysql" };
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

fn generated_applications(engine: Engine) {
    let is_enough = |verified, total| verified * 3 >= total * 2;
    run_seeds(DEFAULT_SEEDS, is_enough, |seed| {
        let mut rng = Rng::with_seed(seed);
        migrate_in_new_databases(&generator::generate(engine, &mut rng), rng)
    });
}

on_every_engine!(real_time: generated_applications);

//! Migrates schemas with generated triggers, then fires the triggers to see which IDs they store.
//!
//! Set `LSEQ_TEST_BINARY` to test another build of `lseq`.

use fastrand::Rng;

use super::grammar::{Grammar, MARIADB, MYSQL, POSTGRES, SQLITE};
use crate::env::ids;
use crate::migrate::driver::{Outcome, run_seeds};
use crate::migrate::engine::{Engine, Fixture, on_every_engine};
use crate::migrate::server::Session;

const DEFAULT_SEEDS: u64 = 8;
/// Fires every trigger. The explicit ID is below the boundary, and is allowed even after cutover.
const WORKLOAD: [&str; 3] = [
    "INSERT INTO inbox (x) VALUES (1)",
    "INSERT INTO orders (id, x) VALUES (5, 1)",
    "INSERT INTO orders (x) VALUES (1)",
];

/// One migration, with its own plan and store.
struct Migration<'a> {
    fixture: &'a Fixture,
    plan: String,
}

impl Migration<'_> {
    /// Returns standard output on success, and standard error on failure.
    fn lseq(&self, arguments: &str) -> Result<String, String> {
        let mut command = self.fixture.env().command(&[]);
        command.env("LSEQ_STORE", format!("sqlite:{}.db", self.plan));
        let output = command.args(arguments.split(' ')).output().unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert!(matches!(output.status.code(), Some(0 | 1)), "{arguments}: {stderr}");
        if output.status.success() { Ok(stdout) } else { Err(stderr) }
    }

    fn step(&self, arguments: &str) -> Result<String, String> {
        self.lseq(&format!("migrate {arguments} {}", self.plan))
    }

    /// Replaces the contents of the source with `tables`.
    fn reset(&self, tables: &str) -> Session {
        let url = &self.fixture.url();
        let name = url.rsplit('/').next().unwrap();
        let clear = match url.split_once(':').unwrap() {
            ("sqlite", path) => {
                std::fs::write(path, "").unwrap();
                String::new()
            }
            ("mysql", _) => format!("DROP DATABASE {name}; CREATE DATABASE {name}; USE {name};"),
            _ => "DROP SCHEMA public CASCADE; CREATE SCHEMA public;".to_owned(),
        };
        let mut session = self.fixture.session();
        session.run(&(clear + tables)).expect(tables);
        session
    }

    /// Runs the workload, and returns the IDs in `orders` and the errors raised.
    fn fire(session: &mut Session) -> (Vec<i64>, Vec<String>) {
        let errors = WORKLOAD.iter().filter_map(|sql| session.run(sql).err()).collect();
        (session.ids("SELECT id FROM orders"), errors)
    }

    /// Returns the IDs on both sides, or the error of a step that refused the migration.
    fn duplicates(&self, tables: &str, code: &str, rng: &mut Rng) -> Result<Vec<i64>, String> {
        let (stored, errors) = Self::fire(&mut self.reset(&format!("{tables}; {code}")));
        assert!(
            stored.iter().any(|id| *id >= 20),
            "{}: no effect without a fence: {errors:?}\n{code}",
            self.plan
        );

        let is_added_later = rng.u8(..4) == 0;
        let mut session = self.reset(tables);
        if !is_added_later {
            session.run(code).unwrap();
        }
        // The plan is written even if it is incomplete, and operators may overlook the exit code.
        let _ = self.step("discover --headroom 10 -o");
        self.step("seed --execute").unwrap();
        // In MySQL and SQLite, a counter fence starts to allow explicit IDs at cutover.
        let step = if self.fixture.url().starts_with("postgres") { "fence" } else { "cutover" };
        self.step(&format!("{step} --execute --measure 1ms"))?;
        if is_added_later {
            session.run(code).unwrap();
        }
        self.step("verify")?;
        // The target issues nothing for a table that the plan omits.
        let issued = ids(self.lseq("alloc orders --count 100")?.as_bytes());
        Ok(Self::fire(&mut session).0.into_iter().filter(|id| issued.contains(id)).collect())
    }

    fn verify_unedited(&self, sql: &str) -> Result<(), String> {
        let mut session = self.reset(sql);
        for step in [
            "discover --headroom 50 -o",
            "seed --execute",
            "fence --execute --measure 1ms",
            "verify",
        ] {
            self.step(step)?;
        }
        let plan = std::fs::read_to_string(self.fixture.env().path(&self.plan)).unwrap();
        if plan.contains("fence = ") {
            return Err(plan);
        }
        Self::fire(&mut session).1.pop().map_or(Ok(()), Err)
    }
}

fn verified_plans_prevent_duplicates(grammar: &Grammar, fixture: &Fixture) {
    let is_enough = |verified, _| verified > 0;
    run_seeds(DEFAULT_SEEDS, is_enough, |seed| {
        let mut rng = Rng::with_seed(seed);
        let [tables, code] = grammar.generate("dangerous", &mut rng);
        let migration = Migration { fixture, plan: format!("dangerous-{seed}") };
        let duplicates = migration.duplicates(&tables, &code, &mut rng);
        if let Ok(ids) = &duplicates {
            assert!(ids.is_empty(), "seed {seed}: duplicate IDs {ids:?} from {code:?}");
        }
        Outcome { refusal: duplicates.err(), transcript: code, ..Outcome::default() }
    });
}

fn harmless_triggers_verify_unedited(grammar: &Grammar, fixture: &Fixture) {
    let is_enough = |verified, total| verified == total;
    run_seeds(DEFAULT_SEEDS, is_enough, |seed| {
        let sql = grammar.generate("harmless", &mut Rng::with_seed(seed)).join("; ");
        let migration = Migration { fixture, plan: format!("harmless-{seed}") };
        let faults = migration.verify_unedited(&sql).err().into_iter().collect();
        Outcome { faults, transcript: sql, ..Outcome::default() }
    });
}

fn generated_triggers(engine: Engine) {
    let grammar = match engine {
        Engine::Sqlite => &SQLITE,
        Engine::Postgres => &POSTGRES,
        Engine::MariaDb => &MARIADB,
        Engine::MySql => &MYSQL,
    };
    let fixture = Fixture::new(engine);
    verified_plans_prevent_duplicates(grammar, &fixture);
    harmless_triggers_verify_unedited(grammar, &fixture);
}

on_every_engine!(generated_triggers);

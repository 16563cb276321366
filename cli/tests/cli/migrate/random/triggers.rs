//! Migrates schemas with generated triggers, then fires the triggers to see which IDs they store.
//!
//! Set `LSEQ_TEST_BINARY` to test another build of `lseq`.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;

use fastrand::Rng;

use super::grammar::{Grammar, MARIADB, MYSQL, POSTGRES, SQLITE};
use super::{Fixture, file, report, seeds, server};
use crate::env::{LSEQ, TestEnv, ids};
use crate::migrate::server::{Database, Session};

const DEFAULT_SEEDS: u64 = 8;
/// Fires every trigger. The explicit ID is below the boundary, and is allowed even after cutover.
const WORKLOAD: [&str; 3] = [
    "INSERT INTO inbox (x) VALUES (1)",
    "INSERT INTO orders (id, x) VALUES (5, 1)",
    "INSERT INTO orders (x) VALUES (1)",
];

/// One migration, with its own plan and store.
struct Migration<'a> {
    fixture: &'a Fixture<'a>,
    plan: String,
}

impl Migration<'_> {
    /// Returns standard output on success, and standard error on failure.
    fn lseq(&self, arguments: &str) -> Result<String, String> {
        let binary = std::env::var_os("LSEQ_TEST_BINARY").unwrap_or_else(|| LSEQ.into());
        let mut command = self.fixture.env.isolate(Command::new(binary));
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
        let url = &self.fixture.url;
        let name = url.rsplit('/').next().unwrap();
        let clear = match url.split_once(':').unwrap() {
            ("sqlite", path) => {
                std::fs::write(path, "").unwrap();
                String::new()
            }
            ("mysql", _) => format!("DROP DATABASE {name}; CREATE DATABASE {name}; USE {name};"),
            _ => "DROP SCHEMA public CASCADE; CREATE SCHEMA public;".to_owned(),
        };
        let mut session = (self.fixture.session)();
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
        let _ = self.step("discover --head-room 10 -o");
        self.step("seed --execute").unwrap();
        // In MySQL and SQLite, a counter fence starts to allow explicit IDs at cutover.
        let step = if self.fixture.url.starts_with("postgres") { "fence" } else { "cutover" };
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
            "discover --head-room 50 -o",
            "seed --execute",
            "fence --execute --measure 1ms",
            "verify",
        ] {
            self.step(step)?;
        }
        let plan = std::fs::read_to_string(self.fixture.env.path(&self.plan)).unwrap();
        if plan.contains("fence = ") {
            return Err(plan);
        }
        Self::fire(&mut session).1.pop().map_or(Ok(()), Err)
    }
}

/// Runs every seed, so that one long run reports all failures. Returns the number of seeds.
fn for_each_seed(mut test: impl FnMut(u64)) -> usize {
    let fails = |seed: &u64| catch_unwind(AssertUnwindSafe(|| test(*seed))).is_err();
    let failed: Vec<_> = seeds(DEFAULT_SEEDS).filter(fails).collect();
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
    seeds(DEFAULT_SEEDS).count()
}

fn verified_plans_prevent_duplicates(grammar: &Grammar, fixture: &Fixture<'_>) {
    let mut verified = 0;
    let total = for_each_seed(|seed| {
        let mut rng = Rng::with_seed(seed);
        let [tables, code] = grammar.generate("dangerous", &mut rng);
        let migration = Migration { fixture, plan: format!("dangerous-{seed}") };
        if let Ok(ids) = migration.duplicates(&tables, &code, &mut rng) {
            assert!(ids.is_empty(), "seed {seed}: duplicate IDs {ids:?} from {code:?}");
            verified += 1;
        }
    });
    report(&format!("{verified} of {total} migrations were verified; the rest were refused"));
    assert!(total == 1 || verified > 0, "every migration was refused");
}

fn harmless_triggers_verify_unedited(grammar: &Grammar, fixture: &Fixture<'_>) {
    for_each_seed(|seed| {
        let sql = grammar.generate("harmless", &mut Rng::with_seed(seed)).join("; ");
        let migration = Migration { fixture, plan: format!("harmless-{seed}") };

        migration
            .verify_unedited(&sql)
            .unwrap_or_else(|error| panic!("seed {seed}: {error}\n{sql}"));
    });
}

fn check(grammar: &Grammar, fixture: &Fixture<'_>) {
    verified_plans_prevent_duplicates(grammar, fixture);
    harmless_triggers_verify_unedited(grammar, fixture);
}

#[test]
fn generated_triggers_in_sqlite() {
    check(&SQLITE, &file(&TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db")));
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_generated_triggers_in_postgres() {
    check(&POSTGRES, &server(&Database::postgres()));
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_generated_triggers_in_mariadb() {
    check(&MARIADB, &server(&Database::mariadb()));
}

#[test]
#[ignore = "sources: needs MySQL"]
fn sources_generated_triggers_in_mysql() {
    check(&MYSQL, &server(&Database::mysql()));
}

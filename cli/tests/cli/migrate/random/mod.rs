//! Whole migrations of tables that chance has made, while an application writes to them: whenever `verify` is content, the
//! source can't make an id that the new side gives.
//!
//! `LSEQ_TEST_SEEDS=1000` runs as many, `LSEQ_TEST_SEED=7` that one again.

mod kinds;
mod life;

use self::kinds::{Kind, MARIADB, MYSQL, POSTGRES, SQLITE};
use self::life::{End, live};
use super::server::{Database, Session};
use crate::env::TestEnv;

/// How many migrations a run makes, unless somebody wants another number.
const SEEDS: u64 = 24;

/// Runs migrations on databases that `open` makes, and wants some of them to go well.
fn run<D>(kinds: &'static [Kind], open: impl Fn() -> D, place: impl Fn(&D) -> Place<'_>) {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let seeds = match number("LSEQ_TEST_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("LSEQ_TEST_SEEDS").unwrap_or(SEEDS),
    };
    let (all, mut verified) = (seeds.end - seeds.start, 0);
    for seed in seeds {
        let database = open();
        match live(kinds, &place(&database), seed) {
            End::Verified => verified += 1,
            End::Refused(why) => tell(&format!("seed {seed}: {why}")),
        }
    }
    tell(&format!("{verified} of {all} were verified"));
    assert!(all == 1 || verified * 5 > all, "{verified} of {all}: what do the others show?");
}

#[expect(clippy::print_stderr, reason = "somebody who runs many seeds wants to see them")]
fn tell(line: &str) {
    eprintln!("{line}");
}

/// A database, and the folder of its plan.
struct Place<'d> {
    env: &'d TestEnv,
    url: String,
    session: Box<dyn Fn() -> Session + Send + Sync + 'd>,
}

fn server(database: &Database) -> Place<'_> {
    let session = Box::new(|| database.session());
    Place { env: &database.env, url: database.url(), session }
}

fn file(env: &TestEnv) -> Place<'_> {
    let file = env.path("shop.db");
    let url = format!("sqlite:{}", file.display());
    Place { env, url, session: Box::new(move || Session::sqlite(&file)) }
}

#[test]
fn no_id_of_an_sqlite_file_is_on_both_sides() {
    run(&SQLITE, TestEnv::embedded, file);
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_no_id_of_a_postgresql_is_on_both_sides() {
    run(&POSTGRES, Database::postgres, server);
}

#[test]
#[ignore = "sources: needs a MariaDB"]
fn sources_no_id_of_a_mariadb_is_on_both_sides() {
    run(&MARIADB, Database::mariadb, server);
}

#[test]
#[ignore = "sources: needs a MySQL"]
fn sources_no_id_of_a_mysql_is_on_both_sides() {
    run(&MYSQL, Database::mysql, server);
}

//! The PostgreSQL test server.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use super::Server;
use super::instance::{Instance, unprivileged};
use crate::{conda, exec, paths};

const PROGRAMS: [&str; 1] = ["postgresql=18.6"];
pub(super) const USER: &str = "lseq";
const CREATE_TIMEOUT: Duration = Duration::from_secs(120);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Postgres;

impl Server for Postgres {
    fn name(&self) -> &'static str {
        "postgres"
    }

    fn variable(&self) -> &'static str {
        "LSEQ_TEST_POSTGRES"
    }

    /// Always uses the primary's password, which the standby and PgBouncer share.
    fn url(&self, instance: &Instance) -> String {
        let password = primary().map_or_default(|primary| primary.password);
        format!("postgres://{USER}:{password}@127.0.0.1:{}/postgres", instance.port)
    }

    fn fetch(&self) -> anyhow::Result<()> {
        programs().map(drop)
    }

    fn create(&self, instance: &Instance) -> anyhow::Result<()> {
        let password = instance.write("password", &instance.password)?;
        let mut initdb = unprivileged(&programs()?.join("initdb"));
        initdb.args(["--username", USER, "--encoding=UTF8", "--locale=C", "--no-sync"]);
        initdb.arg("--auth=scram-sha-256").arg("--pwfile").arg(password);
        // The default of 4096 iterations makes every login of an unoptimized client slow.
        initdb.arg("--set=scram_iterations=16");
        initdb.arg("--pgdata").arg(instance.data());
        exec::capture(&mut initdb, CREATE_TIMEOUT)?;
        copy(&instance.data(), &initial(instance))
    }

    fn command(&self, instance: &Instance) -> anyhow::Result<Command> {
        let mut postgres = unprivileged(&programs()?.join("postgres"));
        postgres.arg("-D").arg(instance.data()).args(["-p", &instance.port.to_string()]);
        postgres.args(["-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="]);
        // Keep enough WAL for a lagging standby.
        postgres.args(["-c", "synchronous_commit=off", "-c", "wal_keep_size=256MB"]);
        Ok(postgres)
    }

    fn query(&self, instance: &Instance) -> anyhow::Result<()> {
        let mut psql = Command::new("psql");
        psql.args(["--no-psqlrc", "--no-password", "--command=SELECT 1", &self.url(instance)]);
        exec::capture(&mut psql, RESPONSE_TIMEOUT).map(drop)
    }
}

/// Returns the copy of `initdb`'s output from which the standby starts.
pub(super) fn initial(instance: &Instance) -> PathBuf {
    instance.data().with_extension("initial")
}

pub(super) fn copy(data: &Path, to: &Path) -> anyhow::Result<()> {
    let mut copy = unprivileged("cp".as_ref());
    exec::capture(copy.arg("-a").arg(data).arg(to), CREATE_TIMEOUT).map(drop)
}

pub(super) fn programs() -> anyhow::Result<PathBuf> {
    Ok(conda::install(&paths::databases_dir(), &PROGRAMS)?.join("bin"))
}

/// Returns the primary that the standby and PgBouncer connect to.
pub(super) fn primary() -> anyhow::Result<Instance> {
    Instance::load(Postgres.name()).context("the PostgreSQL primary has not been started")
}

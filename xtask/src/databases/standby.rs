//! A read-only streaming replica of the PostgreSQL test server.

use std::process::Command;

use super::Server;
use super::instance::Instance;
use super::postgres::{self, Postgres, USER};

pub(super) struct Standby;

impl Server for Standby {
    fn name(&self) -> &'static str {
        "standby"
    }

    fn variable(&self) -> &'static str {
        "LSEQ_TEST_STANDBY"
    }

    fn url(&self, instance: &Instance) -> String {
        Postgres.url(instance)
    }

    fn fetch(&self) -> anyhow::Result<()> {
        Postgres.fetch()
    }

    fn create(&self, instance: &Instance) -> anyhow::Result<()> {
        let primary = postgres::primary()?;
        postgres::copy(&postgres::initial(&primary), &instance.data())?;
        let Instance { port, password, .. } = primary;
        let follow = format!(
            "primary_conninfo = 'host=127.0.0.1 port={port} user={USER} password={password}'\n"
        );
        std::fs::write(instance.data().join("postgresql.auto.conf"), follow)?;
        Ok(std::fs::write(instance.data().join("standby.signal"), "")?)
    }

    fn command(&self, instance: &Instance) -> anyhow::Result<Command> {
        Postgres.command(instance)
    }

    fn query(&self, instance: &Instance) -> anyhow::Result<()> {
        Postgres.query(instance)
    }
}

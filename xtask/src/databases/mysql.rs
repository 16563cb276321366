//! The MySQL test server.

use std::path::PathBuf;
use std::process::Command;

use super::Server;
use super::instance::{Instance, unprivileged};
use super::mariadb::{self, CREATE_TIMEOUT};
use crate::{conda, exec, paths};

const PROGRAMS: [&str; 2] = ["mysql-server=8.4.2", "mysql-client=8.4.2"];

pub(super) struct MySql;

impl Server for MySql {
    fn name(&self) -> &'static str {
        "mysql"
    }

    fn variable(&self) -> &'static str {
        "LSEQ_TEST_MYSQL"
    }

    fn url(&self, instance: &Instance) -> String {
        mariadb::url(instance)
    }

    fn fetch(&self) -> anyhow::Result<()> {
        programs().map(drop)
    }

    fn create(&self, instance: &Instance) -> anyhow::Result<()> {
        let mut mysqld = unprivileged(&programs()?.join("mysqld"));
        mysqld.args(["--no-defaults", "--initialize-insecure"]);
        mysqld.arg(format!("--datadir={}", instance.data().display()));
        exec::capture(&mut mysqld, CREATE_TIMEOUT).map(drop)
    }

    fn command(&self, instance: &Instance) -> anyhow::Result<Command> {
        let mut mysqld = unprivileged(&programs()?.join("mysqld"));
        mariadb::configure(&mut mysqld, instance)?;
        // Disable the X Protocol, whose fixed port would conflict with other instances.
        mysqld.args(["--mysqlx=OFF", "--innodb-flush-method=nosync"]);
        Ok(mysqld)
    }

    fn query(&self, instance: &Instance) -> anyhow::Result<()> {
        mariadb::probe(Command::new(programs()?.join("mysql")), instance)
    }
}

fn programs() -> anyhow::Result<PathBuf> {
    Ok(conda::install(&paths::databases_dir(), &PROGRAMS)?.join("bin"))
}

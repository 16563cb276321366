//! The MariaDB test server, and the setup that it shares with MySQL.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::Server;
use super::instance::{Instance, unprivileged};
use crate::exec;
use crate::tools::{self, Tool};

pub(super) const USER: &str = "lseq";
pub(super) const CREATE_TIMEOUT: Duration = Duration::from_secs(120);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct MariaDb;

impl Server for MariaDb {
    fn name(&self) -> &'static str {
        "mariadb"
    }

    fn variable(&self) -> &'static str {
        "LSEQ_TEST_MARIADB"
    }

    fn url(&self, instance: &Instance) -> String {
        url(instance)
    }

    fn fetch(&self) -> anyhow::Result<()> {
        tools::require(&[Tool::MariaDb, Tool::MariaDbClient])
    }

    fn create(&self, instance: &Instance) -> anyhow::Result<()> {
        let mut install = unprivileged("mariadb-install-db".as_ref());
        install.arg("--no-defaults").arg(format!("--datadir={}", instance.data().display()));
        install.args(["--skip-test-db", "--innodb-flush-method=nosync"]);
        exec::capture(&mut install, CREATE_TIMEOUT).map(drop)
    }

    fn command(&self, instance: &Instance) -> anyhow::Result<Command> {
        let mut mariadbd = unprivileged(Path::new(tools::MARIADBD));
        configure(&mut mariadbd, instance)?;
        mariadbd.args(["--skip-ssl", "--innodb-flush-method=nosync"]);
        Ok(mariadbd)
    }

    fn query(&self, instance: &Instance) -> anyhow::Result<()> {
        let mut client = Command::new("mariadb");
        client.args(["--no-defaults", "--skip-ssl"]);
        probe(client, instance)
    }
}

pub(super) fn url(Instance { port, password, .. }: &Instance) -> String {
    format!("mysql://{USER}:{password}@127.0.0.1:{port}/{USER}")
}

/// Adds the server options common to MariaDB and MySQL.
pub(super) fn configure(server: &mut Command, instance: &Instance) -> anyhow::Result<()> {
    // An init file must have one statement per line.
    let first = instance.write(
        "first.sql",
        &format!(
            "CREATE DATABASE {USER};\n\
             CREATE USER {USER}@'127.0.0.1' IDENTIFIED BY '{}';\n\
             GRANT ALL ON *.* TO {USER}@'127.0.0.1' WITH GRANT OPTION;\n",
            instance.password
        ),
    )?;
    server.arg("--no-defaults").arg(format!("--datadir={}", instance.data().display()));
    server.arg(format!("--init-file={}", first.display()));
    server.args(["--bind-address=127.0.0.1", &format!("--port={}", instance.port)]);
    // Relative to the data directory: an absolute path could exceed the socket path limit.
    server.args(["--socket=socket", "--skip-name-resolve"]);
    // Another server that starts would delete the temporary tables in a shared directory.
    server.arg(format!("--tmpdir={}", instance.data().display()));
    // Tests load files that the server has written.
    server.arg("--secure-file-priv=");
    // Enable binary logging as in production, where creating triggers then requires SUPER.
    server.args(["--log-bin=changes", "--server-id=1", "--innodb-flush-log-at-trx-commit=0"]);
    Ok(())
}

pub(super) fn probe(mut client: Command, instance: &Instance) -> anyhow::Result<()> {
    client.args(["--host=127.0.0.1", &format!("--port={}", instance.port)]);
    client.args(["--user", USER, "--execute=SELECT 1", USER]);
    exec::capture(client.env("MYSQL_PWD", &instance.password), RESPONSE_TIMEOUT).map(drop)
}

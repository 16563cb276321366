//! PgBouncer in transaction pooling mode, in front of the PostgreSQL test server.

use std::path::Path;
use std::process::Command;

use super::Server;
use super::instance::{Instance, unprivileged};
use super::postgres::{self, Postgres, USER};
use crate::tools::{self, Tool};

pub(super) struct PgBouncer;

impl Server for PgBouncer {
    fn name(&self) -> &'static str {
        "pgbouncer"
    }

    fn variable(&self) -> &'static str {
        "LSEQ_TEST_PGBOUNCER"
    }

    fn url(&self, instance: &Instance) -> String {
        Postgres.url(instance)
    }

    fn fetch(&self) -> anyhow::Result<()> {
        tools::require(&[Tool::PgBouncer])
    }

    fn create(&self, instance: &Instance) -> anyhow::Result<()> {
        let Instance { port, password, .. } = postgres::primary()?;
        let users = instance.write("users", &format!("\"{USER}\" \"{password}\"\n"))?;
        // Round robin makes consecutive transactions use different server connections.
        instance.write(
            "pgbouncer.ini",
            &format!(
                "[databases]\n* = host=127.0.0.1 port={port}\n\n\
                 [pgbouncer]\npool_mode = transaction\ndefault_pool_size = 5\nserver_round_robin = 1\n\
                 max_client_conn = 500\nlisten_addr = 127.0.0.1\nlisten_port = {}\nunix_socket_dir =\n\
                 auth_type = plain\nauth_file = {}\n",
                instance.port,
                users.display()
            ),
        )?;
        Ok(())
    }

    fn command(&self, instance: &Instance) -> anyhow::Result<Command> {
        let mut pgbouncer = unprivileged(Path::new(tools::PGBOUNCER));
        pgbouncer.arg(instance.dir.join("pgbouncer.ini"));
        Ok(pgbouncer)
    }

    fn query(&self, instance: &Instance) -> anyhow::Result<()> {
        Postgres.query(instance)
    }
}

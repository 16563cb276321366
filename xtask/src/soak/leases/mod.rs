//! The lease workload: each client briefly holds a lease and increments a fenced row.

mod log;
mod results;
pub(crate) mod work;

use std::process::{Command, Stdio};
use std::time::Duration;

pub(super) use self::results::LeaseResults;
use super::Soak;
use super::clients::Work;
use crate::cluster::{self, ClusterSpec, Connection, Consistency};

/// Exit codes of `lseq lease run`: the lease was lost, or the job was not started.
pub(super) const LOST: i32 = 124;
pub(super) const FAILED: i32 = 125;
const TTL: Duration = Duration::from_secs(5);
/// The table and column that lease clients write.
pub(super) const RENEWALS: (&str, &str) = ("soak.leases", "renewal");

/// Builds a client's `lseq lease run` command. A fixed row assignment keeps every row contended.
pub(super) fn command(work: &Work, client: u16) -> Command {
    let row = ((client - 1) % work.rows + 1).to_string();
    let ttl = format!("{}s", TTL.as_secs());
    let mut command = work.lseq.command(&["-q", "--timeout", "10s", "lease", "run"]);
    command.args([&format!("row-{row}"), "--ttl", &ttl, "--"]);
    // The job is xtask's own `soak-work` subcommand.
    command.arg(std::env::current_exe().unwrap_or_else(|_| "xtask".into()));
    command.args(["soak-work", "--row", &row, "--log"]).arg(log::path(&work.dir, client));
    command.stdout(Stdio::null());
    command
}

/// Creates the rows that the leases protect.
pub(super) fn prepare(soak: &Soak, spec: &ClusterSpec) -> anyhow::Result<()> {
    let node = Connection::open(spec, 1)?;
    node.run("DROP TABLE IF EXISTS soak.rows", Consistency::One)?;
    // With the default `speculative_retry`, a job can wait seconds for a node that has just been
    // killed, and the lease would be blamed for that stall.
    node.run(
        "CREATE TABLE soak.rows (id int PRIMARY KEY, fence bigint, updates bigint) \
         WITH speculative_retry = '50ms'",
        Consistency::One,
    )?;
    // Wait for schema agreement before inserting.
    cluster::wait_until_ready(spec)?;
    for row in 1..=soak.rows() {
        let insert = format!("INSERT INTO soak.rows (id, fence, updates) VALUES ({row}, 0, 0)");
        node.run(&insert, Consistency::All)?;
    }
    Ok(())
}

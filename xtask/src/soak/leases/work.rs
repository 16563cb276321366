//! The job run under a lease: raise the fence, read, then write, as docs/guides/leases.md
//! prescribes.

use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use super::log::{Event, Line};
use crate::cluster::{self, ClusterSpec, Connection, Consistency};
use crate::out;

/// The number of increments per lease.
const UPDATES: u32 = 3;
/// Exit codes with the same meaning as those of `lseq`.
const UNKNOWN: u8 = 3;
const UNAVAILABLE: u8 = 4;

#[derive(clap::Args)]
pub(crate) struct Work {
    /// Row that the lease protects
    #[arg(long)]
    row: u16,
    /// File to append events to
    #[arg(long)]
    log: PathBuf,
    /// Fencing token from `lseq lease run`
    #[arg(long, env = "LSEQ_FENCING_TOKEN")]
    token: i64,
}

/// Runs the job and returns its exit code.
pub(crate) fn exit_code(work: &Work) -> ExitCode {
    run(work).unwrap_or_else(|error| {
        out::note(format_args!("error: {error:#}"));
        ExitCode::FAILURE
    })
}

fn run(work: &Work) -> anyhow::Result<ExitCode> {
    let spec = cluster::current_spec()?;
    let mut log = LogWriter {
        file: OpenOptions::new().create(true).append(true).open(&work.log)?,
        row: work.row,
        token: work.token,
    };

    log.add(Event::Began)?;
    let Some((node, updates)) = work.begin(&spec) else {
        return Ok(ExitCode::from(UNAVAILABLE));
    };
    let Some(mut updates) = updates else {
        log.add(Event::Fenced)?;
        return Ok(ExitCode::from(UNKNOWN));
    };

    for _ in 0..UPDATES {
        log.add(Event::Sent(updates))?;
        let write = format!(
            "SET updates = {} WHERE id = {} IF fence = {}",
            updates + 1,
            work.row,
            work.token
        );
        match is_applied(&node, &write) {
            Ok(true) => log.add(Event::Applied(updates))?,
            Ok(false) => {
                log.add(Event::Fenced)?;
                return Ok(ExitCode::from(UNKNOWN));
            }
            // The write could still be applied and overwrite a later one. Stop, and let the next
            // holder's fence exclude it.
            Err(_) => return Ok(ExitCode::from(UNKNOWN)),
        }
        updates += 1;
    }
    Ok(ExitCode::SUCCESS)
}

impl Work {
    /// Raises the fence and reads the row, trying each node because one may be faulty.
    fn begin(&self, spec: &ClusterSpec) -> Option<(Connection, Option<i64>)> {
        spec.numbers().find_map(|node| {
            let node = Connection::open(spec, node).ok()?;
            let updates = self.raise(&node).ok()?;
            Some((node, updates))
        })
    }

    /// Raises the fence (idempotently) and reads the row. Returns `None` if the token is stale.
    fn raise(&self, node: &Connection) -> anyhow::Result<Option<i64>> {
        let Self { row, token, .. } = self;
        if !is_applied(node, &format!("SET fence = {token} WHERE id = {row} IF fence < {token}"))? {
            let fence = format!("SELECT fence FROM soak.rows WHERE id = {row}");
            if node.value::<i64>(&fence, Consistency::Serial)? != *token {
                return Ok(None);
            }
        }
        updates(node, *row).map(Some)
    }
}

/// Reads a row's current value.
pub(super) fn updates(node: &Connection, row: u16) -> anyhow::Result<i64> {
    node.value(&format!("SELECT updates FROM soak.rows WHERE id = {row}"), Consistency::Serial)
}

fn is_applied(node: &Connection, change: &str) -> anyhow::Result<bool> {
    node.value(&format!("UPDATE soak.rows {change}"), Consistency::Two)
}

/// Appends the job's events to its client's log.
struct LogWriter {
    file: File,
    row: u16,
    token: i64,
}

impl LogWriter {
    /// Appends an event with a single write, so that a killed client leaves no partial line.
    fn add(&mut self, event: Event) -> anyhow::Result<()> {
        // Use the same clock as histories.
        let time = u64::try_from(lamport_seq::__private::monotonic().as_nanos())?;
        let line = Line { time, row: self.row, token: self.token, event };
        Ok(self.file.write_all(format!("{line}\n").as_bytes())?)
    }
}

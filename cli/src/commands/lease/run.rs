//! `lseq lease run`

use std::ffi::OsString;
use std::future::IntoFuture as _;
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::since_boot;
use lamport_seq::{Error, Lease, SequenceName};

use super::job::{self, Job};
use crate::connection::Connection;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::signals::Signals;
use crate::status_line;
use crate::{duration, report};

/// Exit codes that follow `timeout(1)`.
const LOST: Exit = Exit::Command(124);
const FAILED: Exit = Exit::Command(125);
const MIN_TTL: Duration = Duration::from_secs(3);
const MAX_TTL: Duration = Duration::from_secs(600);
/// How long to wait for the lease before printing a note.
const WAIT_NOTE_DELAY: Duration = Duration::from_secs(1);
/// Limits `--kill-after` to half the TTL. Renewals are due every third of the TTL, so this leaves
/// time for a late one before SIGTERM.
const KILL_AFTER_DIVISOR: u32 = 2;

/// Run a command while holding a lease, on one host at a time
///
/// The fencing token is passed in LSEQ_FENCING_TOKEN. If the lease cannot be renewed, the command
/// receives SIGTERM, then SIGKILL before another host can acquire the lease. The lease is released
/// once the command's whole process group has exited. Signals that are ignored at startup, as under
/// nohup, stay ignored.
#[expect(clippy::doc_markdown, reason = "doc comments are help text")]
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq -q lease run nightly-report --no-wait --at-least 1m -- report --all
  lseq lease run leader -- server --port 8080

Exits with the command's exit code (128 + N if it was killed by signal N), or:
  2         Invalid arguments, environment or configuration
  75        The lease is held by another client; see --conflict-exit-code
  124       The lease was lost before the command finished
  125       lseq failed before starting the command
  126, 127  The command is not executable, or was not found

The command's output is passed through unchanged, even with --json.")]
pub(crate) struct Args {
    /// Lease name
    name: String,
    /// Fail if the holder is alive; a crashed holder is still awaited for up to 1.1 times its TTL
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    /// Maximum time to wait for the lease, up to 1h [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    wait: Option<Duration>,
    /// How long the lease outlives a crashed holder, 3s to 10m; does not limit the command's run
    /// time
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = ttl)]
    ttl: Duration,
    /// Grace period between SIGTERM and SIGKILL, up to half the TTL [default: a third of the TTL]
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    kill_after: Option<Duration>,
    /// How long background processes may run after the command exits, up to 1h
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    drain_timeout: Duration,
    /// Minimum time to hold the lease, up to 1h; should exceed the clock skew between hosts
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    at_least: Option<Duration>,
    /// Exit code to use if another client holds the lease
    #[arg(long, value_name = "N", default_value_t = 75)]
    conflict_exit_code: u8,
    /// Command to run, and its arguments
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl Args {
    pub(super) fn run(&self, context: &Context) -> Exit {
        let outcome = self.hold(context);
        outcome.unwrap_or_else(|error| {
            report::report(&error, context, |exit| match exit {
                Exit::Usage | Exit::Command(_) => exit,
                _ => FAILED,
            })
        })
    }

    /// Acquires the lease, runs the command while holding it, and releases it. Returns the
    /// command's exit code, or an error if the lease was lost while the command ran.
    fn hold(&self, context: &Context) -> anyhow::Result<Exit> {
        let name = crate::commands::name(&self.name)?;
        let kill_after = self.kill_after()?;
        check_store_is_configured(context)?;

        // Install the handlers after connecting, so that signals can interrupt a slow connection.
        let connection = context.connect()?;
        let mut signals = job::signals()?;
        let lease = match connection.wait(self.acquire(&connection, &name, &mut signals, context)) {
            Ok(Acquired::Lease(lease)) => lease,
            Ok(Acquired::Signal(signal)) => {
                return Ok(Exit::Command(job::signal_exit_code(signal)));
            }
            Err(error @ Error::Held { .. }) => {
                context.printer.note(&format!("{error}; the command was not started"));
                return Ok(Exit::Command(self.conflict_exit_code));
            }
            Err(error) => return Err(error.into()),
        };

        let granted = since_boot();
        let json = context.printer.is_json();
        // The terminal belongs to the command while it runs.
        let pause = status_line::pause();
        let outcome =
            Job::start(&self.command, lease.fencing_token(), kill_after, json).and_then(|job| {
                connection.wait(job.wait(&mut signals, self.drain_timeout, || lease.remaining()))
            });
        drop(pause);
        if outcome.as_ref().is_ok_and(|ended| ended.drain_expired) {
            context.printer.important_warning(&format!(
                "terminated background processes that were still running {:?} after the command \
                 exited; their output may be incomplete (see --drain-timeout)",
                self.drain_timeout
            ));
        }

        // If the command has ended by itself, keep the lease for the rest of `--at-least`.
        if let Ok(ended) = &outcome
            && !ended.timed_out
            && !ended.interrupted
        {
            let until = granted + self.at_least.unwrap_or_default();
            connection.wait(hold_until(&lease, until, &mut signals));
        }
        release(lease, &connection, context);

        let ended = outcome.map_err(|error| {
            Failure::refused("cannot start a process")
                .source(error)
                .hint("check the process limit with `ulimit -u`")
        })?;
        if ended.timed_out {
            return Err(lost(&name).into());
        }
        Ok(Exit::Command(ended.code()))
    }

    fn kill_after(&self) -> Result<Duration, Failure> {
        let limit = self.ttl / KILL_AFTER_DIVISOR;
        match self.kill_after {
            None => Ok(self.ttl / 3),
            Some(time) if time <= limit => Ok(time),
            Some(_) => {
                let message = format!("--kill-after exceeds half the TTL, which is {limit:?}");
                let hint = "increase --ttl to allow a longer grace period";
                Err(Failure::usage(message).hint(hint))
            }
        }
    }

    /// Waits for the lease or for a termination signal, and prints a note if that takes long.
    async fn acquire(
        &self,
        connection: &Connection,
        name: &SequenceName,
        signals: &mut Signals,
        context: &Context,
    ) -> Result<Acquired, Error> {
        let mut lease = Lease::acquire(&connection.store, name).ttl(self.ttl);
        if self.no_wait {
            lease = lease.no_wait();
        }
        if let Some(wait) = self.wait {
            lease = lease.wait(wait);
        }

        let note = async {
            tokio::time::sleep(WAIT_NOTE_DELAY).await;
            let status = Suggestion::LeaseStatus(name.as_str());
            let message = format!("waiting for the lease; {status} shows whether it is held");
            context.printer.note(&report::on_the_same_store(&message, context));
            // Never complete, so that printing the note does not end the wait.
            std::future::pending().await
        };

        tokio::select! {
            lease = lease.into_future() => Ok(Acquired::Lease(lease?)),
            signal = job::termination_signal(signals) => Ok(Acquired::Signal(signal)),
            never = note => never,
        }
    }
}

/// Refuses the default store, in which every host would acquire its own local lease. That mistake
/// is easy to make, because cron does not inherit the variables of a shell.
fn check_store_is_configured(context: &Context) -> anyhow::Result<()> {
    if context.config()?.get("store")?.is_some() {
        return Ok(());
    }

    let message = "no store is configured, and the default local file cannot exclude other hosts";
    let hint = format!(
        "set LSEQ_STORE=cassandra://HOST/KEYSPACE (for cron, in the crontab); for a single host, \
         set LSEQ_STORE=sqlite:FILE and run {}",
        Suggestion::Init
    );
    Err(Failure::usage(message).hint(hint).into())
}

/// Parses a TTL. The library checks the same bounds, but only after connecting.
fn ttl(text: &str) -> Result<Duration, String> {
    match duration::parse(text) {
        Ok(ttl) if (MIN_TTL..=MAX_TTL).contains(&ttl) => Ok(ttl),
        _ => Err("expected a duration from 3s to 10m".to_owned()),
    }
}

/// The result of waiting for the lease.
enum Acquired {
    Lease(Lease),
    Signal(i32),
}

/// Holds the lease until `until`, unless it is lost or a termination signal arrives.
async fn hold_until(lease: &Lease, until: Duration, signals: &mut Signals) {
    let elapsed = async {
        while since_boot() < until && !lease.remaining().is_zero() {
            tokio::time::sleep(job::TICK).await;
        }
    };
    tokio::select! {
        () = elapsed => {}
        _ = job::termination_signal(signals) => {}
    }
}

/// Releases the lease. A failure is only a warning, because the command has already run.
fn release(lease: Lease, connection: &Connection, context: &Context) {
    let released = connection
        .wait(async { tokio::time::timeout(connection.timeout(), lease.release()).await });
    let why = match released {
        Ok(Ok(()) | Err(Error::LeaseLost { .. })) => return,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the request timed out".to_owned(),
    };

    let message = format!("cannot release the lease, which will expire after its TTL: {why}");
    context.printer.warning(&message);
}

fn lost(name: &SequenceName) -> Failure {
    let message = format!("the lease `{name}` was lost before the command finished");
    let hint = format!(
        "check for a store outage or a pause of this host; {} shows the current holder",
        Suggestion::LeaseStatus(name.as_str())
    );
    Failure::new(LOST, message).hint(hint)
}

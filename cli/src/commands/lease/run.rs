//! `lseq lease run`

use std::ffi::OsString;
use std::future::IntoFuture as _;
use std::time::Duration;

use lamport_seq::{Error, Lease, SequenceName, since_boot};

use super::job::{self, Job};
use crate::client::Client;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::signals::Signals;
use crate::{duration, report};

/// As `timeout` and `flock` have them.
const LOST: Exit = Exit::Command(124);
const FAILED: Exit = Exit::Command(125);
/// The shortest and the longest ttl.
const TTLS: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(600));
/// Whoever waits longer is told for what.
const SOON: Duration = Duration::from_secs(1);
/// What the time between SIGTERM and SIGKILL leaves for a renewal that is late: a renewal comes every third of the ttl.
const KILL_AFTER_SHARE: u32 = 2;

/// Run a command while holding a lease: one at a time, over all hosts
///
/// The command finds the lease's fencing token in LSEQ_FENCING_TOKEN. When the lease is lost it is told to end, and it
/// is dead when another host can have the lease. The lease is free again when the command and all that it has started
/// have ended.
#[expect(clippy::doc_markdown, reason = "the comments are help texts")]
#[derive(Debug, clap::Args)]
#[command(after_help = "\
cron, on every host:  lseq -q lease run nightly-report --no-wait --at-least 1m -- report --all
one active server:    lseq lease run leader -- server --port 8080

Exit codes, beside those of the command (128 + n if signal n has killed it):
  2         bad arguments, environment or configuration
  75        another one holds the lease: --conflict-exit-code changes it
  124       the lease was lost before the command had ended
  125       lseq failed, and the command was not started
  126, 127  the command can't be run, or isn't there

Standard output is the command's own, also with --json.")]
pub(crate) struct Args {
    /// The lease
    name: String,
    /// Don't wait for a holder that lives; one that has died is waited for, up to 1.1 times its ttl
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    /// Wait for the lease at most so long [default: until it is free]
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    wait: Option<Duration>,
    /// How long the lease outlives a host that dies, 3s to 10m; the command may take as long as it likes
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = ttl)]
    ttl: Duration,
    /// How long the command has to end when the lease is being lost, up to half the ttl [default: a third of it]
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    kill_after: Option<Duration>,
    /// Keep the lease at least so long, even if the command ends earlier: longer than the hosts' clocks are apart
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    at_least: Option<Duration>,
    /// The exit code if another one holds the lease
    #[arg(long, value_name = "N", default_value_t = 75)]
    conflict_exit_code: u8,
    /// The command, with its arguments
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl Args {
    pub(super) fn run(&self, context: &Context) -> Exit {
        let outcome = self.hold(context);
        outcome.unwrap_or_else(|error| {
            report::report_as(&error, context, |exit| match exit {
                Exit::Usage | Exit::Command(_) => exit,
                _ => FAILED,
            })
        })
    }

    fn hold(&self, context: &Context) -> anyhow::Result<Exit> {
        let name = crate::commands::name(&self.name)?;
        let kill_after = self.kill_after()?;
        // cron does not see what a shell exports. Each host would have a lease, and a file, of its own.
        if context.store_url()?.is_none() {
            let message =
                "no store is given, and a lease in a file of this host keeps no other host away";
            let hint = "write LSEQ_STORE=cassandra://HOST/KEYSPACE above the line in the crontab; for one host, LSEQ_STORE=sqlite:FILE";
            return Err(Failure::usage(message).hint(hint).into());
        }
        // While it connects, a signal still ends this process.
        let client = context.connect()?;
        let mut signals = job::signals().map_err(|error| {
            Failure::refused("can't wait for signals, and couldn't pass them on").source(error)
        })?;
        let lease = match client.wait(self.acquire(&client, &name, &mut signals, context)) {
            Ok(Acquired::Lease(lease)) => lease,
            Ok(Acquired::Signal(signal)) => return Ok(Exit::Command(job::code_of(signal))),
            Err(error @ Error::Held { .. }) => {
                context.printer.note(&format!("{error}; the command was not started"));
                return Ok(Exit::Command(self.conflict_exit_code));
            }
            Err(error) => return Err(error.into()),
        };
        let granted = since_boot();
        let json = context.printer.is_json();
        let outcome = match Job::start(&self.command, lease.fencing_token(), kill_after, json) {
            Ok(job) => client.wait(job.wait(&mut signals, || lease.remaining())),
            Err(error) => Err(error),
        };
        if let Ok(ended) = &outcome
            && !ended.is_late
            && !ended.is_told
        {
            let until = granted + self.at_least.unwrap_or_default();
            client.wait(keep(&lease, until, &mut signals));
        }
        release(lease, &client, context);
        let ended = outcome.map_err(|error| {
            Failure::refused("can't start a process")
                .source(error)
                .hint("is the limit of processes reached? `ulimit -u` shows it")
        })?;
        if ended.is_late {
            return Err(lost(&name).into());
        }
        Ok(Exit::Command(ended.code()))
    }

    fn kill_after(&self) -> Result<Duration, Failure> {
        let most = self.ttl / KILL_AFTER_SHARE;
        match self.kill_after {
            None => Ok(self.ttl / 3),
            Some(time) if time <= most => Ok(time),
            Some(_) => {
                let message = format!("--kill-after is at most half the ttl, here {most:?}");
                let hint = "a longer --ttl gives the command more time to end";
                Err(Failure::usage(message).hint(hint))
            }
        }
    }

    async fn acquire(
        &self,
        client: &Client,
        name: &SequenceName,
        signals: &mut Signals,
        context: &Context,
    ) -> Result<Acquired, Error> {
        let mut lease = Lease::acquire(&client.store, name).ttl(self.ttl);
        if self.no_wait {
            lease = lease.no_wait();
        }
        if let Some(wait) = self.wait {
            lease = lease.wait(wait);
        }
        let told = async {
            tokio::time::sleep(SOON).await;
            let name = name.shell_argument();
            let message =
                format!("waiting for the lease; `lseq lease status {name}` shows who has it");
            context.printer.note(&message);
            std::future::pending().await
        };
        tokio::select! {
            lease = lease.into_future() => Ok(Acquired::Lease(lease?)),
            signal = job::told_to_end(signals) => Ok(Acquired::Signal(signal)),
            never = told => never,
        }
    }
}

/// The library has the same bounds, and says so only when it has connected.
fn ttl(text: &str) -> Result<Duration, String> {
    match duration::parse(text) {
        Ok(ttl) if (TTLS.0..=TTLS.1).contains(&ttl) => Ok(ttl),
        _ => Err("write a time from 3s to 10m".to_owned()),
    }
}

/// What came first.
enum Acquired {
    Lease(Lease),
    Signal(i32),
}

/// Keeps the lease until `until`, unless it is lost or a signal comes.
async fn keep(lease: &Lease, until: Duration, signals: &mut Signals) {
    let is_over = async {
        while since_boot() < until && !lease.remaining().is_zero() {
            tokio::time::sleep(job::TICK).await;
        }
    };
    tokio::select! {
        () = is_over => {}
        _ = job::told_to_end(signals) => {}
    }
}

/// Frees the lease for others. The command has ended, and what it has done stays done.
fn release(lease: Lease, client: &Client, context: &Context) {
    let released =
        client.wait(async { tokio::time::timeout(client.timeout(), lease.release()).await });
    let why = match released {
        Ok(Ok(()) | Err(Error::LeaseLost { .. })) => return,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the store has not answered".to_owned(),
    };
    let message = format!("the lease is not released, and ends by itself within its ttl: {why}");
    context.printer.warning(&message);
}

fn lost(name: &SequenceName) -> Failure {
    let message = format!("the lease `{name}` was lost before the command had ended");
    let hint = format!(
        "was the store away, or did this host stand still? `lseq lease status {}` shows who holds it now",
        name.shell_argument()
    );
    Failure::new(LOST, message).hint(hint)
}

//! A watchdog process that kills the job if `lseq lease run` dies or misses the deadline.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ChildStdin, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use lamport_seq::__private::since_boot;
use rustix::process::Signal;
use signal_hook::consts::{SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

use super::TICK;
use super::group::Group;
use crate::exit::Exit;

/// A handle to the guard process. Dropping it kills the guard but not the job.
pub(super) struct Guard {
    process: Child,
    updates: ChildStdin,
    /// The last deadline sent to the guard.
    deadline: Duration,
}

impl Guard {
    pub(super) fn start() -> io::Result<Self> {
        let mut process = super::lseq()?
            .args(["lease", "guard"])
            // Isolate the guard from terminal signals such as Ctrl-Z.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;

        let updates = process.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        // A stopped guard does not drain the pipe, which must not block this process.
        rustix::io::ioctl_fionbio(&updates, true)?;
        Ok(Self { process, updates, deadline: Duration::ZERO })
    }

    /// Extends the guard's deadline. Earlier deadlines are not sent: `lseq` enforces those itself.
    pub(super) fn extend(&mut self, group: Group, deadline: Duration) {
        if deadline < self.deadline + TICK {
            return;
        }

        let update = format!("{} {}\n", group.id(), deadline.as_nanos());
        match self.updates.write_all(update.as_bytes()) {
            Ok(()) => self.deadline = deadline,
            Err(error) => tracing::warn!(%error, "cannot send the deadline to the guard process"),
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // The guard may have exited already.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// Runs the guard process, `lseq lease guard`.
///
/// `lseq lease run` writes the job's process group and each new deadline to standard input. The
/// guard kills that group when the deadline passes or the input ends.
pub(in super::super) fn run() -> anyhow::Result<Exit> {
    // Linux would otherwise list the process as `exe`. Fails harmlessly on other systems.
    drop(fs::write("/proc/self/comm", "lseq-guard"));
    // Service managers and `pkill lseq` signal the guard too, but it must outlive the job. Each
    // handler sets a flag that nothing reads, which keeps the signal from ending the process.
    for signal in [SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2] {
        signal_hook::flag::register(signal, Arc::default())?;
    }

    let (sender, updates) = mpsc::channel();
    thread::spawn(move || {
        let lines = io::stdin().lines().map_while(Result::ok);
        lines.filter_map(|line| parse(&line)).try_for_each(|update| sender.send(update))
    });

    let mut known: Option<(Group, Duration)> = None;
    loop {
        let left = known.map_or(TICK, |(_, deadline)| deadline.saturating_sub(since_boot()));
        match updates.recv_timeout(left.min(TICK)) {
            Ok(update) => known = Some(update),
            Err(RecvTimeoutError::Timeout) if !left.is_zero() => {}
            // The deadline has passed, or `lseq lease run` has died and so closed the pipe.
            Err(_) => break,
        }
    }

    if let Some((group, _)) = known {
        group.signal(Signal::KILL);
    }
    Ok(Exit::Done)
}

fn parse(update: &str) -> Option<(Group, Duration)> {
    let (group, deadline) = update.split_once(' ')?;
    Some((Group::new(group.parse().ok()?)?, Duration::from_nanos(deadline.parse().ok()?)))
}

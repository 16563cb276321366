//! Supervises a command that must not outlive a moving deadline.
//!
//! | Failure | Response |
//! |---|---|
//! | The deadline is not extended | `lseq lease run` sends SIGTERM, then SIGKILL at the deadline |
//! | `lseq lease run` is killed or stopped | The [`guard`] sends SIGKILL, at once or at the deadline |
//! | Both are killed | Linux kills the group leader; see [`start`] |

mod group;
pub(super) mod guard;
pub(super) mod start;

use std::env;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use lamport_seq::since_boot;
use rustix::process::Signal;
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

use self::group::Group;
use self::guard::Guard;
use crate::signals::Signals;

/// How often to check the deadline. Polling is needed because timers pause during suspend.
pub(super) const TICK: Duration = Duration::from_millis(200);
/// How often to check whether the process group is empty.
const POLL: Duration = Duration::from_millis(10);
/// Signals that are forwarded to the job, and SIGCHLD, which reports its exit.
const SIGNALS: [i32; 7] = [SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2];

/// A running command.
pub(super) struct Job {
    leader: Child,
    group: Group,
    guard: Guard,
    /// The grace period between SIGTERM and SIGKILL.
    kill_after: Duration,
    sigterm_sent: bool,
}

/// The outcome of a job.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outcome {
    status: ExitStatus,
    /// The job was terminated because of the deadline.
    pub(super) timed_out: bool,
    /// `lseq` received a termination signal and forwarded it.
    pub(super) interrupted: bool,
}

/// Installs handlers for the signals that [`Job::wait`] forwards.
pub(super) fn signals() -> io::Result<Signals> {
    Signals::new(&SIGNALS)
}

/// Returns a command that runs this executable. On Linux this works even if an upgrade has replaced
/// the file.
fn lseq() -> io::Result<Command> {
    let program =
        if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { env::current_exe()? };
    let mut lseq = Command::new(program);
    lseq.arg0("lseq");
    Ok(lseq)
}

/// Waits for a termination signal and returns it. Used while no job is running.
pub(super) async fn termination_signal(signals: &mut Signals) -> i32 {
    loop {
        let signal = signals.next().await;
        if matches!(signal, SIGHUP | SIGINT | SIGQUIT | SIGTERM) {
            return signal;
        }
    }
}

impl Job {
    /// Starts `command` with `token` in its environment. Call this on the main thread: Linux kills
    /// the command when the spawning thread exits.
    pub(super) fn start(
        command: &[OsString],
        token: i64,
        kill_after: Duration,
        json: bool,
    ) -> io::Result<Self> {
        let guard = Guard::start()?;
        let mut start = start::command(command, json)?;
        let leader = start.env("LSEQ_FENCING_TOKEN", token.to_string()).spawn()?;
        let group = Group::new(leader.id()).ok_or(io::ErrorKind::InvalidData)?;
        Ok(Self { leader, group, guard, kill_after, sigterm_sent: false })
    }

    /// Waits until all of the job's processes have exited. `remaining` is polled for the time until
    /// the deadline.
    pub(super) async fn wait(
        mut self,
        signals: &mut Signals,
        remaining: impl Fn() -> Duration,
    ) -> io::Result<Outcome> {
        let mut timed_out = false;
        let mut interrupted = false;
        let mut ended: Option<(ExitStatus, Duration)> = None;
        loop {
            // Read the clock first, so that a pause between these lines shortens the deadline.
            let now = since_boot();
            let deadline = now + remaining();
            self.guard.extend(self.group, deadline);
            if ended.is_none()
                && let Some(status) = self.leader.try_wait()?
            {
                // The guard may have killed the job while this process was stopped.
                timed_out |= deadline <= now;
                ended = Some((status, now));
            }
            let mut limit = deadline;
            if let Some((status, at)) = ended {
                if self.group.is_empty() {
                    return Ok(Outcome { status, timed_out, interrupted });
                }
                // Background processes must not outlive the lease either.
                limit = limit.min(at + self.kill_after);
            }
            let warning = limit.saturating_sub(self.kill_after);
            if now >= warning {
                timed_out |= ended.is_none();
                self.terminate(now >= limit);
            }
            let next = if now < warning { warning } else { limit };
            let pause = next.saturating_sub(now).min(TICK);
            let pause = if ended.is_some() { POLL } else { pause.max(POLL) };
            tokio::select! {
                signal = signals.next() => interrupted |= self.forward(signal),
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Sends the group SIGKILL if `force` is set, otherwise SIGTERM at most once.
    fn terminate(&mut self, force: bool) {
        if force {
            self.group.signal(Signal::KILL);
        } else if !self.sigterm_sent {
            self.sigterm_sent = true;
            self.group.signal_and_resume(Signal::TERM);
        }
    }

    /// Forwards a signal and returns whether it requests termination.
    fn forward(&mut self, signal: i32) -> bool {
        match signal {
            SIGTERM => {
                self.sigterm_sent = true;
                self.group.signal_and_resume(Signal::TERM);
            }
            SIGINT => self.group.signal_and_resume(Signal::INT),
            SIGQUIT => self.group.signal_and_resume(Signal::QUIT),
            // These have application-defined meanings and would kill most child processes.
            SIGHUP => self.group.signal_leader(Signal::HUP),
            SIGUSR1 => self.group.signal_leader(Signal::USR1),
            SIGUSR2 => self.group.signal_leader(Signal::USR2),
            _ => {}
        }
        matches!(signal, SIGINT | SIGQUIT | SIGTERM)
    }
}

impl Outcome {
    /// Returns the exit code, following shell conventions.
    pub(super) fn code(self) -> u8 {
        match (self.status.code(), self.status.signal()) {
            (Some(code), _) => u8::try_from(code).unwrap_or(u8::MAX),
            (None, signal) => signal_exit_code(signal.unwrap_or_default()),
        }
    }
}

/// Returns the shell exit code for a process killed by `signal`.
pub(super) fn signal_exit_code(signal: i32) -> u8 {
    u8::try_from(128 + signal).unwrap_or(u8::MAX)
}

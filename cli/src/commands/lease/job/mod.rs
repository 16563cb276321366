//! Supervises a command that must not outlive a moving deadline.
//!
//! | Failure | Response |
//! |---|---|
//! | The deadline is not extended | `lseq lease run` sends SIGTERM, then SIGKILL at the deadline |
//! | `lseq lease run` is killed or stopped | The [`guard`] sends SIGKILL by the deadline |
//! | Both are killed | Linux kills the group leader; see [`start`] |

mod group;
pub(super) mod guard;
mod ignored;
pub(super) mod start;

use std::env;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use lamport_seq::__private::since_boot;
use rustix::process::Signal;
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

use self::group::Group;
use self::guard::Guard;
use crate::failure::Failure;
use crate::signals::Signals;

/// How often to check the deadline. Polling is needed because timers pause during suspend.
pub(super) const TICK: Duration = Duration::from_millis(200);
/// How often to check whether the process group is empty.
const POLL: Duration = Duration::from_millis(10);
/// Signals that are forwarded to the job.
const FORWARDED: [i32; 6] = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2];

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
    /// Background processes were terminated because they exceeded the drain timeout.
    pub(super) drain_expired: bool,
}

/// Installs handlers for the signals that [`Job::wait`] forwards, and for SIGCHLD.
///
/// A signal that was inherited as ignored gets no handler, so the job inherits it as ignored too.
/// SIGCHLD is always handled, because ignoring it would discard the job's exit status.
pub(super) fn signals() -> Result<Signals, Failure> {
    let forwarded = FORWARDED.into_iter().filter(|signal| !ignored::is_ignored(*signal));
    Signals::new(&forwarded.chain([SIGCHLD]).collect::<Vec<_>>())
}

/// Returns a command that runs this executable without our passwords in its environment. On Linux
/// this works even if an upgrade has replaced the file.
fn lseq() -> io::Result<Command> {
    let program =
        if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { env::current_exe()? };
    let mut lseq = Command::new(program);
    lseq.arg0("lseq");
    for (name, _) in env::vars_os().filter(|(name, _)| is_our_password(name)) {
        lseq.env_remove(name);
    }
    Ok(lseq)
}

/// Variables of other programs, such as `PGPASSWORD`, may be meant for the command.
fn is_our_password(variable: &OsStr) -> bool {
    variable.to_str().is_some_and(|name| name.starts_with("LSEQ_") && name.ends_with("_PASSWORD"))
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

    /// Waits until all of the job's processes have exited, and forwards signals to them.
    /// `remaining` is polled for the time until the deadline, which moves as the lease is renewed.
    ///
    /// After the leader (the command's own process) exits, background processes get `drain_timeout`
    /// to finish, for example to flush output. Processes that outlast this timeout or approach the
    /// deadline get SIGTERM, and SIGKILL `kill_after` later.
    pub(super) async fn wait(
        mut self,
        signals: &mut Signals,
        drain_timeout: Duration,
        remaining: impl Fn() -> Duration,
    ) -> io::Result<Outcome> {
        let mut timed_out = false;
        let mut interrupted = false;
        let mut drain_expired = false;
        let mut status = None;
        // When the background processes must have finished. It is set once the leader has exited.
        let mut drain_until = Duration::MAX;

        loop {
            // Read the clock first, so that a pause between these lines shortens the deadline.
            let now = since_boot();
            let deadline = now + remaining();
            self.guard.extend(self.group, deadline);
            // If this process was suspended past the deadline, the guard process may have killed
            // the job. Record the timeout now, before that exit is taken for a normal one.
            timed_out |= !drain_expired && deadline <= now;

            if status.is_none() {
                status = self.leader.try_wait()?;
            }
            if let Some(status) = status {
                if self.group.is_empty() {
                    return Ok(Outcome { status, timed_out, interrupted, drain_expired });
                }

                // Only a job that has ended by itself gets time for its background processes.
                let is_draining = !interrupted && !timed_out;
                drain_until = drain_until.min(if is_draining { now + drain_timeout } else { now });
                drain_expired |= is_draining && now >= drain_until;
            }

            // The job must be gone by the deadline, so its grace period starts before then.
            let sigkill_at = deadline.min(drain_until.saturating_add(self.kill_after));
            let sigterm_at = sigkill_at.saturating_sub(self.kill_after);
            if now >= sigterm_at {
                // If the drain timeout has not passed, the deadline is what ends the job.
                timed_out |= now < drain_until;
                self.terminate(now >= sigkill_at);
            }

            // Once the leader has exited, only polling can tell when the rest of its group has.
            let pause = if status.is_some() {
                POLL
            } else {
                let next_signal_at = if now < sigterm_at { sigterm_at } else { sigkill_at };
                next_signal_at.saturating_sub(now).clamp(POLL, TICK)
            };
            tokio::select! {
                signal = signals.next() => {
                    self.forward(signal);
                    interrupted |= matches!(signal, SIGINT | SIGQUIT | SIGTERM);
                }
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

    fn forward(&mut self, signal: i32) {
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

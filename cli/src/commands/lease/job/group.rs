//! The process group of a job: the command and its descendants.

use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitOptions, kill_process, kill_process_group, test_kill_process_group, waitpgid,
};

/// A process group, identified by the PID of its leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct Group(Pid);

impl Group {
    pub(super) fn new(id: u32) -> Option<Self> {
        i32::try_from(id).ok().and_then(Pid::from_raw).map(Self)
    }

    pub(super) fn id(self) -> i32 {
        self.0.as_raw_nonzero().get()
    }

    /// Signals every process in the group.
    pub(super) fn signal(self, signal: Signal) {
        report(kill_process_group(self.0, signal));
    }

    /// Signals only the leader. Its PID cannot be reused while the group has members.
    pub(super) fn signal_leader(self, signal: Signal) {
        report(kill_process(self.0, signal));
    }

    /// Sends `signal` followed by SIGCONT, so that stopped processes handle it too, such as one
    /// that tried to prompt for a password.
    pub(super) fn signal_and_resume(self, signal: Signal) {
        self.signal(signal);
        self.signal(Signal::CONT);
    }

    /// Returns whether the group is empty. Call this only after reaping the leader.
    pub(super) fn is_empty(self) -> bool {
        // As PID 1 in a container, this process inherits orphans and must reap them.
        while let Ok(Some(_)) = waitpgid(self.0, WaitOptions::NOHANG) {}
        test_kill_process_group(self.0) == Err(Errno::SRCH)
    }
}

/// Logs a failure to send a signal, unless the target has already exited.
fn report(signalled: Result<(), Errno>) {
    if let Err(error) = signalled
        && error != Errno::SRCH
    {
        tracing::error!(%error, "cannot signal the command");
    }
}

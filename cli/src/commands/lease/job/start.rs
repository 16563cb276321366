//! `lseq lease start`: sets the parent-death signal, then executes the command.
//!
//! The setting survives `exec`. Applying it between `fork` and `exec` instead would require unsafe
//! code.

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use crate::exit::Exit;
use crate::failure::Failure;

/// Shell exit codes for a command that is not executable or not found.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

/// Execute the command of `lseq lease run` (internal)
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// PID of the supervising process
    #[arg(long)]
    parent: u32,
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Builds the process that executes `command` in a new process group.
pub(super) fn command(command: &[OsString], json: bool) -> io::Result<Command> {
    let mut start = super::lseq()?;
    if json {
        start.arg("--json");
    }
    start.args(["lease", "start", "--parent", &std::process::id().to_string(), "--"]).args(command);
    start.process_group(0);
    if io::stdin().is_terminal() {
        // A background group that reads the terminal is stopped, and would hold the lease forever.
        start.stdin(Stdio::null());
    }
    Ok(start)
}

impl Args {
    pub(in super::super) fn run(&self) -> anyhow::Result<Exit> {
        die_with_parent(self.parent)?;
        let Some((program, arguments)) = self.command.split_first() else {
            return Ok(Exit::Command(NOT_FOUND));
        };

        // `exec` returns only if it fails.
        let error = Command::new(program).args(arguments).exec();
        let program = program.to_string_lossy();
        let failure = if error.kind() == io::ErrorKind::NotFound {
            Failure::new(Exit::Command(NOT_FOUND), format!("command not found: `{program}`"))
                .hint("use an absolute path; cron and service managers set a minimal PATH")
        } else {
            Failure::new(Exit::Command(NOT_EXECUTABLE), format!("cannot execute `{program}`"))
.hint("check the execute permission and the `#!` line; use `sh -c '...'` for shell syntax")
        };
        Err(failure.source(error).into())
    }
}

/// Asks the kernel to kill this process when its parent exits.
#[cfg(target_os = "linux")]
fn die_with_parent(parent: u32) -> io::Result<()> {
    use rustix::process::{Signal, getppid, set_parent_process_death_signal};

    set_parent_process_death_signal(Some(Signal::KILL))?;
    // The parent may have exited before the signal was set.
    let is_alive = getppid().is_some_and(|id| id.as_raw_nonzero().get().unsigned_abs() == parent);
    if is_alive { Ok(()) } else { Err(io::Error::other("`lseq lease run` has exited")) }
}

/// Does nothing: other systems rely on the guard alone.
#[cfg(not(target_os = "linux"))]
fn die_with_parent(_parent: u32) -> io::Result<()> {
    Ok(())
}

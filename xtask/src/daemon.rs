//! Runs servers as daemons, each in its own directory.
//!
//! A daemon writes its PID file before it executes the server, so it can always be found, even if
//! xtask is killed.

use std::ffi::OsString;
use std::fs::OpenOptions;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail};
use rustix::process::Signal;

use crate::exec::wait_until;
use crate::process::ProcessId;

/// How long a new daemon has to write its PID file.
const SPAWN_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server has to exit before it gets SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a process may take to disappear after SIGKILL.
pub(crate) const KILL_TIMEOUT: Duration = Duration::from_secs(10);
const TAIL_LINES: usize = 40;
const TAIL_CHARS: usize = 200;

#[derive(clap::Args)]
pub(crate) struct Exec {
    #[arg(long)]
    pid_file: PathBuf,
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Detaches from the terminal's session, writes the PID file and executes the server.
pub(crate) fn exec(Exec { pid_file, command }: &Exec) -> anyhow::Result<()> {
    let (program, arguments) = command.split_first().context("no command given")?;
    rustix::process::setsid().context("cannot start a session")?;
    ProcessId::current()?.save(pid_file)?;
    let error = Command::new(program).args(arguments).exec();
    Err(error).with_context(|| format!("cannot run {}", program.to_string_lossy()))
}

/// Starts a daemon in `dir`. Its command line must contain a path inside that directory.
pub(crate) fn start(dir: &Path, server: &Command) -> anyhow::Result<u32> {
    let pid_file = pid_file(dir);
    // A stale PID file would be mistaken for the new one.
    if pid_file.exists() {
        std::fs::remove_file(&pid_file)?;
    }
    let log = OpenOptions::new().create(true).append(true).open(log_file(dir))?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["exec-daemon", "--pid-file"]).arg(&pid_file).arg("--");
    command.arg(server.get_program()).args(server.get_args());
    command.envs(server.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.current_dir(dir).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    let mut child = command.spawn().context("cannot start a server's process")?;
    wait_until(SPAWN_TIMEOUT, || pid_file.exists() || matches!(child.try_wait(), Ok(Some(_))))?;
    if !pid_file.exists() {
        bail!("the server did not start: {}", log_tail(dir));
    }
    Ok(child.id())
}

/// Returns the process last started in `dir`, which may have exited.
pub(crate) fn record(dir: &Path) -> Option<ProcessId> {
    ProcessId::load(&pid_file(dir))
}

/// Stops the daemons in the subdirectories of `parent` with `signal`, then with SIGKILL if
/// necessary. Returns their count.
pub(crate) fn stop_all(parent: &Path, signal: Signal) -> anyhow::Result<usize> {
    let dirs = std::fs::read_dir(parent).into_iter().flatten().flatten();
    let recorded = dirs.filter_map(|entry| Some((entry.path(), record(&entry.path())?)));
    let servers: Vec<(PathBuf, ProcessId)> =
        recorded.filter(|(dir, record)| record.state(dir).is_some()).collect();
    for (dir, record) in &servers {
        record.signal(dir, signal)?;
        // A paused process handles the signal only after it resumes.
        record.signal(dir, Signal::CONT)?;
    }
    let gone = || servers.iter().all(|(dir, record)| record.state(dir).is_none());
    if wait_until(STOP_TIMEOUT, &gone).is_err() {
        for (dir, record) in &servers {
            record.signal(dir, Signal::KILL)?;
        }
        wait_until(KILL_TIMEOUT, gone).context("a server is still running after SIGKILL")?;
    }
    for (dir, _) in &servers {
        std::fs::remove_file(pid_file(dir))?;
    }
    Ok(servers.len())
}

fn pid_file(dir: &Path) -> PathBuf {
    dir.join("pid")
}

/// Returns the file that receives a daemon's stdout and stderr.
pub(crate) fn log_file(dir: &Path) -> PathBuf {
    dir.join("server.log")
}

/// Returns the last lines of a daemon's log.
pub(crate) fn log_tail(dir: &Path) -> String {
    let text = std::fs::read(log_file(dir)).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    let tail = &lines[lines.len().saturating_sub(TAIL_LINES)..];
    let truncate = |line: &&str| line.chars().take(TAIL_CHARS).collect();
    let mut tail = tail.iter().map(truncate).collect::<Vec<String>>();
    tail.push(format!("--- full log: {}", log_file(dir).display()));
    tail.join("\n")
}

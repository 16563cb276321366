//! Runs child processes with timeouts.

use std::io::read_to_string;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process_group};

use crate::interrupt;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a process has to exit after SIGTERM.
const GRACE: Duration = Duration::from_secs(10);

/// A child in its own process group. The whole group is terminated on drop.
pub(crate) struct Group {
    child: Child,
    name: String,
}

impl Group {
    pub(crate) fn spawn(command: &mut Command) -> anyhow::Result<Self> {
        let name = command.get_program().to_string_lossy().into_owned();
        let child = command
            .process_group(0)
            .stdin(Stdio::null())
            .spawn()
            .with_context(|| format!("cannot run `{name}`"))?;
        Ok(Self { child, name })
    }

    pub(crate) fn child(&mut self) -> &mut Child {
        &mut self.child
    }

    /// Waits for the child to exit. Fails on timeout or interruption.
    pub(crate) fn wait(&mut self, timeout: Duration) -> anyhow::Result<ExitStatus> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            interrupt::check()?;
            if Instant::now() >= deadline {
                bail!("`{}` did not exit within {} s", self.name, timeout.as_secs());
            }
            sleep(POLL_INTERVAL);
        }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        // An error means that the group has already exited.
        if let Some(group) = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw) {
            let _ = kill_process_group(group, signal);
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(Some(_))) {
            return;
        }
        self.signal(Signal::TERM);
        let _ = wait_until(GRACE, || matches!(self.child.try_wait(), Ok(Some(_))));
        self.signal(Signal::KILL);
        let _ = self.child.wait();
    }
}

/// Polls `done` until it returns true, ignoring interruptions.
pub(crate) fn wait_until(timeout: Duration, mut done: impl FnMut() -> bool) -> anyhow::Result<()> {
    let deadline = Instant::now() + timeout;
    while !done() {
        if Instant::now() >= deadline {
            bail!("timed out after {} s", timeout.as_secs());
        }
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Runs a command with its output sent to stderr, and fails unless it succeeds.
pub(crate) fn run(command: &mut Command, timeout: Duration) -> anyhow::Result<()> {
    let line = display(command);
    let status = Group::spawn(command.stdout(std::io::stderr()))?.wait(timeout)?;
    if !status.success() {
        bail!("`{line}` failed with {status}");
    }
    Ok(())
}

/// The result of a command that has exited.
pub(crate) struct Output {
    pub(crate) status: ExitStatus,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Runs a command, which may fail. The output is read after the command exits, so it must fit in a
/// pipe buffer.
pub(crate) fn output(command: &mut Command, timeout: Duration) -> anyhow::Result<Output> {
    let mut group = Group::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()))?;
    let status = group.wait(timeout)?;
    let stdout = read_to_string(group.child().stdout.take().context("no stdout")?)?;
    let stderr = read_to_string(group.child().stderr.take().context("no stderr")?)?;
    Ok(Output { status, stdout, stderr })
}

/// Like [`output`], but fails unless the command succeeds. Returns stdout followed by stderr.
pub(crate) fn capture(command: &mut Command, timeout: Duration) -> anyhow::Result<String> {
    let Output { status, stdout, stderr } = output(command, timeout)?;
    let text = stdout + &stderr;
    if !status.success() {
        bail!("`{}` failed with {status}: {}", display(command), text.trim());
    }
    Ok(text)
}

/// Formats a command line for messages.
pub(crate) fn display(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

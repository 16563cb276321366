//! Identifies daemon processes safely despite process ID reuse.

use std::path::Path;

use anyhow::Context as _;
use rustix::process::{Pid, Signal};

use crate::paths;

/// A snapshot of a process.
struct ProcessInfo {
    /// The start time, in the operating system's format.
    started: String,
    state: char,
    /// The command line, which is empty while the process is exiting.
    command: String,
    /// Whether the process is a zombie that has released its memory and sockets.
    has_exited: bool,
}

/// A process ID and start time, as stored in a PID file.
#[derive(Clone, Debug)]
pub(crate) struct ProcessId {
    pub(crate) pid: i32,
    started: String,
}

impl ProcessId {
    /// Returns the identity of the current process.
    pub(crate) fn current() -> anyhow::Result<Self> {
        let pid = rustix::process::getpid().as_raw_nonzero().get();
        let process_info = process_info(pid).context("cannot inspect the current process")?;
        Ok(Self { pid, started: process_info.started })
    }

    pub(crate) fn save(&self, path: &Path) -> anyhow::Result<()> {
        paths::write_atomically(path, &format!("{} {}\n", self.pid, self.started))
    }

    pub(crate) fn load(path: &Path) -> Option<Self> {
        let text = std::fs::read_to_string(path).ok()?;
        let (pid, started) = text.trim_end().split_once(' ')?;
        Some(Self { pid: pid.parse().ok()?, started: started.to_owned() })
    }

    /// Returns the process state (`T` is stopped), or `None` if it has exited. A process with
    /// another start time, or without `dir` in its command line, has merely reused the ID.
    pub(crate) fn state(&self, dir: &Path) -> Option<char> {
        let process_info = process_info(self.pid)?;
        let mark = format!("{}/", dir.display());
        let is_ours = process_info.command.is_empty() || process_info.command.contains(&mark);
        (process_info.started == self.started && is_ours && !process_info.has_exited)
            .then_some(process_info.state)
    }

    /// Sends a signal if the recorded process is still running, and returns whether it was.
    pub(crate) fn signal(&self, dir: &Path, signal: Signal) -> anyhow::Result<bool> {
        if self.state(dir).is_none() {
            return Ok(false);
        }
        let pid = Pid::from_raw(self.pid).context("invalid process ID 0")?;
        match rustix::process::kill_process(pid, signal) {
            Ok(()) => Ok(true),
            Err(rustix::io::Errno::SRCH) => Ok(false),
            Err(error) => Err(error).with_context(|| format!("cannot signal process {}", self.pid)),
        }
    }
}

/// Returns the state of any process (`T` is stopped).
pub(crate) fn state(pid: i32) -> Option<char> {
    process_info(pid).map(|process_info| process_info.state)
}

#[cfg(target_os = "linux")]
fn process_info(pid: i32) -> Option<ProcessInfo> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The parenthesized name can itself contain spaces and parentheses.
    let (_, fields) = stat.rsplit_once(')')?;
    let fields: Vec<&str> = fields.split_whitespace().collect();
    // A single read, because a process that exits between two would leave a part of its command.
    let mut command = vec![0; 1 << 17];
    let mut file = std::fs::File::open(format!("/proc/{pid}/cmdline")).ok()?;
    let length = std::io::Read::read(&mut file, &mut command).ok()?;
    command.truncate(length);
    let state = fields.first()?.chars().next()?;
    let threads: u32 = fields.get(17)?.parse().ok()?;
    Some(ProcessInfo {
        started: (*fields.get(19)?).to_owned(),
        state,
        command: String::from_utf8_lossy(&command).replace('\0', " "),
        // The main thread of a killed process can exit while other threads still hold its ports.
        has_exited: matches!(state, 'Z' | 'X') && threads <= 1,
    })
}

#[cfg(not(target_os = "linux"))]
fn process_info(pid: i32) -> Option<ProcessInfo> {
    let mut ps = std::process::Command::new("ps");
    ps.args(["-ww", "-o", "state=,lstart=,command=", "-p", &pid.to_string()]).env("LC_ALL", "C");
    let line = crate::exec::capture(&mut ps, std::time::Duration::from_secs(10)).ok()?;
    // `lstart` has five words.
    let words: Vec<&str> = line.split_whitespace().collect();
    let state = words.first()?.chars().next()?;
    Some(ProcessInfo {
        started: words.get(1..6)?.join(" "),
        state,
        command: words.get(6..)?.join(" "),
        has_exited: state == 'Z',
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reused_process_id_is_not_signaled() {
        let current = ProcessId::current().unwrap();
        let command = process_info(current.pid).unwrap().command;
        let program = command.split(' ').next().unwrap();
        let dir = Path::new(program).parent().unwrap();
        assert!(current.state(dir).is_some());
        assert!(current.state(Path::new("/no/such/folder")).is_none());
        let earlier = ProcessId { started: "1".to_owned(), ..current };
        assert!(earlier.state(dir).is_none());
        assert!(!earlier.signal(dir, Signal::TERM).unwrap());
    }
}

//! The `lseq serve` processes of one phase.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::ensure;
use rustix::process::Signal;

use crate::process;
use crate::server::Server;
use crate::soak::lseq::Lseq;
use crate::soak::nemesis::Processes;

pub(super) const SERVERS: u16 = 3;
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// How the servers are started.
pub(super) struct Config<'a> {
    pub(super) lseq: &'a Lseq,
    /// The binary of the first server, if it differs.
    pub(super) other_binary: Option<PathBuf>,
    /// The directory for histories and logs.
    pub(super) dir: PathBuf,
    pub(super) key_cache: u32,
    /// The value of `--wait`.
    pub(super) wait: &'static str,
}

/// The servers, numbered from 1. They are stopped on drop.
pub(super) struct Servers<'a> {
    config: Config<'a>,
    running: Vec<Mutex<Server>>,
    starts: AtomicU16,
}

impl<'a> Servers<'a> {
    pub(super) fn start(config: Config<'a>) -> anyhow::Result<Self> {
        let mut servers = Self { config, running: Vec::new(), starts: AtomicU16::new(0) };
        for number in 1..=SERVERS {
            servers.running.push(Mutex::new(servers.spawn(number)?));
        }
        Ok(servers)
    }

    fn spawn(&self, number: u16) -> anyhow::Result<Server> {
        let Config { key_cache, wait, .. } = self.config;
        let mut lseq = self.config.lseq.clone();
        if let Some(other) = self.config.other_binary.clone().filter(|_| number == 1) {
            lseq.program = other;
        }
        let history = self.history(self.starts.fetch_add(1, Ordering::Relaxed));
        let key_cache = key_cache.to_string();
        let path = history.to_string_lossy();
        let options = ["--key-cache", &key_cache, "--wait", wait, "--history", &path];
        Server::start(&mut lseq.command(&[]), &options, &history.with_extension("log"))
    }

    fn history(&self, start: u16) -> PathBuf {
        self.config.dir.join(format!("serve-{start}.jsonl"))
    }

    fn lock(&self, number: u16) -> MutexGuard<'_, Server> {
        self.running[usize::from(number - 1)].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a server's Redis port, waiting for a restart in progress.
    pub(super) fn port(&self, number: u16) -> u16 {
        let [redis, ..] = self.lock(number).ports;
        redis
    }

    /// Stops a server with `signal` and starts its replacement.
    pub(super) fn restart(&self, number: u16, signal: Signal) -> anyhow::Result<()> {
        let mut server = self.lock(number);
        stop(&mut server, signal)?;
        *server = self.spawn(number)?;
        Ok(())
    }

    /// Stops the servers gracefully and returns the histories of all processes.
    pub(super) fn finish(&self) -> anyhow::Result<Vec<PathBuf>> {
        (1..=SERVERS).try_for_each(|number| stop(&mut self.lock(number), Signal::TERM))?;
        Ok((0..self.starts.load(Ordering::Relaxed)).map(|start| self.history(start)).collect())
    }
}

fn stop(server: &mut Server, signal: Signal) -> anyhow::Result<()> {
    ensure!(server.group.child().try_wait()?.is_none(), "a server exited unexpectedly");
    server.group.signal(signal);
    let status = server.group.wait(EXIT_TIMEOUT)?;
    ensure!(status.success() || signal == Signal::KILL, "a graceful stop ended with {status}");
    Ok(())
}

impl Processes for Servers<'_> {
    fn kill(&self, numbers: &[u16]) -> anyhow::Result<usize> {
        numbers.iter().try_for_each(|number| self.restart(*number, Signal::KILL))?;
        Ok(numbers.len())
    }

    fn pause(
        &self,
        numbers: &[u16],
        wait: &dyn Fn() -> anyhow::Result<()>,
    ) -> anyhow::Result<usize> {
        for number in numbers {
            self.lock(*number).group.signal(Signal::STOP);
        }
        let waited = wait();
        let mut paused = 0;
        for number in numbers {
            let group = &mut self.lock(*number).group;
            paused += usize::from(process::state(group.child().id().cast_signed()) == Some('T'));
            group.signal(Signal::CONT);
        }
        waited.map(|()| paused)
    }

    fn failure(&self) -> Option<String> {
        (1..=SERVERS).find_map(|number| {
            let status = self.lock(number).group.child().try_wait().ok()??;
            Some(format!("server {number} exited with {status}"))
        })
    }
}

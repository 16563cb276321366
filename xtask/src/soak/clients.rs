//! Supervises the clients' processes, restarting each when it exits.

use std::fs::File;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{JoinHandle, sleep};
use std::time::Duration;

use anyhow::Context as _;
use fastrand::Rng;
use rustix::process::{Pid, Signal, kill_process};

use super::client_kind::ClientKind;
use super::lseq::Lseq;
use super::nemesis::Processes;
use super::{leases, library, serve};
use crate::exec::wait_until;
use crate::process;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The delay before a failed client is restarted.
const RESTART_DELAY: Duration = Duration::from_millis(200);
/// How long a client has to finish its work and exit at the end of the run.
const END_TIMEOUT: Duration = Duration::from_secs(60);
/// How long SIGSTOP may take to have an effect.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Counts of client processes by exit status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExitCounts {
    pub(super) started: u64,
    /// Exit code 0.
    pub(super) done: u64,
    /// Exit code 3: the outcome of a write is unknown.
    pub(super) unknown: u64,
    /// Exit code 4: the store was unavailable and nothing changed.
    pub(super) unavailable: u64,
    /// The lease was lost and its job was terminated.
    pub(super) lost: u64,
    /// Killed by the nemesis.
    pub(super) killed: u64,
    /// Unexpected exits, each of which fails the soak.
    pub(super) failures: Vec<String>,
}

/// A numbered client, which runs one process at a time.
struct Slot {
    number: u16,
    running: Mutex<Running>,
}

#[derive(Default)]
struct Running {
    child: Option<Child>,
    /// Whether the nemesis killed the current process.
    killed: bool,
    runs: ExitCounts,
}

/// All supervised clients. They are killed on drop.
pub(super) struct Clients {
    slots: Vec<Arc<Slot>>,
    threads: Vec<JoinHandle<()>>,
    stopping: Arc<AtomicBool>,
}

/// The clients' workload.
pub(super) struct Work {
    pub(super) lseq: Lseq,
    pub(super) other_binary: Option<PathBuf>,
    /// Clients up to this number allocate IDs. The rest hold leases.
    pub(super) reserving: u16,
    pub(super) sequences: u16,
    /// The number of rows protected by leases.
    pub(super) rows: u16,
    pub(super) seed: u64,
    pub(super) dir: PathBuf,
}

/// Returns the path of a client's history.
pub(super) fn history(dir: &Path, number: u16) -> PathBuf {
    dir.join(format!("client-{number}.jsonl"))
}

impl Clients {
    pub(super) fn start(count: u16, work: Work) -> Self {
        let stopping = Arc::new(AtomicBool::new(false));
        let work = Arc::new(work);
        let slots: Vec<_> = (1..=count)
            .map(|number| Arc::new(Slot { number, running: Mutex::default() }))
            .collect();
        let threads = slots.iter().map(|slot| {
            let slot = slot.clone();
            let work = work.clone();
            let stopping = stopping.clone();
            std::thread::spawn(move || slot.keep_running(&work, &stopping))
        });
        Self { threads: threads.collect(), slots, stopping }
    }

    fn select<'a>(&'a self, numbers: &'a [u16]) -> impl Iterator<Item = &'a Arc<Slot>> {
        self.slots.iter().filter(|slot| numbers.contains(&slot.number))
    }

    /// Waits for the current processes to exit and returns the totals.
    pub(super) fn finish(mut self) -> ExitCounts {
        self.end(END_TIMEOUT);
        let mut all = ExitCounts::default();
        for slot in &self.slots {
            let runs = std::mem::take(&mut slot.lock().runs);
            all.started += runs.started;
            all.done += runs.done;
            all.unknown += runs.unknown;
            all.unavailable += runs.unavailable;
            all.lost += runs.lost;
            all.killed += runs.killed;
            all.failures.extend(runs.failures);
        }
        all
    }

    fn end(&mut self, timeout: Duration) {
        self.stopping.store(true, Ordering::Relaxed);
        // Clients that miss the timeout are killed below.
        let _ = wait_until(timeout, || self.threads.iter().all(JoinHandle::is_finished));
        for slot in &self.slots {
            let mut running = slot.lock();
            if running.child.is_some() {
                // An error means that the process has already exited.
                let _ = running.signal(Signal::KILL);
                if !running.killed && timeout > Duration::ZERO {
                    let failure = format!("client {} did not exit in {timeout:?}", slot.number);
                    running.runs.failures.push(failure);
                }
                running.killed = true;
            }
        }
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

impl Processes for Clients {
    fn kill(&self, numbers: &[u16]) -> anyhow::Result<usize> {
        let mut killed = 0;
        for slot in self.select(numbers) {
            let mut running = slot.lock();
            // Do not count a process that has already exited.
            let alive =
                running.child.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)));
            if alive {
                running.signal(Signal::KILL)?;
                running.killed = true;
                killed += 1;
            }
        }
        Ok(killed)
    }

    fn pause(
        &self,
        numbers: &[u16],
        wait: &dyn Fn() -> anyhow::Result<()>,
    ) -> anyhow::Result<usize> {
        let mut paused = Paused(Vec::new());
        for slot in self.select(numbers) {
            let running = slot.lock();
            if running.child.is_some() {
                paused.0.push(slot.clone());
                running.signal(Signal::STOP)?;
            }
        }
        let stopped = paused.stopped();
        wait().map(|()| stopped)
    }

    fn failure(&self) -> Option<String> {
        self.slots.iter().find_map(|slot| slot.lock().runs.failures.first().cloned())
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.end(Duration::ZERO);
    }
}

impl Running {
    /// Signals the child. It has not been reaped, so its process ID cannot have been reused.
    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = self.pid().context("the client is not running")?;
        kill_process(pid, signal).with_context(|| format!("cannot signal client {pid:?}"))
    }

    fn pid(&self) -> Option<Pid> {
        let child = self.child.as_ref()?;
        i32::try_from(child.id()).ok().and_then(Pid::from_raw)
    }

    fn state(&self) -> Option<char> {
        process::state(self.pid()?.as_raw_nonzero().get())
    }
}

impl Slot {
    fn lock(&self) -> MutexGuard<'_, Running> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keep_running(&self, work: &Work, stopping: &AtomicBool) {
        // Give each client a random stream that is independent of the others and the nemesis.
        let mut random = Rng::with_seed(work.seed ^ u64::from(self.number) << 32);
        let stderr_path = work.dir.join(format!("client-{}.err", self.number));
        let history = history(&work.dir, self.number);
        let kind = (self.number <= work.reserving).then(|| ClientKind::of(self.number));
        let needs_signal = matches!(kind, Some(ClientKind::Server | ClientKind::Library));

        while !stopping.load(Ordering::Relaxed) {
            let mut command = match kind {
                Some(ClientKind::Server) => serve::command(&work.lseq.on_host("server"), &history),
                Some(ClientKind::Library) => {
                    library::command(&work.lseq.on_host("library"), work.sequences, &history)
                }
                Some(ClientKind::Command) => self.alloc_command(work, &mut random),
                None => leases::command(work, self.number),
            };
            // A separate process group keeps Ctrl-C from reaching the client directly.
            command.stdin(Stdio::null()).process_group(0);

            let started = File::create(&stderr_path).and_then(|file| command.stderr(file).spawn());
            match started {
                Ok(mut child) => {
                    // Only a server's output is piped. The thread ends when that server exits.
                    if let Some(stdout) = child.stdout.take() {
                        let sequences = work.sequences;
                        std::thread::spawn(move || serve::request_ids(stdout, sequences));
                    }

                    let mut running = self.lock();
                    running.child = Some(child);
                    running.killed = false;
                    running.runs.started += 1;
                }
                Err(error) => {
                    let failure = format!("cannot start client {}: {error}", self.number);
                    self.lock().runs.failures.push(failure);
                    return;
                }
            }

            let status = self.wait(|| needs_signal && stopping.load(Ordering::Relaxed));
            let failed = status.is_none_or(|status| !status.success());
            self.count(status, &stderr_path);
            if failed {
                sleep(RESTART_DELAY);
            }
        }
    }

    /// Builds an `lseq alloc` command. Small blocks maximize the number of reservations.
    fn alloc_command(&self, work: &Work, random: &mut Rng) -> Command {
        // A fixed assignment ensures that every sequence always has a client.
        let sequence = format!("s{}", (self.number - 1) % work.sequences + 1);
        let block = random.u32(1..=20);
        let count = if random.u8(1..=8) == 1 { block } else { block * random.u32(10..=60) };
        let mut lseq = work.lseq.clone();
        if let Some(other) = work.other_binary.as_ref().filter(|_| self.number > work.reserving / 2)
        {
            lseq.program.clone_from(other);
        }
        let mut command = lseq.command(&["--timeout", "10s", "alloc", &sequence]);
        command.arg("--count").arg(count.to_string());
        if count == block {
            command.arg("--range");
        } else {
            command.arg("--block").arg(block.to_string());
        }
        command.arg("--history").arg(history(&work.dir, self.number)).stdout(Stdio::null());
        command
    }

    /// Waits for the process to exit. Sends it SIGTERM as soon as `must_exit` returns true.
    fn wait(&self, must_exit: impl Fn() -> bool) -> Option<ExitStatus> {
        // A second signal would abort a server's graceful shutdown.
        let mut is_signaled = false;
        loop {
            {
                let mut running = self.lock();
                match running.child.as_mut()?.try_wait() {
                    Ok(None) if !is_signaled && must_exit() => {
                        is_signaled = running.signal(Signal::TERM).is_ok();
                    }
                    Ok(None) => {}
                    Ok(Some(status)) => {
                        running.child = None;
                        return Some(status);
                    }
                    Err(_) => {
                        running.child = None;
                        return None;
                    }
                }
            }
            sleep(POLL_INTERVAL);
        }
    }

    fn count(&self, status: Option<ExitStatus>, errors: &Path) {
        let mut running = self.lock();
        let killed = running.killed;
        let runs = &mut running.runs;
        match status.map(|status| (status.code(), status.signal())) {
            Some((Some(0), _)) => runs.done += 1,
            Some((Some(3), _)) => runs.unknown += 1,
            Some((Some(4 | leases::FAILED), _)) => runs.unavailable += 1,
            Some((Some(leases::LOST), _)) => runs.lost += 1,
            Some((None, Some(9))) if killed => runs.killed += 1,
            _ => {
                let output = std::fs::read_to_string(errors).unwrap_or_default();
                let status = status.map_or_else(|| "no status".to_owned(), |it| it.to_string());
                let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
                runs.failures.push(format!("client {}: {status}: {output}", self.number));
            }
        }
    }
}

/// A guard that resumes paused clients on drop.
struct Paused(Vec<Arc<Slot>>);

impl Paused {
    /// Waits for SIGSTOP to take effect and returns the number of stopped clients.
    fn stopped(&self) -> usize {
        let stopped = || {
            let is_stopped =
                |slot: &&Arc<Slot>| slot.lock().state().is_some_and(|state| state == 'T');
            self.0.iter().filter(is_stopped).count()
        };
        let _ = wait_until(SIGNAL_TIMEOUT, || stopped() == self.0.len());
        stopped()
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        for slot in &self.0 {
            // SIGCONT is harmless if the client has exited or restarted.
            let _ = slot.lock().signal(Signal::CONT);
        }
    }
}

//! Redis clients that request IDs and record every call.

use std::collections::VecDeque;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use lamport_seq::__private::history::Recorder;

use super::check::Call;
use super::servers::{SERVERS, Servers};
use crate::interrupt;

/// The keys below this number receive a quarter of the mixed workload.
pub(super) const HOT_KEYS: u16 = 4;
const CALLERS: u16 = 8 * SERVERS;
/// Exceeds the servers' `--wait` and every pause.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
const ERROR_DELAY: Duration = Duration::from_millis(50);

/// The clients of one per-key sequence. Each always uses the same server.
pub(super) struct Callers<'a> {
    pub(super) servers: Servers<'a>,
    pub(super) sequence: &'static str,
    pub(super) keys: u32,
    /// The number of requests that each client keeps in flight.
    pub(super) pipeline: usize,
    pub(super) seed: u64,
    /// Provides the clock that calls and faults share.
    pub(super) recorder: Recorder,
}

impl Callers<'_> {
    /// Requests IDs for new, evicted and hot keys while `work` runs. Its argument returns whether
    /// every key has been requested.
    pub(super) fn during<T>(&self, work: impl FnOnce(&dyn Fn() -> bool) -> T) -> (Vec<Call>, T) {
        let cursor = AtomicU32::new(0);
        let is_done = AtomicBool::new(false);
        // The cursor yields each key twice in a row, so that two callers race to create it.
        let reached = || cursor.load(Ordering::Relaxed) / 2;
        let next_key = |random: &mut Rng| {
            let key = match random.u8(..4) {
                0 => random.u16(..HOT_KEYS).into(),
                1 => random.u32(..=reached()),
                _ => cursor.fetch_add(1, Ordering::Relaxed) / 2,
            };
            (!is_done.load(Ordering::Relaxed)).then_some(key % self.keys)
        };
        thread::scope(|scope| {
            let calls = scope.spawn(|| self.run(&next_key, false));
            let result = work(&|| reached() >= self.keys);
            is_done.store(true, Ordering::Relaxed);
            (calls.join().expect("a caller panicked"), result)
        })
    }

    /// Requests one ID for every key. Each caller gives up at its first error.
    pub(super) fn sweep(&self) -> Vec<Call> {
        let cursor = AtomicU32::new(0);
        let next_key = || cursor.fetch_add(1, Ordering::Relaxed);
        self.run(&|_| Some(next_key()).filter(|key| *key < self.keys), true)
    }

    fn run(
        &self,
        next_key: &(impl Fn(&mut Rng) -> Option<u32> + Sync),
        stops_on_error: bool,
    ) -> Vec<Call> {
        let caller = |number: u16| {
            let mut random = Rng::with_seed(self.seed ^ u64::from(number) << 32);
            let mut next_key = || next_key(&mut random).filter(|_| !interrupt::requested());
            let mut calls = Vec::new();
            while !self.use_connection(number, &mut next_key, &mut calls) && !stops_on_error {
                thread::sleep(ERROR_DELAY);
            }
            calls
        };
        thread::scope(|scope| {
            let callers: Vec<_> =
                (1..=CALLERS).map(|number| scope.spawn(move || caller(number))).collect();
            callers.into_iter().flat_map(|it| it.join().expect("a caller panicked")).collect()
        })
    }

    /// Keeps `pipeline` requests in flight on a new connection, and appends them to `calls`. Returns
    /// `true` when there is no next key, and `false` after an error.
    fn use_connection(
        &self,
        caller: u16,
        next_key: &mut impl FnMut() -> Option<u32>,
        calls: &mut Vec<Call>,
    ) -> bool {
        let server = caller % SERVERS + 1;
        let mut stream = connect(self.servers.port(server)).map_err(|error| error.to_string());
        let mut in_flight = VecDeque::new();
        let mut has_failed = false;

        loop {
            while in_flight.len() < self.pipeline
                && !has_failed
                && let Some(key) = next_key()
            {
                in_flight.push_back((key, self.recorder.now()));
                let request = format!("INCR {}:{key}\r\n", self.sequence);
                let is_sent = match &mut stream {
                    Ok(stream) => stream.get_mut().write_all(request.as_bytes()).is_ok(),
                    Err(_) => false,
                };
                // A server that is shutting down may still have responded to earlier requests.
                has_failed = !is_sent;
            }

            let Some((key, start)) = in_flight.pop_front() else { return !has_failed };
            let result = match stream.as_mut().map(read_line) {
                Ok(Ok(line)) => line.strip_prefix(':').and_then(|id| id.parse().ok()).ok_or(line),
                Ok(Err(error)) => {
                    // Close the connection, so that a late response is never misread.
                    stream = Err(error.to_string());
                    Err(error.to_string())
                }
                Err(error) => Err(error.clone()),
            };
            has_failed |= result.is_err();
            calls.push(Call { key, caller, server, start, end: self.recorder.now(), result });
        }
    }
}

fn read_line(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    stream.read_line(&mut line)?;
    Ok(line.strip_suffix("\r\n").ok_or(io::ErrorKind::UnexpectedEof)?.to_owned())
}

fn connect(port: u16) -> io::Result<BufReader<TcpStream>> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    stream.set_nodelay(true)?;
    Ok(BufReader::new(stream))
}

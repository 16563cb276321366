//! Redis clients that request IDs and record every call.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use lamport_seq::history::Recorder;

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
    pub(super) seed: u64,
    /// Provides the clock that calls and faults share.
    pub(super) recorder: Recorder,
}

impl Callers<'_> {
    /// Requests IDs for new, evicted and hot keys while `work` runs. Its argument returns whether
    /// every key has been requested.
    pub(super) fn during<T>(&self, work: impl FnOnce(&dyn Fn() -> bool) -> T) -> (Vec<Call>, T) {
        let (cursor, is_done) = (AtomicU32::new(0), AtomicBool::new(false));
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
            let (server, mut connection, mut calls) = (number % SERVERS + 1, None, Vec::new());
            while let Some(key) = next_key(&mut random).filter(|_| !interrupt::requested()) {
                let start = self.recorder.now();
                let result = self.request(server, &mut connection, key).map_err(|e| e.to_string());
                let has_failed = result.is_err();
                calls.push(Call { key, server, start, end: self.recorder.now(), result });
                if has_failed && stops_on_error {
                    break;
                } else if has_failed {
                    thread::sleep(ERROR_DELAY);
                }
            }
            calls
        };
        thread::scope(|scope| {
            let callers: Vec<_> =
                (1..=CALLERS).map(|number| scope.spawn(move || caller(number))).collect();
            callers.into_iter().flat_map(|it| it.join().expect("a caller panicked")).collect()
        })
    }

    /// Sends one `INCR`. An error closes the connection, so that a late response is never misread.
    fn request(
        &self,
        server: u16,
        connection: &mut Option<BufReader<TcpStream>>,
        key: u32,
    ) -> io::Result<u64> {
        let mut stream =
            connection.take().map_or_else(|| connect(self.servers.port(server)), Ok)?;
        stream.get_mut().write_all(format!("INCR {}:{key}\r\n", self.sequence).as_bytes())?;
        let mut response = String::new();
        stream.read_line(&mut response)?;
        let response = response.strip_suffix("\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
        let id = response.strip_prefix(':').and_then(|id| id.parse().ok());
        let id = id.ok_or_else(|| io::Error::other(response))?;
        *connection = Some(stream);
        Ok(id)
    }
}

fn connect(port: u16) -> io::Result<BufReader<TcpStream>> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    Ok(BufReader::new(stream))
}

//! A Redis client that puts a steady load on `lseq serve` and records the responses.

use std::collections::HashSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, thread};

use anyhow::ensure;

use crate::server::Server;

const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The time between a client's requests.
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);

/// The responses that one client received.
#[derive(Default)]
pub(crate) struct Responses {
    pub(crate) ids: Vec<i64>,
    pub(crate) errors: Vec<String>,
    pub(crate) longest: Duration,
}

/// Formats the ID count, the error count and the longest wait as table cells.
impl fmt::Display for Responses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} | {} | {} ms", self.ids.len(), self.errors.len(), self.longest.as_millis())
    }
}

/// Requests IDs of the sequence `orders` at a steady rate until `stop` is set.
pub(crate) fn run(server: &Server, stop: &AtomicBool) -> anyhow::Result<Responses> {
    let [redis, ..] = server.ports;
    let mut client = BufReader::new(TcpStream::connect((Ipv4Addr::LOCALHOST, redis))?);
    client.get_ref().set_read_timeout(Some(READ_TIMEOUT))?;
    let mut responses = Responses::default();
    while !stop.load(Ordering::Relaxed) {
        let began = Instant::now();
        let mut response = String::new();
        client.get_mut().write_all(b"INCR orders\r\n")?;
        client.read_line(&mut response)?;
        let waited = began.elapsed();
        match response.trim_end().strip_prefix(':').map(str::parse) {
            Some(Ok(id)) => responses.ids.push(id),
            _ => responses.errors.push(response),
        }
        responses.longest = responses.longest.max(waited);
        thread::sleep(REQUEST_INTERVAL.saturating_sub(waited));
    }
    Ok(responses)
}

/// Fails if `ids` contains a duplicate.
pub(crate) fn ensure_distinct(ids: Vec<i64>) -> anyhow::Result<()> {
    let mut seen = HashSet::new();
    for id in ids {
        ensure!(seen.insert(id), "duplicate ID {id}");
    }
    Ok(())
}

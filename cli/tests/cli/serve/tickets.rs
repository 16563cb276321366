//! Clients of the per-key sequence `tickets` that remember the last number of each key.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::thread;

use super::{Client, Served};
use crate::env::TestEnv;

const CONNECTIONS: usize = 8;

pub(super) struct Tickets {
    last: Mutex<BTreeMap<String, i64>>,
}

impl Tickets {
    pub(super) fn create(env: &TestEnv) -> Self {
        env.ok(&["create", "tickets", "--per-key"]);
        Self { last: Mutex::default() }
    }

    /// Returns the last number that `key` has issued, or 0.
    pub(super) fn last(&self, key: &str) -> i64 {
        self.last.lock().unwrap().get(key).copied().unwrap_or(0)
    }

    /// Requests a number and asserts that it is new. Returns how many numbers were skipped, or the
    /// error.
    pub(super) fn next(&self, client: &mut Client, key: &str) -> Result<i64, String> {
        let reply = client.try_request(&format!("INCR tickets:{key}"));
        let reply = reply.map_err(|error| error.to_string())?;
        let number: i64 = reply.strip_prefix(':').ok_or(&reply)?.parse().unwrap();
        let last = self.last.lock().unwrap().insert(key.to_owned(), number).unwrap_or(0);
        assert!(number > last, "key {key} issued {number} after {last}");
        Ok(number - last - 1)
    }

    /// Asserts that every key continues without a gap.
    pub(super) fn assert_continue(&self, server: &Served, keys: &[String]) {
        thread::scope(|scope| {
            for (mut client, keys) in connect(server, keys) {
                scope.spawn(move || {
                    for key in keys {
                        assert_eq!(self.next(&mut client, key), Ok(0), "key {key}");
                    }
                });
            }
        });
    }

    /// Keeps `keys` busy while `work` runs, and kills the server when `work` returns.
    pub(super) fn load_and_kill(&self, server: Served, keys: &[String], work: impl FnOnce()) {
        thread::scope(|scope| {
            // Owned by this closure, so that a panic also ends the clients.
            let server = server;
            for (mut client, keys) in connect(&server, keys) {
                scope.spawn(
                    move || {
                        while keys.iter().all(|key| self.next(&mut client, key).is_ok()) {}
                    },
                );
            }
            work();
        });
    }
}

/// Divides `keys` among several connections.
fn connect<'k>(server: &Served, keys: &'k [String]) -> Vec<(Client, &'k [String])> {
    keys.chunks(keys.len().div_ceil(CONNECTIONS)).map(|keys| (server.client(), keys)).collect()
}

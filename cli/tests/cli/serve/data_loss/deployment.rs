//! Two servers, a batch job and a Rust service that share an independent store, and the IDs that they have issued.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{Scope, panicking, sleep};
use std::time::Duration;

use lamport_seq::{Client, PerKeySequence, Sequence};

use crate::env::{TestEnv, wait_until};
use crate::live::{Live, contact_points, plain};
use crate::migrate::watermark_store::Durable;
use crate::seeds::report;
use crate::serve::Served;

/// What every client asks for in turn, and how many IDs it takes at a time.
const BUSY: [(&str, i64); 3] = [("orders", 1000), ("invoices", 1), ("tickets:busy", 1)];
/// The two servers and the batch job, which are followed by the service.
const HOSTS: usize = 3;
const CLIENTS: usize = HOSTS + 1;

pub(super) struct Deployment {
    servers: [Served; 2],
    hosts: [TestEnv; HOSTS],
    /// What the service has opened once: the busy sequences and keys.
    service: ([Sequence; 2], PerKeySequence),
    pub(super) live: Live,
    pub(super) sql: Durable,
    /// The last ID of each range of a busy sequence or key, and the client that received it.
    issued: Mutex<BTreeMap<&'static str, Vec<(i64, usize)>>>,
    /// The last error of each client for each name.
    errors: Mutex<BTreeMap<(usize, &'static str), String>>,
    /// The last ID of each sequence and key that the running clients never use.
    idle: Mutex<BTreeMap<String, i64>>,
}

impl Deployment {
    pub(super) fn new(sql: Durable) -> Self {
        let live = Live::new();
        let hosts = [(); HOSTS].map(|()| new_host(&live, &sql));
        hosts[0].ok(&["init", "--rf", "3", "--timeout", "2m"]);
        plain(&[format!("ALTER TABLE \"{}\".counters ADD witness bigint", live.keyspace())])
            .unwrap();
        hosts[0].ok(&["create", "orders"]);
        hosts[0].ok(&["create", "idle"]);
        hosts[0].ok(&["create", "invoices", "--strict"]);
        hosts[0].ok(&["create", "tickets", "--per-key"]);
        let serve =
            |host: &TestEnv| Served::start_exactly(host.command(&[]), ["serve"].into_iter());
        let servers = [&hosts[0], &hosts[1]].map(serve);
        let issued = Mutex::new(BUSY.map(|(name, _)| (name, Vec::new())).into());
        let idle = Mutex::new(["idle", "tickets:idle"].map(|name| (name.to_owned(), 0)).into());
        let service = start_service(&live, &sql);
        Self { servers, hosts, service, live, sql, issued, errors: Mutex::default(), idle }
    }

    /// Returns a host that has no watermarks of its own.
    pub(super) fn new_host(&self) -> TestEnv {
        new_host(&self.live, &self.sql)
    }

    pub(super) fn start_load<'s>(&'s self, scope: &'s Scope<'s, '_>, is_done: &'s AtomicBool) {
        for client in 0..CLIENTS {
            scope.spawn(move || {
                for (name, count) in BUSY.into_iter().cycle().take_while(|_| !is_done.load(Relaxed))
                {
                    match self.request(client, name, count) {
                        Ok(last) => {
                            self.issued
                                .lock()
                                .unwrap()
                                .entry(name)
                                .or_default()
                                .push((last, client));
                        }
                        Err(error) => {
                            drop(self.errors.lock().unwrap().insert((client, name), error));
                        }
                    }
                    sleep(Duration::from_millis(400));
                }
            });
        }
    }

    /// Returns the last of `count` consecutive IDs.
    fn request(&self, client: usize, name: &str, count: i64) -> Result<i64, String> {
        if client == HOSTS {
            let (sequences, tickets) = &self.service;
            let last = match sequences.iter().find(|it| it.name().as_str() == name) {
                Some(it) => it.blocking_next_range(count.unsigned_abs()).map(|ids| ids.last()),
                None => tickets.blocking_next_id("busy"),
            };
            return last.map_err(|error| {
                assert!(error.is_retryable() || error.is_unknown(), "{error:?}");
                error.to_string()
            });
        }
        let Some(server) = self.servers.get(client) else {
            return alloc(&self.hosts[client], name, count);
        };
        let reply = server.client().try_request(&format!("INCRBY {name} {count}"));
        let reply = reply.map_err(|error| error.to_string())?;
        Ok(reply.strip_prefix(':').ok_or(&reply)?.parse().unwrap())
    }

    /// Waits until every client has received new IDs under every busy name, and asserts that no ID
    /// has been issued twice.
    pub(super) fn wait_for_ids(&self) {
        let before = self.issued.lock().unwrap().clone();
        for (name, count) in BUSY {
            for client in 0..CLIENTS {
                wait_until(&format!("client {client} receives IDs of {name}"), || {
                    let new = &self.issued.lock().unwrap()[name][before[name].len()..];
                    // The first request may have begun earlier.
                    new.iter().filter(|(_, receiver)| *receiver == client).count() > 1
                });
            }
            let mut ranges = self.issued.lock().unwrap()[name].clone();
            ranges.sort_unstable();
            let overlap = ranges.windows(2).find(|pair| pair[1].0 - pair[0].0 < count);
            assert_eq!(overlap, None, "{name} has reissued IDs");
        }
    }

    pub(super) fn idle(&self) -> BTreeMap<String, i64> {
        self.idle.lock().unwrap().clone()
    }

    /// Takes IDs of the idle sequence and keys on a host that is then lost, and asserts that they
    /// are new.
    pub(super) fn use_idle(&self) {
        let host = self.new_host();
        for (name, before) in self.idle() {
            let last = alloc(&host, &name, 10).unwrap();
            assert!(last >= before + 10, "{name} has reissued IDs up to {before}");
            self.idle.lock().unwrap().insert(name, last);
        }
        self.set_witness(self.idle()["idle"]);
    }

    /// Moves every sequence and key past the last backup, and adds a key that the backup lacks.
    pub(super) fn advance(&self) {
        let key = format!("tickets:idle-{}", self.idle().len());
        self.idle.lock().unwrap().insert(key, 0);
        self.use_idle();
        self.wait_for_ids();
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        if panicking() {
            report(&format!("the last errors in {}: {:#?}", self.live.keyspace(), self.errors));
            self.servers.iter().for_each(|server| report(&server.log.lock().unwrap()));
        }
    }
}

/// Returns the URL of the independent store, and its password.
fn login(sql: &Durable) -> (String, String) {
    let [_, password, ..] = sql.database.parts();
    (sql.database.url().replace(&format!(":{password}@"), "@"), password)
}

fn new_host(live: &Live, sql: &Durable) -> TestEnv {
    let (url, password) = login(sql);
    live.new_env().with("LSEQ_WATERMARK_STORE", &url).with("LSEQ_WATERMARK_PASSWORD", &password)
}

fn start_service(live: &Live, sql: &Durable) -> ([Sequence; 2], PerKeySequence) {
    let (url, password) = login(sql);
    let client = Client::connect(format!("cassandra://{}/{}", contact_points(), live.keyspace()));
    let client = client.watermark_store(url).watermark_password(password);
    let client = client.watermark_dir(live.env.path("service")).connect_blocking().unwrap();
    let sequences = ["orders", "invoices"].map(|it| client.sequence(it).open_blocking().unwrap());
    (sequences, client.per_key("tickets").open_blocking().unwrap())
}

/// Runs `lseq alloc --range`, and returns the last ID.
fn alloc(host: &TestEnv, name: &str, count: i64) -> Result<i64, String> {
    let output = host.output(&["alloc", name, "--range", "--count", &count.to_string()]);
    let range = String::from_utf8(output.stdout).unwrap();
    let last = range.split_whitespace().nth(1).map(|last| last.parse().unwrap());
    last.ok_or_else(|| String::from_utf8(output.stderr).unwrap())
}

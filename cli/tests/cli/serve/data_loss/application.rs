//! Two servers, a batch job and a Rust service that share a watermark store.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{Scope, sleep};
use std::time::Duration;

use lamport_seq::{Client, PerKeySequence, Sequence};

use crate::env::TestEnv;
use crate::live::{Live, contact_points, plain};
use crate::migrate::watermark_store::Durable;
use crate::serve::load::{Deployment, Load};

/// What every client asks for in turn, and how many IDs it takes at a time.
const BUSY: [(&str, i64); 3] = [("orders", 1000), ("invoices", 1), ("tickets:busy", 1)];
/// The clients that follow those of the two servers.
const BATCH_JOB: usize = 2;
const SERVICE: usize = 3;

pub(super) struct Application {
    pub(super) deployment: Deployment,
    batch_host: TestEnv,
    /// What the service has opened once: the busy sequences and keys.
    service: ([Sequence; 2], PerKeySequence),
    pub(super) live: Live,
    pub(super) sql: Durable,
    /// The last ID of each sequence and key that the running clients never use.
    idle: Mutex<BTreeMap<String, i64>>,
}

impl Application {
    pub(super) fn new(sql: Durable) -> Self {
        let live = Live::new();
        let hosts = [(); 2].map(|()| new_host(&live, &sql));
        hosts[0].ok(&["init", "--rf", "3", "--timeout", "2m"]);
        plain(&[format!("ALTER TABLE \"{}\".counters ADD witness bigint", live.keyspace())])
            .unwrap();
        hosts[0].ok(&["create", "orders"]);
        hosts[0].ok(&["create", "idle"]);
        hosts[0].ok(&["create", "invoices", "--strict"]);
        hosts[0].ok(&["create", "tickets", "--per-key"]);
        let names = BUSY.map(|(name, _)| name.to_owned()).into();
        // A client's first successful request may have begun before the fault.
        let load = Load { clients: SERVICE + 1, names, successes: 2 };
        let deployment = Deployment::start(hosts, ["serve"; 2], load);
        let batch_host = new_host(&live, &sql);
        let idle = Mutex::new(["idle", "tickets:idle"].map(|name| (name.to_owned(), 0)).into());
        let service = start_service(&live, &sql);
        Self { deployment, batch_host, service, live, sql, idle }
    }

    /// Returns a host that has no watermarks of its own.
    pub(super) fn new_host(&self) -> TestEnv {
        new_host(&self.live, &self.sql)
    }

    pub(super) fn start_load<'s>(&'s self, scope: &'s Scope<'s, '_>) {
        let is_done = &self.deployment.is_done;
        for client in 0..=SERVICE {
            scope.spawn(move || {
                for (name, count) in BUSY.into_iter().cycle().take_while(|_| !is_done.load(Relaxed))
                {
                    self.deployment.record(client, name, count, self.request(client, name, count));
                    sleep(Duration::from_millis(400));
                }
            });
        }
    }

    /// Returns the last of `count` consecutive IDs.
    fn request(&self, client: usize, name: &str, count: i64) -> Result<i64, String> {
        if client == SERVICE {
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
        if client == BATCH_JOB {
            return alloc(&self.batch_host, name, count);
        }
        self.deployment.request(client, name, count)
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
        self.deployment.wait_for_ids();
    }
}

/// Returns the URL of the watermark store, and its password.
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

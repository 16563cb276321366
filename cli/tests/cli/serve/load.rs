//! Two servers under load on a real cluster, and the IDs that their clients have received.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError, RwLock};

use rustix::process::Signal;

use super::{Client, Served};
use crate::env::{TestEnv, wait_until};

/// What the clients of a deployment do. Clients 0 and 1 use the servers with those numbers.
pub(super) struct Load {
    pub(super) clients: usize,
    /// The sequences and keys that every client uses.
    pub(super) names: Vec<String>,
    /// How many successful requests show that a client is being served.
    pub(super) successes: usize,
}

/// What one client has received of one sequence or key.
#[derive(Default)]
struct Received {
    ranges: Vec<RangeInclusive<i64>>,
    last_error: Option<String>,
}

pub(super) struct Deployment {
    servers: [RwLock<Served>; 2],
    hosts: [TestEnv; 2],
    arguments: [&'static str; 2],
    pub(super) load: Load,
    /// Ends the load.
    pub(super) is_done: AtomicBool,
    received: BTreeMap<String, Vec<Mutex<Received>>>,
}

fn serve(host: &TestEnv, arguments: &str) -> Served {
    Served::start_exactly(host.command(&[]), arguments.split(' '))
}

impl Deployment {
    /// Starts a server on each host.
    pub(super) fn start(hosts: [TestEnv; 2], arguments: [&'static str; 2], load: Load) -> Self {
        let servers = [0, 1].map(|index| RwLock::new(serve(&hosts[index], arguments[index])));
        let clients = || (0..load.clients).map(|_| Mutex::default()).collect();
        let received = load.names.iter().map(|name| (name.clone(), clients())).collect();
        Self { servers, hosts, arguments, load, is_done: AtomicBool::new(false), received }
    }

    pub(super) fn client(&self, server: usize) -> Client {
        self.servers[server].read().unwrap().client()
    }

    /// Requests `count` consecutive IDs from a server, and returns the last.
    pub(super) fn request(&self, server: usize, name: &str, count: i64) -> Result<i64, String> {
        let reply = self.client(server).try_request(&format!("INCRBY {name} {count}"));
        let reply = reply.map_err(|error| error.to_string())?;
        Ok(reply.strip_prefix(':').ok_or(&reply)?.parse().unwrap())
    }

    /// Records the result of a request for `count` consecutive IDs.
    pub(super) fn record(&self, client: usize, name: &str, count: i64, last: Result<i64, String>) {
        let mut received = self.received[name][client].lock().unwrap();
        match last {
            Ok(last) => received.ranges.push(last - count + 1..=last),
            Err(error) => received.last_error = Some(error),
        }
    }

    /// Returns the latest ID that a client has received, or 0.
    pub(super) fn last(&self, client: usize, name: &str) -> i64 {
        self.received[name][client].lock().unwrap().ranges.last().map_or(0, |range| *range.end())
    }

    /// Waits until every client is being served under every name, and asserts that no ID repeats.
    pub(super) fn wait_for_ids(&self) {
        let count =
            |name: &str, client: usize| self.received[name][client].lock().unwrap().ranges.len();
        let Load { clients, names, successes } = &self.load;
        let before = names
            .iter()
            .flat_map(|name| (0..*clients).map(move |client| (name, client, count(name, client))));
        for (name, client, before) in before.collect::<Vec<_>>() {
            let what = format!("client {client} receives IDs of {name}");
            wait_until(&what, || count(name, client) >= before + successes);
        }
        self.assert_unique();
    }

    pub(super) fn assert_unique(&self) {
        for (name, clients) in &self.received {
            let mut ranges: Vec<_> =
                clients.iter().flat_map(|it| it.lock().unwrap().ranges.clone()).collect();
            ranges.sort_by_key(|range| *range.start());
            let overlap = ranges.windows(2).find(|pair| pair[0].end() >= pair[1].start());
            assert_eq!(overlap, None, "{name} has reissued IDs");
        }
    }

    /// Kills a server, and starts it again after `work`.
    pub(super) fn without_server(&self, index: usize, work: impl FnOnce()) {
        let mut server = self.servers[index].write().unwrap();
        server.signal(Signal::KILL);
        work();
        *server = serve(&self.hosts[index], self.arguments[index]);
    }

    pub(super) fn signal_servers(&self, number: Signal) {
        self.servers.iter().for_each(|server| server.read().unwrap().signal(number));
    }

    pub(super) fn log(&self) -> String {
        let servers =
            self.servers.iter().map(|it| it.read().unwrap_or_else(PoisonError::into_inner));
        servers.map(|server| server.log.lock().unwrap().clone()).collect()
    }
}

impl Drop for Deployment {
    #[expect(clippy::print_stderr, reason = "explains a failure")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            for (name, clients) in &self.received {
                let errors = clients.iter().map(|it| it.lock().unwrap().last_error.clone());
                eprintln!("the last errors of {name}: {:#?}", errors.collect::<Vec<_>>());
            }
            eprintln!("{}", self.log());
        }
    }
}

#[test]
#[should_panic(expected = "orders has reissued IDs")]
fn servers_with_separate_stores_fail_the_check() {
    let hosts = [(); 2].map(|()| TestEnv::with_sequence(&["orders"]));
    let load = Load { clients: 2, names: vec!["orders".to_owned()], successes: 0 };
    let deployment = Deployment::start(hosts, ["serve"; 2], load);
    for server in 0..2 {
        deployment.record(server, "orders", 1, deployment.request(server, "orders", 1));
    }
    deployment.wait_for_ids();
}

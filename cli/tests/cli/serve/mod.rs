//! End-to-end tests of `lseq serve`.

mod creation;
#[cfg(feature = "migrate")]
mod data_loss;
mod deployment;
mod docs;
mod follow;
pub(crate) mod health;
mod hints;
mod identity;
mod keys;
mod large_cluster;
mod lifecycle;
mod limits;
mod load;
mod logs;
mod metrics;
mod node_changes;
mod nodes;
mod options;
mod power_loss;
mod published_port;
mod recorded;
mod reload;
mod repair;
mod rollback;
mod rotation;
mod tickets;
mod volume;

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use crate::env::{TestEnv, signal, wait_until};

/// The default Redis, PostgreSQL and HTTP ports.
const PORTS: [&str; 3] = ["7379", "7432", "7080"];

/// A server process on ephemeral ports, killed on drop.
pub(crate) struct Served {
    child: Child,
    redis: SocketAddr,
    pub(crate) postgres: SocketAddr,
    http: SocketAddr,
    _stdout: BufReader<ChildStdout>,
    log: Arc<Mutex<String>>,
    log_reader: Option<JoinHandle<()>>,
}

impl Served {
    /// Starts a server on the store of `env`, creating the sequence `orders`.
    pub(crate) fn start(env: &TestEnv, options: &[&str]) -> Self {
        Self::attach(Self::spawn(env.command(&[]), options))
    }

    /// Starts a server with `lseq`, without waiting for it to listen.
    fn spawn(mut lseq: Command, options: &[&str]) -> Child {
        lseq.args(on_free_ports(["serve", "--json", "--create", "orders"].into_iter()));
        lseq.args(options).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Starts a server with `lseq` and exactly these arguments, apart from its addresses.
    pub(crate) fn start_exactly<'a>(
        mut lseq: Command,
        arguments: impl Iterator<Item = &'a str>,
    ) -> Self {
        lseq.args(on_free_ports(arguments)).arg("--json");
        Self::attach(lseq.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    /// Waits until a spawned server listens.
    pub(crate) fn attach(mut child: Child) -> Self {
        let stderr = BufReader::new(child.stderr.take().unwrap());
        let log = Arc::<Mutex<String>>::default();
        let sink = log.clone();
        let log_reader = std::thread::spawn(move || {
            for line in stderr.lines() {
                sink.lock().unwrap().push_str(&(line.unwrap() + "\n"));
            }
        });
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let [redis, postgres, http] = ["redis", "postgres", "http"].map(|protocol| {
            let mut line = String::new();
            stdout.read_line(&mut line).unwrap();
            let announced: Value = serde_json::from_str(&line).unwrap();
            assert_eq!(announced["protocol"], protocol);
            announced["address"].as_str().unwrap().parse().unwrap()
        });
        Self { child, redis, postgres, http, _stdout: stdout, log, log_reader: Some(log_reader) }
    }

    /// Opens an unauthenticated Redis connection.
    pub(crate) fn client(&self) -> Client {
        Client::connect(self.redis)
    }

    /// Replaces the default ports in `text` with this server's ports.
    fn substitute_ports(&self, text: &str) -> String {
        let own = [self.redis, self.postgres, self.http].map(|address| address.port().to_string());
        PORTS
            .iter()
            .zip(own)
            .fold(text.to_owned(), |text, (default, own)| text.replace(default, &own))
    }

    /// Sends a GET request and returns the status line.
    fn get(&self, path: &str) -> String {
        let mut client = Client::connect(self.http);
        client.request(&format!("GET {path} HTTP/1.0\r\n"))
    }

    /// Sends a POST request, and returns the status and body.
    pub(crate) fn post(&self, path: &str) -> (u16, String) {
        Client::connect(self.http).http(&format!("POST {path}"), "")
    }

    /// Sends a PUT request, and returns the status and body.
    pub(crate) fn put(&self, path: &str) -> (u16, String) {
        Client::connect(self.http).http(&format!("PUT {path}"), "")
    }

    /// Scrapes `/metrics` and returns the value of `lamport_seq_server_{name}`.
    fn metric(&self, password: &str, name: &str) -> Option<u64> {
        let (_, body) = Client::connect(self.http).http("GET /metrics", password);
        let prefix = format!("lamport_seq_server_{name} ");
        body.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())
    }

    pub(crate) fn process(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, number: Signal) {
        signal(self.child.id().try_into().unwrap(), number);
    }

    /// Waits for the process to exit, and returns its exit code and log.
    pub(crate) fn wait(mut self) -> (Option<i32>, String) {
        wait_until("the server has exited", || self.child.try_wait().unwrap().is_some());
        let code = self.child.wait().unwrap().code();
        self.log_reader.take().unwrap().join().unwrap();
        (code, self.log.lock().unwrap().clone())
    }

    /// Waits until `message` has been logged at least `count` times.
    fn wait_for_log(&self, message: &str, count: usize) {
        wait_until(message, || self.log.lock().unwrap().matches(message).count() >= count);
    }
}

/// Replaces the listening addresses in `arguments` with ephemeral loopback ports.
fn on_free_ports<'a>(arguments: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut free = Vec::new();
    let mut arguments = arguments.peekable();
    while let Some(argument) = arguments.next() {
        let name = argument.split('=').next().unwrap();
        if !["--redis", "--postgres", "--http"].contains(&name) {
            free.push(argument);
        } else if name == argument {
            arguments.next();
        }
    }
    free.extend(["--redis=127.0.0.1:0", "--postgres=127.0.0.1:0", "--http=127.0.0.1:0"]);
    free
}

/// Asserts that a server with these arguments starts and shuts down cleanly.
fn start_and_stop<'a>(env: &TestEnv, arguments: impl Iterator<Item = &'a str>) {
    let mut arguments = on_free_ports(arguments);
    arguments.push("--linger=1ms");
    let mut child = env.spawn(&arguments);
    let mut first = [0; 5];
    if child.stdout.as_mut().unwrap().read_exact(&mut first).is_ok() {
        signal(child.id().try_into().unwrap(), Signal::TERM);
    }
    let output = child.wait_with_output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!((output.status.code(), &first), (Some(0), b"redis"), "{arguments:?}: {errors}");
}

impl Drop for Served {
    fn drop(&mut self) {
        // The process may already have exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// A minimal line-based Redis and HTTP client.
pub(crate) struct Client(BufReader<TcpStream>);

impl Client {
    fn connect(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        Self(BufReader::new(stream))
    }

    /// Sends a keep-alive HTTP request, and returns the status and body.
    fn http(&mut self, request: &str, password: &str) -> (u16, String) {
        let status =
            self.request(&format!("{request} HTTP/1.1\r\nAuthorization: Bearer {password}\r\n"));
        let mut body = Vec::new();
        for header in std::iter::repeat_with(|| self.line()).take_while(|line| !line.is_empty()) {
            if let Some(length) = header.strip_prefix("content-length: ") {
                body.resize(length.parse().unwrap(), 0);
            }
        }
        self.0.read_exact(&mut body).unwrap();
        (status.split(' ').nth(1).unwrap().parse().unwrap(), String::from_utf8(body).unwrap())
    }

    pub(crate) fn request(&mut self, command: &str) -> String {
        self.try_request(command).unwrap()
    }

    fn try_request(&mut self, command: &str) -> io::Result<String> {
        self.0.get_mut().write_all(format!("{command}\r\n").as_bytes())?;
        self.try_line()
    }

    /// Reads one line, which is empty if the connection is closed.
    fn line(&mut self) -> String {
        self.try_line().unwrap()
    }

    fn try_line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        self.0.read_line(&mut line)?;
        Ok(line.trim_end().to_owned())
    }

    pub(crate) fn id(&mut self) -> i64 {
        let reply = self.request("INCR orders");
        reply.strip_prefix(':').and_then(|id| id.parse().ok()).unwrap_or_else(|| panic!("{reply}"))
    }
}

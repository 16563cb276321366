//! End-to-end tests of `lseq serve`.

mod deployment;
mod docs;
mod hints;
mod lifecycle;
mod options;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, ChildStdout};
use std::thread::JoinHandle;

use rustix::process::Signal;
use serde_json::Value;

use crate::env::{TestEnv, signal, wait_until};

/// The default Redis, PostgreSQL and HTTP ports.
const PORTS: [&str; 3] = ["7379", "7432", "7080"];

/// A server process on ephemeral ports, killed on drop.
pub(crate) struct Served {
    child: Child,
    redis: SocketAddr,
    postgres: SocketAddr,
    http: SocketAddr,
    _stdout: BufReader<ChildStdout>,
    errors: Option<JoinHandle<String>>,
}

impl Served {
    /// Starts a server on the store of `env`, creating the sequence `orders`.
    pub(crate) fn start(env: &TestEnv, options: &[&str]) -> Self {
        let ports =
            ["--redis", "127.0.0.1:0", "--postgres", "127.0.0.1:0", "--http", "127.0.0.1:0"];
        let arguments = [&["serve", "--json", "--create", "orders"][..], &ports, options].concat();
        let mut child = env.spawn(&arguments);
        let mut stderr = child.stderr.take().unwrap();
        let errors = std::thread::spawn(move || {
            let mut text = String::new();
            stderr.read_to_string(&mut text).unwrap();
            text
        });
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let [redis, postgres, http] = ["redis", "postgres", "http"].map(|protocol| {
            let mut line = String::new();
            stdout.read_line(&mut line).unwrap();
            let announced: Value = serde_json::from_str(&line).unwrap();
            assert_eq!(announced["protocol"], protocol);
            announced["address"].as_str().unwrap().parse().unwrap()
        });
        Self { child, redis, postgres, http, _stdout: stdout, errors: Some(errors) }
    }

    /// Opens an unauthenticated Redis connection.
    pub(crate) fn client(&self) -> Client {
        Client(BufReader::new(TcpStream::connect(self.redis).unwrap()))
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
        let mut client = Client(BufReader::new(TcpStream::connect(self.http).unwrap()));
        client.request(&format!("GET {path} HTTP/1.0\r\n"))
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
        (code, self.errors.take().unwrap().join().unwrap())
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

/// A minimal line-based Redis client.
pub(crate) struct Client(BufReader<TcpStream>);

impl Client {
    fn request(&mut self, command: &str) -> String {
        self.0.get_mut().write_all(format!("{command}\r\n").as_bytes()).unwrap();
        self.line()
    }

    /// Reads one line, which is empty if the connection is closed.
    fn line(&mut self) -> String {
        let mut line = String::new();
        self.0.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    pub(crate) fn id(&mut self) -> i64 {
        let reply = self.request("INCR orders");
        reply.strip_prefix(':').and_then(|id| id.parse().ok()).unwrap_or_else(|| panic!("{reply}"))
    }
}

//! The three kinds of client, each with default options and no watermark directory.

use std::collections::HashMap;

use lamport_seq::{Client, Sequence};
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::env::{TestEnv, ids};
use crate::live::{Live, contact_points};
use crate::serve::{self, Served};

pub(super) struct Failure {
    pub(super) is_retryable: bool,
    pub(super) message: String,
}

pub(super) enum Caller {
    /// One `lseq serve`.
    Server(Served),
    /// The sequences of one [`Client`].
    Library(HashMap<String, Sequence>, Runtime),
    /// A new `lseq alloc` for each call.
    Command(TestEnv),
}

impl Caller {
    pub(super) fn library(live: &Live, names: impl Iterator<Item = String>) -> Self {
        let runtime = Runtime::new().unwrap();
        let url = format!("cassandra://{}/{}", contact_points(), live.keyspace());
        let client = Client::connect(url).watermark_dir("off").connect_blocking().unwrap();
        let open = |name: &str| client.sequence(name).open_blocking().unwrap();
        Self::Library(names.map(|name| (name.clone(), open(&name))).collect(), runtime)
    }

    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::Server(_) => "lseq serve",
            Self::Library(..) => "Client",
            Self::Command(_) => "lseq alloc",
        }
    }

    /// Returns how many IDs of a sequence the client has in memory.
    pub(super) fn buffered(&self, name: &str) -> u64 {
        match self {
            Self::Server(server) => {
                let (_, metrics) = serve::Client::connect(server.http).http("GET /metrics", "");
                let prefix = format!("lamport_seq_buffered_ids{{sequence=\"{name}\"}} ");
                let sample = metrics.lines().find_map(|line| line.strip_prefix(&prefix));
                sample.map_or(0, |count| count.parse().unwrap())
            }
            Self::Library(sequences, _) => sequences[name].buffered(),
            Self::Command(_) => 0,
        }
    }

    pub(super) fn take(&self, name: &str, count: u64) -> Result<Vec<i64>, Failure> {
        match self {
            Self::Server(server) => {
                let (status, body) =
                    server.post(&format!("/v1/sequences/{name}/ids?count={count}"));
                if status != 200 {
                    return Err(Failure { is_retryable: status == 503, message: body });
                }
                let body: Value = serde_json::from_str(&body).unwrap();
                let ids = body["ids"].as_array().unwrap();
                Ok(ids.iter().map(|id| id.as_str().unwrap().parse().unwrap()).collect())
            }
            Self::Library(sequences, runtime) => {
                let ranges = runtime.block_on(sequences[name].next_ids(count));
                ranges.map(|ranges| ranges.into_iter().flatten().collect()).map_err(|error| {
                    Failure {
                        is_retryable: error.is_retryable() || error.is_unknown(),
                        message: error.to_string(),
                    }
                })
            }
            Self::Command(host) => {
                let output = host.output(&["alloc", name, "--count", &count.to_string()]);
                if output.status.success() {
                    return Ok(ids(&output.stdout));
                }
                Err(Failure {
                    is_retryable: matches!(output.status.code(), Some(3 | 4)),
                    message: String::from_utf8(output.stderr).unwrap(),
                })
            }
        }
    }
}

impl Drop for Caller {
    #[expect(clippy::print_stdout, reason = "explains a failure")]
    fn drop(&mut self) {
        if let Self::Server(server) = self {
            println!("the log of the server:\n{}", server.log.lock().unwrap());
        }
    }
}

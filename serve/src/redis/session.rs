//! Per-connection state, and the commands that complete without waiting.

use std::sync::Arc;

use lamport_seq::Sequence;

use super::async_command::{AsyncCommand, Response};
use super::command::Command;
use super::error::RedisError;
use super::reply::{self, Version};
use super::request::Arguments;
use super::transaction::Transaction;
use crate::net::{Context, FLUSH_THRESHOLD};
use crate::pipeline::Pipeline;
use crate::shared::Shared;

/// The advertised Redis version.
const VERSION: &str = "7.2.0";

/// The protocol state of one connection.
pub(super) struct Session {
    pub(super) shared: Shared,
    context: Arc<Context>,
    /// Requests that have not been added to the metrics yet.
    pub(super) requests: u64,
    id: u64,
    pub(super) version: Version,
    /// The most recently used sequence, cached to avoid a lookup per request.
    sequence: Option<Sequence>,
    transaction: Option<Transaction>,
    pub(super) pipeline: Pipeline<Response>,
}

/// The reason that request processing returned to the I/O loop.
pub(super) enum Pause {
    /// The next request is incomplete.
    Input,
    /// The output buffer must be flushed.
    Output,
    /// This request may wait for the store. It is copied to release the input buffer.
    Async(Vec<u8>),
    /// The client sent EXEC.
    Exec(Transaction),
    /// The client sent QUIT or a malformed request.
    End,
}

impl Session {
    pub(super) fn new(shared: Shared, context: Arc<Context>, id: u64) -> Self {
        if !shared.has_password() {
            context.set_authenticated();
        }

        Self {
            pipeline: Pipeline::new(&context.budget),
            shared,
            context,
            requests: 0,
            id,
            version: Version::default(),
            sequence: None,
            transaction: None,
        }
    }

    /// Processes requests from `input`. Returns the bytes consumed and the reason for stopping.
    pub(super) fn process(&mut self, input: &[u8], output: &mut Vec<u8>) -> (usize, Pause) {
        let mut used = 0;
        while output.len() < FLUSH_THRESHOLD {
            let (arguments, length) = match Arguments::read(&input[used..]) {
                Ok(Some(request)) => request,
                Ok(None) => return (used, Pause::Input),
                Err(malformed) => {
                    self.fail(output, &RedisError::new(format!("Protocol error: {malformed}")));
                    return (used, Pause::End);
                }
            };

            let request = &input[used..used + length];
            used += length;
            if arguments.len() > 0
                && let Some(pause) = self.process_one(arguments, request, output)
            {
                return (used, pause);
            }
        }
        (used, Pause::Output)
    }

    /// Executes or queues one request. Returns a pause if the I/O loop must take over.
    ///
    /// `request` is the raw form of `arguments`, which is copied if the request has to run later.
    fn process_one(
        &mut self,
        arguments: Arguments<'_>,
        request: &[u8],
        output: &mut Vec<u8>,
    ) -> Option<Pause> {
        self.requests += 1;
        let command = match self.read(arguments) {
            Ok(command) => command,
            Err(error) => {
                self.fail(output, &error);
                // As in Redis, an invalid command after MULTI makes the whole transaction fail.
                if let Some(transaction) = &mut self.transaction {
                    transaction.abort();
                }
                return None;
            }
        };

        match (command, &mut self.transaction) {
            (Command::Quit, _) => {
                reply::simple(output, "OK");
                return Some(Pause::End);
            }
            (Command::Multi, Some(_)) => {
                self.fail(output, &RedisError::new("MULTI calls can not be nested"));
            }
            (Command::Multi, None) => {
                self.transaction = Some(Transaction::new(&self.context.budget));
                reply::simple(output, "OK");
            }
            (Command::Exec | Command::Discard, None) => {
                self.fail(output, &RedisError::new("no MULTI is in progress"));
            }
            (Command::Discard, Some(_)) => {
                self.transaction = None;
                reply::simple(output, "OK");
            }
            (Command::Exec, Some(_)) => return self.end_transaction(output).map(Pause::Exec),
            (_, Some(transaction)) => match transaction.push(request) {
                Ok(()) => reply::simple(output, "QUEUED"),
                Err(error) => {
                    transaction.abort();
                    self.fail(output, &error);
                }
            },
            (command, None) => {
                // A command that may have to wait for the store is left to the I/O loop.
                let unfinished = self.try_execute(command, output);
                return unfinished.map(|_| Pause::Async(request.to_vec()));
            }
        }
        None
    }

    /// Begins the reply to EXEC, and returns the transaction to run unless it was aborted.
    fn end_transaction(&mut self, output: &mut Vec<u8>) -> Option<Transaction> {
        let transaction = self.transaction.take()?;
        if transaction.aborted {
            let message = "Transaction discarded because of previous errors.";
            self.fail(output, &RedisError::with_code("EXECABORT", message));
            return None;
        }

        reply::array(output, transaction.count);
        Some(transaction)
    }

    /// Writes an error reply and counts it by its code.
    pub(super) fn fail(&self, output: &mut Vec<u8>, error: &RedisError) {
        self.context.count_error(error.code);
        reply::error(output, error);
    }

    fn read<'a>(&self, arguments: Arguments<'a>) -> Result<Command<'a>, RedisError> {
        let command = Command::read(arguments);
        // Allow PING before AUTH for load balancer health checks.
        let allowed_before_auth = matches!(
            command,
            Ok(Command::Ping(_) | Command::Hello { .. } | Command::Auth(_) | Command::Quit)
        );
        if self.context.is_authenticated() || allowed_before_auth {
            command
        } else {
            Err(no_login())
        }
    }

    /// Executes a command, or returns it if it may have to wait for the store.
    pub(super) fn try_execute<'a>(
        &mut self,
        command: Command<'a>,
        output: &mut Vec<u8>,
    ) -> Option<AsyncCommand<'a>> {
        match command {
            Command::Async(command) => match self.buffered(&command) {
                Some(id) => reply::integer(output, id),
                None => return Some(command),
            },
            Command::Ping(None) => reply::simple(output, "PONG"),
            Command::Ping(Some(text)) | Command::Echo(text) => reply::bulk(output, text),
            Command::Hello { version, password } => self.hello(version, password, output),
            Command::Auth(password) if self.log_in(password) => reply::simple(output, "OK"),
            Command::Auth(_) => self.fail(output, &wrong_password()),
            Command::Info => reply::bulk(output, info().as_bytes()),
            Command::Help => reply::array(output, 0),
            Command::Id => reply::integer(output, self.id),
            Command::TieBreaker => self.version.null(output),
            Command::NoOp => reply::simple(output, "OK"),
            // `process_one` handles these and never queues them.
            Command::Multi | Command::Exec | Command::Discard | Command::Quit => {}
        }
        None
    }

    /// Returns a buffered ID if the command requests a single ID and one is available.
    fn buffered(&mut self, command: &AsyncCommand<'_>) -> Option<i64> {
        let AsyncCommand::Allocate { name, count: 1 } = *command else { return None };
        // A request that is still waiting must get the earlier ID.
        if !self.pipeline.is_empty() {
            return None;
        }
        let is_last = |last: &Sequence| last.name().as_str().as_bytes() == name;
        if !self.sequence.as_ref().is_some_and(is_last) {
            self.sequence = self.shared.ids.get_open(str::from_utf8(name).ok()?);
        }
        self.sequence.as_ref()?.try_next_id().ok()
    }

    fn log_in(&mut self, candidate: &[u8]) -> bool {
        let password = self.shared.credentials.password.load();
        let is_valid = password.as_ref().is_none_or(|password| password.matches(candidate));
        if is_valid {
            self.context.set_authenticated();
        } else {
            self.context.count_auth_failure();
        }
        is_valid
    }

    fn hello(&mut self, version: Option<Version>, password: Option<&[u8]>, output: &mut Vec<u8>) {
        if password.is_some_and(|password| !self.log_in(password)) {
            return self.fail(output, &wrong_password());
        }
        if !self.context.is_authenticated() {
            return self.fail(output, &no_login());
        }

        self.version = version.unwrap_or(self.version);
        self.version.map(output, 7);
        for (key, value) in
            [("server", "redis"), ("version", VERSION), ("mode", "standalone"), ("role", "master")]
        {
            reply::bulk(output, key.as_bytes());
            reply::bulk(output, value.as_bytes());
        }
        reply::bulk(output, b"proto");
        reply::integer(output, self.version as u8);
        reply::bulk(output, b"id");
        reply::integer(output, self.id);
        reply::bulk(output, b"modules");
        reply::array(output, 0);
    }
}

fn no_login() -> RedisError {
    let message = "Authentication required; hint: AUTH with the server's password";
    RedisError::with_code("NOAUTH", message)
}

fn wrong_password() -> RedisError {
    let message =
        "invalid username-password pair; hint: use the server's password with any user name";
    RedisError::with_code("WRONGPASS", message)
}

/// Returns the INFO fields that clients check when connecting.
fn info() -> String {
    let version = env!("CARGO_PKG_VERSION");
    format!(
        "# Server\r\nredis_version:{VERSION}\r\nredis_mode:standalone\r\n\
         lamport_seq_version:{version}\r\n\r\n\
         # Persistence\r\nloading:0\r\n\r\n\
         # Replication\r\nrole:master\r\nconnected_slaves:0\r\n"
    )
}

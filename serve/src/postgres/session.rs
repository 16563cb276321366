//! The message loop of an authenticated session, and the simple query protocol.

use std::io;
use std::sync::Arc;

use super::cancel::Key;
use super::command::{Command, Effect};
use super::error::{PgError, RequestError};
use super::executor::Executor;
use super::message::{MAX_MESSAGE_BYTES, Message, receive};
use super::parser::parse;
use super::pipelined::Response;
use super::prepared::{Portal, Prepared};
use super::registry::Registry;
use super::reply::{Done, Formats, Reply, Transaction};
use super::rows::{Fetch, Rows};
use super::statement::{Column, Statement, Statements};
use crate::memory::ALLOWANCE;
use crate::net::{FLUSH_THRESHOLD, Reading, Wire};
use crate::pipeline::Pipeline;

/// The state of an authenticated connection.
pub(crate) struct Session {
    pub(super) wire: Wire,
    pub(super) executor: Executor,
    pub(super) transaction: Transaction,
    pub(super) statements: Registry<Arc<Prepared>>,
    pub(super) portals: Registry<Portal>,
    pub(super) key: Key,
    pub(super) pipeline: Pipeline<Response>,
    /// The most recently parsed query. Most clients repeat the same one.
    latest: Option<(Box<str>, Statements)>,
    /// Set after an error, when messages are discarded until the next Sync.
    is_skipping: bool,
}

impl Session {
    pub(crate) fn new(wire: Wire, executor: Executor, key: Key) -> Self {
        Self {
            executor,
            transaction: Transaction::default(),
            statements: Registry::new(&wire.context.budget),
            portals: Registry::new(&wire.context.budget),
            key,
            pipeline: Pipeline::new(&wire.context.budget),
            latest: None,
            is_skipping: false,
            wire,
        }
    }

    pub(super) fn reply(&mut self) -> Reply<'_> {
        Reply(&mut self.wire.output)
    }

    /// Handles messages until the client disconnects or the server shuts down.
    pub(crate) async fn serve_connection(&mut self) -> Result<(), RequestError> {
        let mut body = Vec::new();
        // While waiting for the next message, send the responses of pipelined statements.
        while self.respond_until_message().await? == Reading::Open
            && let Some(kind) = receive(&mut self.wire, &mut body, MAX_MESSAGE_BYTES).await?
        {
            let message = Message::read(kind, &body)?;
            if message == Message::Terminate {
                break;
            }

            let is_request = matches!(message, Message::Query(_) | Message::Execute { .. });
            self.wire.requests += u64::from(is_request);
            match self.handle(message).await {
                Err(RequestError::PgError(error)) => {
                    self.fail(&error);
                    // After an error, the protocol requires discarding messages until the next
                    // Sync.
                    self.is_skipping = true;
                }
                other => other?,
            }

            if self.wire.output.len() > FLUSH_THRESHOLD {
                self.drain().await?;
                self.wire.flush().await?;
            }
        }
        Ok(())
    }

    async fn handle(&mut self, message: Message<'_>) -> Result<(), RequestError> {
        match message {
            Message::Sync => {
                self.is_skipping = false;
                self.ready();
            }
            _ if self.is_skipping => {}
            Message::Query(text) => {
                match self.query(text).await {
                    Err(RequestError::PgError(error)) => self.fail(&error),
                    other => other?,
                }
                self.ready();
            }
            Message::Parse { name, text, types } => self.parse(name, text, &types)?,
            Message::Bind(bind) => self.bind(&bind)?,
            Message::Describe(object) => self.describe(object)?,
            Message::Execute { portal, max_rows } => self.execute(portal, max_rows).await?,
            Message::Close(object) => self.close(object),
            // Output is always flushed before waiting for input.
            Message::Flush | Message::Terminate => {}
        }
        Ok(())
    }

    fn fail(&mut self, error: &PgError) {
        self.wire.context.count_error(error.code);
        self.reply().error(error);
        if self.transaction == Transaction::Open {
            self.transaction = Transaction::Failed;
        }
    }

    fn ready(&mut self) {
        // A portal ends with its transaction.
        if self.transaction == Transaction::None {
            self.portals.clear();
        }
        let transaction = self.transaction;
        self.reply().ready(transaction);
    }

    /// Parses SQL, reusing the previous result if the text is unchanged.
    pub(super) fn parse_cached(&mut self, text: &str) -> Result<Statements, PgError> {
        match &self.latest {
            Some((latest, parsed)) if **latest == *text => Ok(parsed.clone()),
            _ => {
                let parsed = parse(text)?;
                // Queries for IDs are short, so long ones are not worth caching.
                self.latest =
                    (memory(text, &parsed) <= ALLOWANCE).then(|| (text.into(), parsed.clone()));
                Ok(parsed)
            }
        }
    }

    /// Runs a simple query, which may contain several statements.
    async fn query(&mut self, text: &str) -> Result<(), RequestError> {
        let statements = self.parse_cached(text)?;
        let no_parameters = &[];
        let portal_formats = None;
        let bytes = memory(text, &statements);
        // The query counts against the client memory limit until this function returns.
        let _charge = self.executor.budget.charge(bytes, ALLOWANCE).map_err(PgError::from)?;

        // A lone `SELECT nextval(...)` can wait for the store while later queries are read.
        if let [only] = &*statements
            && let Some(next) = self.pipelinable(only, no_parameters, portal_formats)
        {
            return Ok(self.start(next, bytes).await?);
        }

        // Any other query must wait for the pipelined ones, so that responses stay in order.
        self.drain().await?;
        for parsed in statements.iter() {
            self.check_transaction(&parsed.statement)?;
            match &parsed.statement {
                Statement::Empty => self.reply().done(Done::EmptyQuery),
                Statement::Command(command) => self.command(command),
                Statement::Query(query) => {
                    let Self { executor, wire, key, .. } = self;
                    let mut rows =
                        executor.rows(wire, key, query, no_parameters, Fetch::ALL).await?;

                    let formats = Formats::default();
                    self.reply().columns(&query.columns, &formats);
                    let sent =
                        send(&mut self.wire, &query.columns, &formats, &mut rows, u64::MAX).await?;
                    self.selected(sent);
                }
            }
        }
        Ok(())
    }

    pub(super) fn selected(&mut self, rows: u64) {
        self.reply().complete(&format!("SELECT {rows}"));
    }

    /// Rejects statements in a failed transaction, except those that end it.
    pub(super) fn check_transaction(&self, statement: &Statement) -> Result<(), PgError> {
        let ends = match statement {
            Statement::Empty => true,
            Statement::Command(Command { effect, .. }) => {
                matches!(effect, Effect::Commit | Effect::RollBack | Effect::RollBackTo)
            }
            Statement::Query(_) => false,
        };
        if ends || self.transaction != Transaction::Failed {
            return Ok(());
        }
        let message =
            "current transaction is aborted, commands ignored until end of transaction block";
        Err(PgError::new("25P02", message))
    }

    /// Applies a command and writes its completion tag.
    ///
    /// The transaction status is tracked only because clients expect it. A rollback returns no IDs.
    pub(super) fn command(&mut self, command: &Command) {
        let mut tag = command.tag;
        match &command.effect {
            Effect::None => {}
            Effect::Begin => self.transaction = Transaction::Open,
            Effect::Commit | Effect::RollBack => {
                // As in PostgreSQL, committing a failed transaction rolls it back.
                if self.transaction == Transaction::Failed {
                    tag = "ROLLBACK";
                }
                self.transaction = Transaction::None;
            }
            // Rolling back to a savepoint makes a failed transaction usable again.
            Effect::RollBackTo => {
                if self.transaction == Transaction::Failed {
                    self.transaction = Transaction::Open;
                }
            }
            Effect::Deallocate(name) => self.statements.remove(name),
            Effect::DeallocateAll => self.statements.clear(),
            Effect::DiscardSequences => self.executor.reset_sequences(),
            Effect::DiscardAll => {
                self.statements.clear();
                self.executor.reset_sequences();
            }
        }

        self.reply().complete(tag);
    }
}

/// Estimates the bytes that a query string and its parsed form occupy together.
fn memory(text: &str, statements: &Statements) -> usize {
    2 * text.len() + statements.iter().map(|parsed| parsed.memory).sum::<usize>()
}

/// Sends up to `max_rows` rows and returns the number sent.
pub(super) async fn send(
    wire: &mut Wire,
    columns: &[Column],
    formats: &Formats,
    rows: &mut Rows,
    max_rows: u64,
) -> io::Result<u64> {
    let mut sent = 0;
    while sent < max_rows && rows.write(columns, formats, &mut Reply(&mut wire.output)) {
        sent += 1;
        if wire.output.len() > FLUSH_THRESHOLD {
            wire.flush().await?;
        }
    }
    Ok(sent)
}

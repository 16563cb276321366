//! Pipelined statements, each of which waits for the store in its own task while later ones are
//! read.
//!
//! After an error, the server must skip the messages up to the next Sync, and reject the rest of a
//! transaction block. A statement is therefore pipelined only if its failure affects no other: it
//! is outside a transaction block, and it is a whole simple query or is followed by Sync.

use std::io;
use std::sync::Arc;

use tokio::task::JoinError;

use super::cancel::Key;
use super::datum::Input;
use super::error::PgError;
use super::id_source::IdSource;
use super::message::{MAX_MESSAGE_BYTES, is_incomplete};
use super::name::Target;
use super::reply::{Formats, Reply, Transaction};
use super::session::Session;
use super::statement::{Expression, Parsed, Query, Source, Statement};
use super::value::{Type, Value};
use crate::ids::Ids;
use crate::net::{Event, Reading};
use crate::pipeline::Pipeline;

/// The result of a pipelined statement.
pub(super) type Response = Result<(NextId, IdSource, i64), PgError>;

/// A statement that selects one ID and nothing else.
pub(super) struct NextId {
    parsed: Arc<Parsed>,
    /// The result formats of a portal, or `None` for a simple query.
    formats: Option<Formats>,
    target: Target,
    /// The name of the sequence, or the combined name of the key.
    name: String,
}

impl Session {
    /// Returns the request for a statement that can wait for the store while later ones are read.
    ///
    /// Only a lone `SELECT nextval(...)` that returns a `bigint` outside a transaction block
    /// qualifies, and not for a block view. In the extended protocol, the caller must also check
    /// that Sync follows, because an error would otherwise have to cancel the later statements.
    pub(super) fn pipelinable(
        &self,
        parsed: &Arc<Parsed>,
        parameters: &[Input],
        formats: Option<&Formats>,
    ) -> Option<NextId> {
        let Statement::Query(Query { columns, source }) = &parsed.statement else { return None };
        let Source::Expressions { items, series: None } = source else { return None };
        let ([column], [Expression::Next(name)]) = (&columns[..], &items[..]) else { return None };
        if column.kind != Type::Int8 || self.transaction != Transaction::None {
            return None;
        }

        let ids = &self.executor.shared.ids;
        // If the name is invalid, the statement runs without the pipeline, which reports that.
        let target = name.resolve(parameters).ok()?;
        if let Target::Ordinary(name) | Target::Exact(name) = &*target
            // The buffer is faster than a task, and can be used if no earlier request waits.
            && self.pipeline.is_empty()
            && self.executor.sequences.is_buffered(name)
        {
            return None;
        }

        // The pipeline orders requests by name, so the name must be known without the store.
        let (name, target) = counter(ids, target.into_owned())?;
        if ids.view_named(&name).is_some() {
            return None;
        }
        Some(NextId { parsed: parsed.clone(), formats: formats.cloned(), target, name })
    }

    /// Adds a statement whose parsed form occupies `bytes` to the pipeline.
    pub(super) async fn start(&mut self, next: NextId, bytes: usize) -> io::Result<()> {
        let name = next.name.clone();
        let ids = self.executor.shared.ids.clone();
        let bytes = bytes + next.memory();
        if !self.pipeline.reserve(&self.wire, bytes) {
            self.drain().await?;
        }

        let response =
            self.pipeline.start(&mut self.wire, name.as_bytes(), bytes, |turn| async move {
                let source = IdSource::open(&ids, &next.target).await?;
                match turn.next_id(&ids, source.sequence()).await {
                    Ok(id) => Ok((next, source, id)),
                    Err(error) => Err(PgError::from_allocation(source.name(), &error)),
                }
            });
        if let Some(response) = response {
            self.respond(response);
        }
        Ok(())
    }

    /// Responds to pipelined statements until none is left, a message has arrived or the connection
    /// closes.
    pub(super) async fn respond_until_message(&mut self) -> io::Result<Reading> {
        while !self.pipeline.is_empty() && is_incomplete(self.wire.input()) {
            let response = oldest(&mut self.pipeline, &self.key);
            match self.wire.wait_or_read(response, MAX_MESSAGE_BYTES).await? {
                Event::Response(response) => self.respond(response?),
                Event::Input => {}
                Event::Closed => return Ok(Reading::Closed),
            }
        }
        Ok(Reading::Open)
    }

    /// Waits for all statements in the pipeline.
    pub(super) async fn drain(&mut self) -> io::Result<()> {
        while !self.pipeline.is_empty() {
            let response = self.wire.wait(oldest(&mut self.pipeline, &self.key)).await??;
            self.respond(response);
        }
        Ok(())
    }

    /// Writes the response to the oldest statement that has none.
    fn respond(&mut self, response: Response) {
        match response {
            Ok((next, source, id)) => {
                self.executor.sequences.remember_source(source, id);
                self.wire.insert(|output| next.write(id, &mut Reply(output)));
            }
            Err(error) => {
                self.wire.context.count_error(error.code);
                self.wire.insert(|output| Reply(output).error(&error));
            }
        }
    }
}

/// Returns the name that orders the requests for `target`, and a target that has exactly that name.
/// Returns `None` if only the store can tell the name.
fn counter(ids: &Ids, target: Target) -> Option<(String, Target)> {
    match target {
        Target::Ordinary(ref name) | Target::Exact(ref name) => Some((name.to_string(), target)),
        Target::Key { ref sequence, ref key } => Some((format!("{sequence}:{key}"), target)),
        Target::Ambiguous { prefix, key, .. } => ids.serves_keys(&prefix).then(|| {
            let name = format!("{prefix}:{key}");
            (name.clone(), Target::Exact(name.into()))
        }),
        Target::Typed { target, spellings } => {
            let (name, target) = counter(ids, *target)?;
            Some((name, Target::Typed { target: Box::new(target), spellings }))
        }
    }
}

impl NextId {
    /// Estimates the bytes that a waiting statement occupies, apart from its parsed form.
    fn memory(&self) -> usize {
        let formats = self.formats.as_ref().map_or(0, |formats| formats.0.len());
        let spellings = match &self.target {
            Target::Typed { spellings, .. } => spellings.memory(),
            _ => 0,
        };
        // The name is also in the target and in the pipeline.
        formats + spellings + 3 * self.name.len()
    }

    fn write(self, id: i64, reply: &mut Reply<'_>) {
        let Statement::Query(Query { columns, .. }) = &self.parsed.statement else {
            unreachable!("only queries are pipelined");
        };
        let formats = self.formats.unwrap_or_else(|| {
            reply.columns(columns, &Formats::default());
            Formats::default()
        });
        reply.row(columns, &formats, |_| Value::Integer(id));
        reply.complete("SELECT 1");
    }
}

/// Waits for the oldest statement, which is the one that a cancel request applies to.
async fn oldest(pipeline: &mut Pipeline<Response>, key: &Key) -> Result<Response, JoinError> {
    let result = tokio::select! {
        biased;
        result = pipeline.next() => result,
        () = key.cancelled() => {
            pipeline.cancel_oldest();
            pipeline.next().await
        }
    };
    match result {
        Err(error) if error.is_cancelled() => Ok(Err(PgError::canceled())),
        result => result,
    }
}

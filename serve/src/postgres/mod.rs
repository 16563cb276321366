//! The subset of the PostgreSQL protocol that clients need to call `nextval`.
//!
//! `message` and `reply` implement the wire format, `login` authenticates, `session` and `extended`
//! track protocol state, `token` and `parser` parse SQL, and `executor` and `pipelined` allocate
//! IDs.

mod argument;
mod cancel;
mod catalog;
mod command;
mod datum;
mod error;
mod executor;
mod extended;
mod id_source;
mod login;
mod message;
mod name;
mod parser;
mod pipelined;
mod prepared;
mod registry;
mod reply;
mod rows;
mod select;
mod sequences;
mod session;
mod setting;
mod spellings;
mod statement;
mod token;
mod value;

use std::io;
use std::sync::Arc;

use self::cancel::Keys;
use self::error::{PgError, RequestError};
use self::executor::Executor;
use self::login::{log_in, open};
use self::reply::Reply;
use self::sequences::SessionSequences;
use self::session::Session;
use crate::net::{Context, Protocol, Served, Stage, Stream, Wire};
use crate::shared::Shared;

/// The PostgreSQL protocol handler.
pub(crate) struct Postgres {
    shared: Shared,
    keys: Arc<Keys>,
}

impl Postgres {
    pub(crate) fn new(shared: Shared) -> Self {
        Self { shared, keys: Arc::default() }
    }

    /// Runs startup and authentication. Returns `None` if no session results.
    async fn start_session(
        &self,
        stream: Stream,
        context: &Arc<Context>,
    ) -> io::Result<Option<Session>> {
        let opened =
            open(stream, context, self.shared.credentials.tls.load_full(), &self.keys).await?;
        let Some((mut wire, startup)) = opened else { return Ok(None) };

        // The client receives this key at login, and presents it to cancel a running query.
        let key = self.keys.add();
        if let Err(error) = log_in(&mut wire, &startup, &self.shared, &key).await {
            end(&mut wire, Err(error)).await?;
            return Ok(None);
        }
        context.set_authenticated();

        let executor = Executor {
            shared: self.shared.clone(),
            budget: context.budget.clone(),
            user: startup.user.into(),
            database: startup.database.into(),
            process: key.process,
            sequences: SessionSequences::new(&context.budget),
        };
        Ok(Some(Session::new(wire, executor, key)))
    }
}

/// Closes a connection. First sends any failure to the client as a fatal error, unless the
/// connection itself has failed.
async fn end(wire: &mut Wire, outcome: Result<(), RequestError>) -> io::Result<()> {
    let ended = match outcome {
        Ok(()) => Ok(()),
        Err(RequestError::Connection(error)) => Err(error),
        Err(RequestError::PgError(error)) => {
            wire.context.count_error(error.code);
            Reply(&mut wire.output).fatal(&error);
            wire.flush().await
        }
    };
    wire.close().await;
    ended
}

impl Protocol for Postgres {
    fn name(&self) -> &'static str {
        "postgres"
    }

    fn serve_connection(&self, stream: Stream, context: Arc<Context>) -> Served<'_> {
        Box::pin(async move {
            let Some(mut session) = self.start_session(stream, &context).await? else {
                return Ok(());
            };

            let mut outcome = session.serve_connection().await;
            if !matches!(outcome, Err(RequestError::Connection(_))) {
                session.drain().await?;
                session.wire.flush().await?;
            }

            if outcome.is_ok() && context.stages.now() >= Stage::Closing {
                // Connection pools discard the connection on this code.
                let message = "terminating connection due to administrator command";
                outcome = Err(PgError::new("57P01", message).into());
            }
            end(&mut session.wire, outcome).await
        })
    }

    fn serve_overflow(&self, stream: Stream, context: Arc<Context>) -> Served<'_> {
        Box::pin(async move {
            let opened =
                open(stream, &context, self.shared.credentials.tls.load_full(), &self.keys).await?;
            let Some((mut wire, _)) = opened else { return Ok(()) };
            context.count_rejection();
            let error = PgError::new("53300", "sorry, too many clients already");
            end(&mut wire, Err(error.into())).await
        })
    }
}

#[cfg(fuzzing)]
pub(crate) use self::{datum::check_parameter, message::count_messages, parser::parse_error};

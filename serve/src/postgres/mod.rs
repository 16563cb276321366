//! The subset of the PostgreSQL protocol that clients need to call `nextval`.
//!
//! `message` and `reply` implement the wire format, `login` authenticates, `session` and `extended`
//! track protocol state, `token` and `parser` parse SQL, and `executor` allocates IDs.

mod cancel;
mod catalog;
mod command;
mod error;
mod executor;
mod extended;
mod id_source;
mod login;
mod message;
mod name;
mod parser;
mod prepared;
mod registry;
mod reply;
mod rows;
mod scram;
mod select;
mod sequences;
mod session;
mod setting;
mod statement;
mod token;
mod value;

use std::io;
use std::sync::Arc;

use aws_lc_rs::rand;
use tokio::time::timeout;

use self::cancel::Keys;
use self::error::{PgError, RequestError};
use self::executor::Executor;
use self::login::{log_in, open};
use self::reply::Reply;
use self::scram::Verifier;
use self::sequences::SessionSequences;
use self::session::Session;
use crate::net::{LOGIN_TIMEOUT, Protocol, Stage, Stages, Stream, Wire};
use crate::shared::Shared;

/// The PostgreSQL protocol handler.
pub(crate) struct Postgres {
    shared: Shared,
    verifier: Option<Verifier>,
    keys: Arc<Keys>,
}

impl Postgres {
    pub(crate) fn new(shared: Shared) -> Self {
        let verifier = shared.password.as_ref().map(|password| Verifier::new(password.text()));
        Self { shared, verifier, keys: Arc::default() }
    }

    /// Runs startup and authentication. Returns `None` if no session results.
    async fn start_session(&self, stream: Stream, stages: &Stages) -> io::Result<Option<Session>> {
        let opened = open(stream, stages, self.shared.tls.as_ref(), &self.keys).await?;
        let Some((mut wire, startup)) = opened else { return Ok(None) };
        let key = self.keys.add();
        let logged_in = log_in(&mut wire, &startup, self.verifier.as_ref(), &key).await;
        if !report_fatal(&mut wire, logged_in).await? {
            return Ok(None);
        }
        let executor = Executor {
            shared: self.shared.clone(),
            user: startup.user,
            database: startup.database,
            process: key.process,
            sequences: SessionSequences::default(),
        };
        Ok(Some(Session::new(wire, executor, key)))
    }
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    rand::fill(&mut bytes).expect("the operating system has random numbers");
    bytes
}

/// Sends a failed outcome to the client as a fatal error. Returns whether the outcome was `Ok`.
async fn report_fatal(wire: &mut Wire, outcome: Result<(), RequestError>) -> io::Result<bool> {
    match outcome {
        Ok(()) => Ok(true),
        Err(RequestError::Connection(error)) => Err(error),
        Err(RequestError::PgError(error)) => {
            Reply(&mut wire.output).fatal(&error);
            wire.flush().await?;
            Ok(false)
        }
    }
}

impl Protocol for Postgres {
    const NAME: &'static str = "postgres";

    async fn serve_connection(&self, stream: Stream, stages: Stages) -> io::Result<()> {
        let Some(mut session) =
            timeout(LOGIN_TIMEOUT, self.start_session(stream, &stages)).await??
        else {
            return Ok(());
        };
        let mut outcome = session.serve_connection().await;
        if outcome.is_ok() && stages.now() >= Stage::Closing {
            // Connection pools discard the connection on this code.
            let message = "terminating connection due to administrator command";
            outcome = Err(PgError::new("57P01", message).into());
        }
        report_fatal(&mut session.wire, outcome).await.map(drop)
    }

    async fn reject(&self, stream: Stream) -> io::Result<()> {
        let (_stage, stages) = Stages::new();
        let opened = open(stream, &stages, self.shared.tls.as_ref(), &self.keys).await?;
        let Some((mut wire, _)) = opened else { return Ok(()) };
        let error = PgError::new("53300", "sorry, too many clients already");
        report_fatal(&mut wire, Err(error.into())).await.map(drop)
    }
}

#[cfg(fuzzing)]
pub(crate) use self::{message::count_messages, parser::parse_error};

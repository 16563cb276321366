//! Extracts the root cause of a connection failure from the driver's nested errors.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;

use scylla::errors::{
    BrokenConnectionError, BrokenConnectionErrorKind, ConnectionError, ConnectionPoolError,
    ConnectionSetupRequestErrorKind, DbError, FrameHeaderParseError, MetadataError,
    NewSessionError, TranslationError,
};

use super::options::PLAINTEXT_PASSWORD_HINT;
use super::probe::Stall;
use crate::store::cql::cause::{AUTH_UNAVAILABLE_HINT, Cause, is_auth_unavailable};
use crate::store::{StoreError, StoreErrorKind};

pub(crate) const STALLED_NODE_HINT: &str = "check that the node is running; if this host has no \
    route to the address that it advertises, as with Docker Desktop, add \
    `map=PRIVATE:PORT=PUBLIC:PORT` to the store URL";

const ADD_TLS_HINT: &str = "add `tls=true&ca=FILE` to the store URL if the CQL port uses TLS";

/// A port that expects TLS closes the connection, but so does a proxy whose node is not listening.
const CLOSED_HINT: &str = "check that the node is running and has finished starting; if its CQL \
    port uses TLS, add `tls=true&ca=FILE` to the store URL";

const CLOSED: &str = "the connection was closed";
const CLOSED_BEFORE_RESPONSE: &str = "the connection was closed before any response";

/// A classified connection failure with an optional hint.
#[derive(Clone, Debug)]
pub(crate) struct Reason {
    pub(crate) kind: StoreErrorKind,
    text: String,
    hint: Option<&'static str>,
}

/// Builds a retryable failure. Without a connection, nothing was sent (S3).
fn transient(text: impl Into<String>) -> Reason {
    Reason { kind: StoreErrorKind::NotApplied, text: text.into(), hint: None }
}

/// Builds a failure that persists until the configuration changes.
fn permanent(text: impl Into<String>, hint: &'static str) -> Reason {
    Reason { kind: StoreErrorKind::Refused, text: text.into(), hint: Some(hint) }
}

impl Reason {
    /// Removes the advice to enable TLS, for a client that already uses it or has connected before.
    pub(crate) fn without_tls_hint(self) -> Self {
        Self { hint: self.hint.filter(|hint| ![ADD_TLS_HINT, CLOSED_HINT].contains(hint)), ..self }
    }

    /// Replaces a closed connection, whose cause is unknown, with the TLS error that a probe found.
    ///
    /// With TLS 1.3, a node rejects a client's certificate only after the client has completed its
    /// handshake. The driver loses that error if it arrives before the first request is sent.
    pub(super) fn explained_by(self, tls_failure: Option<Self>) -> Self {
        let is_closed = [CLOSED, CLOSED_BEFORE_RESPONSE].contains(&self.text.as_str());
        tls_failure.filter(|_| is_closed).unwrap_or(self)
    }

    /// Returns an error with `message` and this reason as its source.
    pub(crate) fn into_error(self, message: &str) -> StoreError {
        let error = StoreError::new(self.kind, message).with_source(Cause::of(self.text));
        match self.hint {
            Some(hint) => error.with_hint(hint),
            None => error,
        }
    }
}

impl From<Stall> for Reason {
    fn from(stall: Stall) -> Self {
        transient(stall.to_string())
    }
}

/// Explains why the node at `address` is not used.
pub(super) fn exposed_password(address: SocketAddr) -> Reason {
    let text = format!(
        "the password was not sent to the node at {address}, because the connection would not be \
         encrypted"
    );
    permanent(text, PLAINTEXT_PASSWORD_HINT)
}

/// Classifies a failure to build a session.
pub(crate) fn session(error: &NewSessionError) -> Reason {
    match error {
        NewSessionError::FailedToResolveAnyHostname(names) => {
            let names: Vec<_> = names.iter().map(|name| without_port(name)).collect();
            transient(format!("unknown host: {}", names.join(", ")))
        }
        NewSessionError::MetadataError(MetadataError::ConnectionPoolError(error)) => pool(error),
        other => transient(other.to_string()),
    }
}

fn without_port(name: &str) -> &str {
    name.rsplit_once(':').map_or(name, |(host, _)| host)
}

/// Classifies a failure of a node's connection pool.
pub(crate) fn pool(error: &ConnectionPoolError) -> Reason {
    match error {
        ConnectionPoolError::Broken { last_connection_error } => connection(last_connection_error),
        ConnectionPoolError::Initializing => transient("the connection is still being established"),
        other => transient(other.to_string()),
    }
}

fn connection(error: &ConnectionError) -> Reason {
    match error {
        ConnectionError::ConnectTimeout => {
            Reason { hint: Some(STALLED_NODE_HINT), ..Stall::Unreachable.into() }
        }
        ConnectionError::TranslationError(TranslationError::IoError(error)) => {
            Reason { hint: Some(STALLED_NODE_HINT), ..transient(error.to_string()) }
        }
        ConnectionError::TranslationError(TranslationError::NoRuleForAddress(address)) => {
            exposed_password(*address)
        }
        ConnectionError::IoError(error) => network(error),
        ConnectionError::BrokenConnection(error) => broken(error),
        ConnectionError::ConnectionSetupRequestError(error) => setup(error.get_error()),
        other => transient(other.to_string()),
    }
}

/// Explains why a node has not completed the handshake or the login, and whether a retry can help.
fn setup(error: &ConnectionSetupRequestErrorKind) -> Reason {
    match error {
        ConnectionSetupRequestErrorKind::DbError(error, reason)
            if is_auth_unavailable(error, reason) =>
        {
            Reason {
                hint: Some(AUTH_UNAVAILABLE_HINT),
                ..transient(format!("the cluster cannot check the login: {reason}"))
            }
        }
        ConnectionSetupRequestErrorKind::DbError(DbError::AuthenticationError, reason) => {
            permanent(
                format!("login refused: {reason}"),
                "check the user in the store URL and LSEQ_PASSWORD or LSEQ_PASSWORD_FILE; \
                 whitespace and quotes count as part of the password",
            )
        }
        ConnectionSetupRequestErrorKind::MissingAuthentication => permanent(
            "login needed: the cluster requires a user and a password",
            "put the user in the store URL (cassandra://USER@HOST/...) and the password in \
             LSEQ_PASSWORD",
        ),
        ConnectionSetupRequestErrorKind::DbError(error, reason) => {
            transient(Cause::from_server(error, reason).to_string())
        }
        ConnectionSetupRequestErrorKind::BrokenConnection(error) => broken(error),
        other => transient(other.to_string()),
    }
}

fn broken(error: &BrokenConnectionError) -> Reason {
    match error.downcast_ref() {
        Some(BrokenConnectionErrorKind::KeepaliveTimeout(_)) => Stall::Unresponsive.into(),
        Some(BrokenConnectionErrorKind::WriteError(error)) => network(error),
        Some(BrokenConnectionErrorKind::FrameHeaderParseError(error)) => match error {
            FrameHeaderParseError::HeaderIoError(error)
            | FrameHeaderParseError::BodyChunkIoError(_, error) => network(error),
            FrameHeaderParseError::FrameFromClient
            | FrameHeaderParseError::VersionNotSupported(_)
            | FrameHeaderParseError::UnknownResponseOpcode(_) => {
                permanent("the server did not respond with CQL", ADD_TLS_HINT)
            }
            _ => transient(CLOSED),
        },
        _ => transient(CLOSED),
    }
}

fn network(error: &io::Error) -> Reason {
    if let Some(reason) = tls(error) {
        return reason;
    }
    match error.kind() {
        ErrorKind::ConnectionRefused => transient("connection refused"),
        ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe => {
            Reason { hint: Some(CLOSED_HINT), ..transient(CLOSED_BEFORE_RESPONSE) }
        }
        _ => transient(error.to_string()),
    }
}

/// Classifies `error` if it is a TLS failure.
#[cfg(feature = "tls")]
pub(super) fn tls(error: &io::Error) -> Option<Reason> {
    let error = super::tls::cause(error)?;
    let (text, hint) = super::tls::describe(error);
    if super::tls::is_transient(error) {
        return Some(Reason { hint: Some(hint), ..transient(text) });
    }
    Some(permanent(text, hint))
}

#[cfg(not(feature = "tls"))]
pub(super) fn tls(_: &io::Error) -> Option<Reason> {
    None
}

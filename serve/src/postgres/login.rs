//! Connection startup: TLS negotiation, cancel requests and authentication.

use std::io;
use std::sync::Arc;

use lamport_seq::__private::boxed;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::cancel::{Key, Keys};
use super::error::{PgError, RequestError};
use super::message::{Fields, receive};
use super::reply::{Reply, Transaction, text};
use super::setting::REPORTED;
use crate::credentials::Tls;
use crate::credentials::scram::{MECHANISM, Verifier};
use crate::net::{Context, MAX_LOGIN_BYTES, Reading, Stream, Wire};
use crate::random::random;
use crate::shared::Shared;

const CANCEL: u32 = 80_877_102;
const TLS: u32 = 80_877_103;
const KERBEROS: u32 = 80_877_104;
/// The first byte of a TLS handshake. No startup packet is long enough to begin with it.
const TLS_HANDSHAKE: u8 = 0x16;
/// The supported major protocol version.
const MAJOR: u32 = 3;
/// User and database names are truncated to this many characters, since results can repeat them.
const MAX_NAME_CHARS: usize = 255;

/// A step of the authentication exchange, with its code in the protocol.
#[derive(Clone, Copy)]
enum Authentication {
    Ok = 0,
    Sasl = 10,
    SaslContinue = 11,
    SaslFinal = 12,
}

/// The client's startup parameters. Any user and database name is accepted.
#[derive(Default)]
pub(crate) struct Startup {
    pub(crate) user: String,
    pub(crate) database: String,
    /// Protocol extensions that the client requested and this server does not support.
    extensions: Vec<String>,
    is_newer: bool,
    is_encrypted: bool,
}

/// Reads the startup message, negotiating TLS first if requested. Returns `None` if no session
/// follows, as after a cancel request or a TCP health check.
#[boxed]
pub(crate) async fn open(
    stream: Stream,
    context: &Arc<Context>,
    tls: Option<Arc<Tls>>,
    keys: &Keys,
) -> Result<Option<(Wire, Startup)>, RequestError> {
    let (stream, mut is_encrypted) = match &tls {
        Some(tls) => accept_direct_tls(stream, tls).await?,
        None => (stream, false),
    };
    let mut wire = Wire::new(stream, context.clone());

    loop {
        let Some(packet) = packet(&mut wire).await? else { break };
        let mut fields = Fields(&packet);
        // A packet starts with the code of a special request, or with the protocol version, whose
        // upper 16 bits are the major version.
        match (u32::from_be_bytes(fields.array()?), &tls) {
            (CANCEL, _) => {
                let process = fields.array()?;
                let secret = fields.array()?;
                keys.cancel(u32::from_be_bytes(process), u32::from_be_bytes(secret));
                break;
            }
            (TLS, Some(acceptor)) if !is_encrypted => {
                wire = start_tls(wire, acceptor, context).await?;
                is_encrypted = true;
            }
            (TLS | KERBEROS, _) => {
                // `N` declines the encryption. The client may then continue without it.
                wire.output.push(b'N');
                wire.flush().await?;
            }
            (version, _) if version >> 16 == MAJOR => {
                let startup = Startup { is_encrypted, ..startup(fields, version & 0xFFFF)? };
                return Ok(Some((wire, startup)));
            }
            (version, _) => {
                let major = version >> 16;
                let minor = version & 0xFFFF;
                let message = format!("unsupported protocol {major}.{minor}: server supports 3.0");
                Reply(&mut wire.output).fatal(&PgError::new("0A000", message));
                wire.flush().await?;
                break;
            }
        }
    }
    wire.close().await;
    Ok(None)
}

/// Performs the handshake if the client begins with one, as with `sslnegotiation=direct`. Returns
/// the connection and whether it is encrypted.
async fn accept_direct_tls(stream: Stream, tls: &Tls) -> io::Result<(Stream, bool)> {
    // Larger reads bypass a buffer of one byte.
    let mut stream = BufReader::with_capacity(1, stream);
    if stream.fill_buf().await? != [TLS_HANDSHAKE] {
        return Ok((Box::new(stream), false));
    }
    Ok((tls.accept_postgres(Box::new(stream)).await?, true))
}

/// Accepts a client's request for TLS, and returns the encrypted connection.
async fn start_tls(mut wire: Wire, tls: &Tls, context: &Arc<Context>) -> io::Result<Wire> {
    wire.output.push(b'S');
    wire.flush().await?;

    // Bytes sent before the handshake are unencrypted and may have been injected.
    let Some(stream) = wire.into_stream() else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "data before TLS handshake"));
    };
    Ok(Wire::new(tls.accept_postgres(stream).await?, context.clone()))
}

/// Reads the body of a startup packet. Returns `None` if the client disconnected.
async fn packet(wire: &mut Wire) -> io::Result<Option<Vec<u8>>> {
    loop {
        if let Some((length, rest)) = wire.input().split_first_chunk() {
            let length = u32::from_be_bytes(*length) as usize;
            let Some(length) = length.checked_sub(4).filter(|_| length <= MAX_LOGIN_BYTES) else {
                // The peer is not a PostgreSQL client and could not read an error response.
                return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid startup packet"));
            };
            if let Some(packet) = rest.get(..length) {
                let packet = packet.to_vec();
                wire.consume(4 + length);
                return Ok(Some(packet));
            }
        }
        if wire.read_more(MAX_LOGIN_BYTES).await? == Reading::Closed {
            return Ok(None);
        }
    }
}

fn startup(mut fields: Fields<'_>, minor: u32) -> Result<Startup, PgError> {
    let mut startup = Startup { is_newer: minor > 0, ..Startup::default() };
    loop {
        let name = fields.text()?;
        if name.is_empty() {
            break;
        }
        let value = fields.text()?;
        match name {
            "user" => startup.user = value.chars().take(MAX_NAME_CHARS).collect(),
            "database" => startup.database = value.chars().take(MAX_NAME_CHARS).collect(),
            name if name.starts_with("_pq_.") => startup.extensions.push(name.to_owned()),
            _ => {}
        }
    }

    if startup.database.is_empty() {
        startup.database.clone_from(&startup.user);
    }
    Ok(startup)
}

/// Authenticates the client, then sends the session parameters and cancellation key.
pub(crate) async fn log_in(
    wire: &mut Wire,
    startup: &Startup,
    shared: &Shared,
    key: &Key,
) -> Result<(), RequestError> {
    if shared.config.options.tls.is_some() && !startup.is_encrypted {
        let error = PgError::new("28000", "this server requires TLS");
        return Err(error.hint("connect with sslmode=verify-full or sslmode=require").into());
    }

    if startup.is_newer || !startup.extensions.is_empty() {
        negotiate_version(&mut Reply(&mut wire.output), &startup.extensions);
    }
    if let Some(password) = shared.credentials.password.load_full() {
        authenticate(wire, startup, &password.scram).await?;
    }

    let mut reply = Reply(&mut wire.output);
    authentication(&mut reply, Authentication::Ok, "");
    describe_session(&mut reply, startup, key);
    reply.ready(Transaction::None);
    Ok(())
}

/// Writes `NegotiateProtocolVersion`, which offers version 3.0 and declines all `extensions`.
fn negotiate_version(reply: &mut Reply<'_>, extensions: &[String]) {
    reply.message(b'v', |body| {
        body.extend((MAJOR << 16).to_be_bytes());
        let count = u32::try_from(extensions.len()).unwrap_or(u32::MAX);
        body.extend(count.to_be_bytes());
        for name in extensions {
            text(body, name);
        }
    });
}

/// Writes a `ParameterStatus` for each reported setting, and then `BackendKeyData`.
fn describe_session(reply: &mut Reply<'_>, startup: &Startup, key: &Key) {
    for (name, value) in REPORTED.into_iter().chain([("session_authorization", &*startup.user)]) {
        reply.message(b'S', |body| {
            text(body, name);
            text(body, value);
        });
    }
    reply.message(b'K', |body| {
        body.extend(key.process.to_be_bytes());
        body.extend(key.secret.to_be_bytes());
    });
}

/// Runs the SCRAM-SHA-256 exchange: offers the mechanism, sends a challenge, checks the client's
/// answer, and sends the server's own proof that it knows the password.
async fn authenticate(
    wire: &mut Wire,
    startup: &Startup,
    verifier: &Verifier,
) -> Result<(), RequestError> {
    // One NUL ends the mechanism's name, and the other ends the list of mechanisms.
    authentication(&mut Reply(&mut wire.output), Authentication::Sasl, &format!("{MECHANISM}\0\0"));
    let mut message = Vec::new();
    read_password_message(wire, &mut message).await?;

    let mut fields = Fields(&message);
    if fields.text()? != MECHANISM {
        return Err(PgError::protocol("only SCRAM-SHA-256 authentication is supported").into());
    }
    // The client's SCRAM message fills the rest of the body, so its length is not needed.
    let _length = fields.array::<4>()?;
    // The random bytes are the server's part of the nonce, which makes this exchange unique.
    let exchange = verifier
        .begin(utf8(fields.0)?, &random::<18>())
        .ok_or_else(|| PgError::protocol("malformed SCRAM message"))?;

    authentication(&mut Reply(&mut wire.output), Authentication::SaslContinue, &exchange.challenge);
    read_password_message(wire, &mut message).await?;
    let Some(proof) = exchange.finish(utf8(&message)?) else {
        wire.context.count_auth_failure();
        let message = format!("password authentication failed for user \"{}\"", startup.user);
        return Err(PgError::new("28P01", message).into());
    };

    authentication(&mut Reply(&mut wire.output), Authentication::SaslFinal, &proof);
    Ok(())
}

/// Writes one step of the authentication exchange.
fn authentication(reply: &mut Reply<'_>, step: Authentication, data: &str) {
    reply.message(b'R', |body| {
        body.extend((step as u32).to_be_bytes());
        body.extend_from_slice(data.as_bytes());
    });
}

async fn read_password_message(wire: &mut Wire, message: &mut Vec<u8>) -> Result<(), RequestError> {
    match receive(wire, message, MAX_LOGIN_BYTES).await? {
        Some(b'p') => Ok(()),
        Some(_) => Err(PgError::protocol("expected a password message").into()),
        // psql disconnects here to prompt for the password.
        None => Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
    }
}

fn utf8(bytes: &[u8]) -> Result<&str, PgError> {
    std::str::from_utf8(bytes).map_err(|_| PgError::protocol("SCRAM message is not valid UTF-8"))
}

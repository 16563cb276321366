//! Contact points: `host[:port]`.

use std::fmt;
use std::net::Ipv6Addr;

use crate::error::{Error, invalid};
use crate::text;

/// The CQL port of Cassandra and ScyllaDB.
pub(crate) const DEFAULT_PORT: u16 = 9042;

/// A contact point: a name or an address, and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) port: u16,
}

impl Host {
    pub(super) fn is_loopback(&self) -> bool {
        text::is_loopback(&self.name)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            write!(f, "[{}]", self.name)?;
        } else {
            f.write_str(&self.name)?;
        }
        if self.port == DEFAULT_PORT {
            return Ok(());
        }
        write!(f, ":{}", self.port)
    }
}

/// Parses `host[:port][,host...]`.
pub(super) fn parse(text: &str) -> Result<Vec<Host>, Error> {
    text.split(',')
        .enumerate()
        .map(|(index, text)| parse_host(index + 1, text.trim_ascii()))
        .collect()
}

/// Errors identify the host by position, because its text may contain a misplaced password.
fn parse_host(position: usize, text: &str) -> Result<Host, Error> {
    if text.contains('@') {
        return Err(invalid(format!(
            "host {position} contains `@`; expected host[:port], with the user and password set \
             separately"
        )));
    }

    let (name, suffix) = split_name(position, text)?;
    let port = parse_port(position, suffix)?;

    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':');
    if name.is_empty() || !name.chars().all(is_allowed) {
        return Err(invalid(format!(
            "host {position} of the store URL is neither a name nor an address; expected \
             host[:port][,host...]"
        )));
    }
    Ok(Host { name: name.to_owned(), port })
}

/// Returns the name or address, without any brackets, and the text that follows it.
fn split_name(position: usize, text: &str) -> Result<(&str, &str), Error> {
    let Some(bracketed) = text.strip_prefix('[') else {
        let end = text.find(':').unwrap_or(text.len());
        return Ok(text.split_at(end));
    };

    match bracketed.split_once(']') {
        Some((address, suffix)) if address.parse::<Ipv6Addr>().is_ok() => Ok((address, suffix)),
        _ => Err(invalid(format!(
            "host {position} of the store URL is not an IPv6 address in brackets"
        ))),
    }
}

/// Parses the optional `:port` that follows a name.
fn parse_port(position: usize, suffix: &str) -> Result<u16, Error> {
    if suffix.is_empty() {
        return Ok(DEFAULT_PORT);
    }
    let Some(number) = suffix.strip_prefix(':') else {
        return Err(invalid(format!(
            "host {position} of the store URL has text after the closing bracket"
        )));
    };

    match number.parse::<u16>() {
        Ok(port) if port > 0 => Ok(port),
        _ => Err(invalid(format!(
            "host {position} of the store URL: the port is not a number from 1 to 65535 (an IPv6 \
             address must be written in brackets, and a user must be followed by `@`)"
        ))),
    }
}

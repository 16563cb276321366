//! Contact points: `host[:port]`.

use std::fmt;
use std::net::Ipv6Addr;

use crate::error::{Error, invalid};

/// The CQL port of Cassandra and ScyllaDB.
pub(crate) const DEFAULT_PORT: u16 = 9042;

/// A contact point: a name or an address, and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) port: u16,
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
    text.split(',').enumerate().map(|(index, text)| host(index + 1, text.trim_ascii())).collect()
}

/// Errors identify the host by position, because its text may contain a misplaced password.
fn host(position: usize, text: &str) -> Result<Host, Error> {
    if text.contains('@') {
        return Err(invalid(format!(
            "host {position} contains `@`; expected host[:port], with the user and password set \
             separately"
        )));
    }
    let (name, port) = match text.strip_prefix('[') {
        Some(bracketed) => {
            let (name, port) = bracketed.split_once(']').unwrap_or(("", ""));
            if name.parse::<Ipv6Addr>().is_err() {
                return Err(invalid(format!(
                    "host {position} of the store URL is not an IPv6 address in brackets"
                )));
            }
            (name, port)
        }
        None => text.find(':').map_or((text, ""), |at| text.split_at(at)),
    };
    let port = match port.strip_prefix(':') {
        None if port.is_empty() => DEFAULT_PORT,
        Some(number) => number.parse().ok().filter(|port| *port > 0).ok_or_else(|| {
            invalid(format!(
                "host {position} of the store URL: the port is not a number from 1 to 65535 \
                     (an IPv6 address must be written in brackets, and a user must be followed by \
                     `@`)"
            ))
        })?,
        None => {
            let message = format!(
                "host {position} of the store URL has text after the closing \
                bracket"
            );
            return Err(invalid(message));
        }
    };
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':');
    if name.is_empty() || !name.chars().all(is_allowed) {
        return Err(invalid(format!(
            "host {position} of the store URL is neither a name nor an address; expected \
             host[:port][,host...]"
        )));
    }
    let name = name.to_owned();
    Ok(Host { name, port })
}

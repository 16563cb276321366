//! Names that a node's TLS certificate may be issued for.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use crate::error::{Error, invalid};

const MAX_NAME_LENGTH: usize = 253;
const MAX_LABEL_LENGTH: usize = 63;

/// An accepted name, in lowercase and without a trailing dot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NamePattern {
    Ip(IpAddr),
    Dns(String),
    /// Any name exactly one label below this domain, written `*.DOMAIN`.
    Wildcard(String),
}

impl FromStr for NamePattern {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        if let Ok(address) = text.parse() {
            return Ok(Self::Ip(address));
        }

        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        match name.strip_prefix("*.") {
            Some(domain) if is_dns_name(domain) && domain.contains('.') => {
                Ok(Self::Wildcard(domain.to_owned()))
            }
            None if is_dns_name(&name) => Ok(Self::Dns(name)),
            _ => Err(invalid(
                "invalid `server_name`; expected a DNS name or IP address without a port, or `*.` \
                 and a domain of at least two labels, such as *.db.example.com",
            )),
        }
    }
}

fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=MAX_LABEL_LENGTH).contains(&label.len())
            && label.trim_matches('-') == label
            && label.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
    };

    // A numeric last label means a mistyped IP address.
    let last_label = name.rsplit('.').next().unwrap_or(name);
    let is_numeric = last_label.chars().all(|c| c.is_ascii_digit());
    name.len() <= MAX_NAME_LENGTH && name.split('.').all(is_label) && !is_numeric
}

impl fmt::Display for NamePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ip(address) => address.fmt(f),
            Self::Dns(name) => f.write_str(name),
            Self::Wildcard(domain) => write!(f, "*.{domain}"),
        }
    }
}

#[cfg(all(test, feature = "tls"))]
mod tests {
    use proptest::prelude::*;
    use rustls::pki_types::ServerName;

    use super::*;

    proptest! {
        #[test]
        fn exact_names_agree_with_rustls(text in "[aZ0_.:é -]{0,8}|(a{61,64}\\.){1,4}b{0,3}") {
            let is_valid = ServerName::try_from(text.strip_suffix('.').unwrap_or(&text)).is_ok();
            if text.parse::<NamePattern>().is_ok() {
                prop_assert!(is_valid);
            } else {
                prop_assert!(ServerName::try_from(text.as_str()).is_err());
            }
        }

        #[test]
        fn display_round_trips(text in "(\\*\\.)?([aZ][a0_]{0,2}\\.){1,3}Com\\.?|::[1-9]") {
            let pattern: NamePattern = text.parse().unwrap();
            prop_assert_eq!(pattern.to_string(), text.trim_end_matches('.').to_lowercase());
        }
    }
}

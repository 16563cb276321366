//! Chooses the TLS mode of a URL, which is never weaker than any of its parameters asks.
//!
//! Unless the user has chosen a mode, a password leaves this host only for a verified server.

use std::fs;

use super::{Environment, InvalidUrl, Parameters, invalid};
use crate::store::sql::relay::{Identity, Trust};
use crate::text::{SqlUrl, read_pem};

/// Parts of the names and values with which other drivers ask for TLS.
const TLS_WORDS: [&str; 8] =
    ["ssl", "tls", "cert", "encrypt", "secure", "truststore", "require", "verify"];
/// Values with which a parameter demands nothing.
const OPTIONAL: [&str; 10] =
    ["0", "false", "no", "off", "none", "disable", "disabled", "allow", "prefer", "preferred"];

/// What a connection guarantees, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Disabled,
    Preferred,
    Required,
    VerifyCa,
    VerifyFull,
}

impl Mode {
    const ALL: [Self; 5] =
        [Self::Disabled, Self::Preferred, Self::Required, Self::VerifyCa, Self::VerifyFull];

    fn name(self, url: SqlUrl<'_>) -> &'static str {
        let (postgres, mysql) = match self {
            Self::Disabled => ("disable", "DISABLED"),
            Self::Preferred => ("prefer", "PREFERRED"),
            Self::Required => ("require", "REQUIRED"),
            Self::VerifyCa => ("verify-ca", "VERIFY_CA"),
            Self::VerifyFull => ("verify-full", "VERIFY_IDENTITY"),
        };
        if url.is_mysql() { mysql } else { postgres }
    }

    fn parse(url: SqlUrl<'_>, text: &str) -> Result<Self, InvalidUrl> {
        // Both modes accept either kind of connection, but the driver's `allow` never tries TLS.
        let text = if text.eq_ignore_ascii_case("allow") { "prefer" } else { text };

        let mode = Self::ALL.into_iter().find(|mode| mode.name(url).eq_ignore_ascii_case(text));
        mode.ok_or_else(|| {
            let names = Self::ALL.map(|mode| mode.name(url)).join(", ");
            invalid(format!("the TLS mode must be one of {names}"))
        })
    }
}

#[derive(Clone)]
pub(super) struct Tls {
    /// The driver's name for the mode.
    pub(super) mode: &'static str,
    /// Whether the CA file is given as `system`, which is not a path.
    #[cfg(feature = "postgres")]
    pub(super) trusts_only_system: bool,
    /// Whether the server's certificate must be that of its host.
    verifies_name: bool,
    /// Each of these is a path or the contents of a file, and is `None` if the mode ignores it.
    ca: Option<String>,
    certificate: Option<String>,
    key: Option<String>,
}

impl Tls {
    /// Determines the TLS mode and the files that it needs, from the URL or else the `environment`.
    /// Fails if an unknown or overridden parameter asks for more security than that mode gives.
    /// The `default` applies if neither has a mode.
    pub(super) fn new(
        url: SqlUrl<'_>,
        parameters: &Parameters,
        environment: Environment<'_>,
        default: Mode,
    ) -> Result<Self, InvalidUrl> {
        let setting = |name, variable| {
            parameters.tls_file(name).map(str::to_owned).or_else(|| environment(variable))
        };
        let ca = setting("ssl-ca", "PGSSLROOTCERT");
        let trusts_only_system = !url.is_mysql() && ca.as_deref() == Some("system");

        // As in libpq, naming the trusted certificates turns on verification.
        let mut mode = requested(url, parameters, environment, default)?;
        if trusts_only_system {
            mode = Mode::VerifyFull;
        } else if mode == Mode::Required && ca.is_some() {
            mode = Mode::VerifyCa;
        }
        check_demands(url, parameters, mode)?;

        let file = |name, variable| setting(name, variable).filter(|_| mode >= Mode::Required);
        Ok(Self {
            mode: mode.name(url),
            #[cfg(feature = "postgres")]
            trusts_only_system,
            verifies_name: mode == Mode::VerifyFull,
            ca: file("ssl-ca", "PGSSLROOTCERT").filter(|_| !trusts_only_system),
            certificate: file("sslcert", "PGSSLCERT"),
            key: file("sslkey", "PGSSLKEY"),
        })
    }

    /// Fails if a file cannot be read or is too large. The driver would report a network error
    /// without its name, or run out of memory.
    pub(super) fn check_files(&self) -> Result<(), InvalidUrl> {
        for (description, setting) in self.files() {
            // A pipe can be read only once.
            let is_special =
                |path: &str| fs::metadata(path).is_ok_and(|it| !it.is_file() && !it.is_dir());
            if let Some(setting) = setting.filter(|path| !is_special(path)) {
                read(description, setting)?;
            }
        }
        Ok(())
    }

    /// Reads the certificates if a CA is named. It is then the only one that may be trusted.
    pub(super) fn private_trust(&self) -> Result<Option<Trust>, InvalidUrl> {
        if self.ca.is_none() {
            return Ok(None);
        }

        let [ca, certificate, key] = self
            .files()
            .map(|(description, setting)| setting.map(|it| read(description, it)).transpose());
        let client = match (certificate?, key?) {
            (Some(certificate), Some(key)) => Some(Identity { certificate, key }),
            (None, None) => None,
            _ => return Err(invalid("a client certificate needs both `sslcert` and `sslkey`")),
        };
        Ok(ca?.map(|ca| Trust { ca, verifies_name: self.verifies_name, client }))
    }

    /// Returns the description and the setting of each file.
    fn files(&self) -> [(&'static str, Option<&str>); 3] {
        [
            ("CA file", self.ca.as_deref()),
            ("client certificate", self.certificate.as_deref()),
            ("client key", self.key.as_deref()),
        ]
    }
}

/// Returns the PEM text of a setting, which may hold it instead of a path.
fn read(description: &str, setting: &str) -> Result<Vec<u8>, InvalidUrl> {
    if setting.contains("-----BEGIN") {
        return Ok(setting.into());
    }
    read_pem(setting.as_ref()).map_err(|error| {
        invalid(format!("cannot read the {description} {}: {error}", setting.escape_debug()))
    })
}

/// Returns the mode in the URL, or else that in the environment, or else `default`. Unless the URL
/// itself disables TLS, the result is at least the [`implied`] mode.
fn requested(
    url: SqlUrl<'_>,
    parameters: &Parameters,
    environment: Environment<'_>,
    default: Mode,
) -> Result<Mode, InvalidUrl> {
    let in_url = parameters.values("sslmode").last();
    let mode = match (in_url, environment("PGSSLMODE")) {
        (Some(text), _) => Mode::parse(url, text)?,
        (None, Some(text)) => Mode::parse(url, &text)?,
        (None, None) if parameters.tls_file("ssl-ca").is_some() => Mode::VerifyFull,
        (None, None) => default,
    };

    if in_url.is_some() && mode == Mode::Disabled {
        return Ok(Mode::Disabled);
    }
    Ok(mode.max(implied(url, parameters)))
}

/// Returns the weakest mode that uses the URL's certificates and obeys PostgreSQL's `ssl=true`.
fn implied(url: SqlUrl<'_>, parameters: &Parameters) -> Mode {
    let has_file = |name| parameters.tls_file(name).is_some();
    let asks_for_ssl = parameters.get("ssl") == Some("true");

    // The JDBC driver verifies the server in this case, although libpq does not.
    if asks_for_ssl && url.is_jdbc && parameters.get("sslmode").is_none() {
        Mode::VerifyFull
    } else if has_file("ssl-ca") {
        Mode::VerifyCa
    } else if asks_for_ssl || has_file("sslcert") || has_file("sslkey") {
        Mode::Required
    } else {
        Mode::Disabled
    }
}

/// Fails if an unknown or overridden parameter asks for more than `mode`.
fn check_demands(url: SqlUrl<'_>, parameters: &Parameters, mode: Mode) -> Result<(), InvalidUrl> {
    let mut all = Vec::new();
    for name in ["sslmode", "ssl", "tls-sni-servername"] {
        all.extend(parameters.values(name).map(|value| (name, value)));
    }
    for (name, value) in &parameters.unknown {
        all.push((name.as_str(), value.as_str()));
    }

    let Some((name, _)) = all.iter().find(|(name, value)| demand(name, value) > mode) else {
        return Ok(());
    };

    let advice = if url.is_mysql() {
        "use `ssl-mode=VERIFY_IDENTITY` and, for a private CA, `ssl-ca=FILE`"
    } else {
        "use `sslmode=verify-full` and, for a private CA, `sslrootcert=FILE`"
    };
    Err(invalid(format!("the TLS parameter `{name}` would be ignored; {advice}")))
}

/// Returns the weakest mode that satisfies a parameter. An unfamiliar one asks for the most.
fn demand(name: &str, value: &str) -> Mode {
    match (name.to_ascii_lowercase().as_str(), value.to_ascii_lowercase().as_str()) {
        (_, value) if OPTIONAL.contains(&value) => Mode::Disabled,
        ("sslmode" | "ssl-mode", "require" | "required")
        | ("ssl" | "tls" | "usessl" | "requiressl", "true" | "1")
        | ("sslsni" | "sslnegotiation" | "tls-sni-servername", _) => Mode::Required,
        (_, "verify-ca" | "verify_ca") => Mode::VerifyCa,
        (_, "require" | "required" | "verify-full" | "verify_identity") | ("ca", _) => {
            Mode::VerifyFull
        }
        _ if is_mentioned(name) => Mode::VerifyFull,
        _ => Mode::Disabled,
    }
}

/// Returns whether the name or the value of a parameter appears to be about TLS.
pub(super) fn is_mentioned(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    TLS_WORDS.iter().any(|word| text.contains(word))
}

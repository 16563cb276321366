//! Chooses the TLS mode of a URL, which is never weaker than any of its parameters asks.
//!
//! Unless the user has chosen a mode, a password leaves this host only for a verified server.

use std::{fs, io};

use super::{Environment, InvalidUrl, Parameters, invalid};
use crate::text::{SqlUrl, read_pem};

/// Parts of the names and values with which other drivers ask for TLS.
const TLS_WORDS: [&str; 8] =
    ["ssl", "tls", "cert", "encrypt", "secure", "truststore", "require", "verify"];
/// Values with which a parameter demands nothing.
const OPTIONAL: [&str; 10] =
    ["0", "false", "no", "off", "none", "disable", "disabled", "allow", "prefer", "preferred"];

/// A file that a TLS connection can read.
struct FileSetting {
    parameter: &'static str,
    variable: &'static str,
    /// The name of the file in messages.
    description: &'static str,
}

const FILES: [FileSetting; 3] = [
    FileSetting { parameter: "ssl-ca", variable: "PGSSLROOTCERT", description: "CA file" },
    FileSetting { parameter: "sslcert", variable: "PGSSLCERT", description: "client certificate" },
    FileSetting { parameter: "sslkey", variable: "PGSSLKEY", description: "client key" },
];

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
    /// Set if a CA is named, but any server with a publicly signed certificate would be accepted.
    pub(super) warning: Option<String>,
    /// The description and the path of each file that a connection reads.
    files: Vec<(&'static str, String)>,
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

        let mut files = Vec::new();
        for FileSetting { parameter, variable, description } in FILES {
            let Some(value) = setting(parameter, variable) else { continue };

            // Instead of a path, a setting may hold the word `system` or the file's contents.
            let is_system = parameter == "ssl-ca" && trusts_only_system;
            let is_path = !is_system && !value.contains("-----BEGIN");
            if is_path && mode >= Mode::Required {
                files.push((description, value));
            }
        }

        // The driver adds the CA to the system's roots, so only the host name excludes strangers.
        let accepts_others = ca.is_some() && !matches!(mode, Mode::Disabled | Mode::VerifyFull);

        Ok(Self {
            mode: mode.name(url),
            #[cfg(feature = "postgres")]
            trusts_only_system,
            warning: accepts_others.then(|| other_certificates_warning(url)),
            files,
        })
    }

    /// Fails if a file cannot be read or is too large. The driver would report a network error
    /// without its name, or run out of memory.
    pub(super) fn check_files(&self) -> Result<(), InvalidUrl> {
        for (description, path) in &self.files {
            check_readable(path).map_err(|error| {
                invalid(format!("cannot read the {description} {}: {error}", path.escape_debug()))
            })?;
        }
        Ok(())
    }
}

fn other_certificates_warning(url: SqlUrl<'_>) -> String {
    let parameter = if url.is_mysql() { "ssl-mode" } else { "sslmode" };
    format!(
        "a CA file is set for the SQL server, but a publicly signed certificate for any host is \
         accepted too; to verify the host name, use `{parameter}={}` in the URL",
        Mode::VerifyFull.name(url)
    )
}

fn check_readable(path: &str) -> io::Result<()> {
    match fs::metadata(path)? {
        metadata if metadata.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        metadata if metadata.is_file() => read_pem(path.as_ref()).map(drop),
        // Opening a pipe could block.
        _ => Ok(()),
    }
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

//! Parses the URL of a PostgreSQL, MySQL or MariaDB server, for sources and watermark stores.
//!
//! The driver ignores the parameters that it does not know. That is harmless unless they ask for
//! TLS, so those are rejected if the connection would be weaker than they ask.

#[cfg(all(test, feature = "sql"))]
mod tests;

#[cfg(feature = "mysql")]
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
#[cfg(feature = "postgres")]
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions as _, Error};
use url::Url;

/// Parts of the names and values with which other drivers ask for TLS.
const TLS_WORDS: [&str; 8] =
    ["ssl", "tls", "cert", "encrypt", "secure", "truststore", "require", "verify"];
/// Values with which a parameter demands nothing.
const OPTIONAL: [&str; 10] =
    ["0", "false", "no", "off", "none", "disable", "disabled", "allow", "prefer", "preferred"];

/// What a connection guarantees, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Tls {
    Optional,
    Required,
    VerifyCa,
    VerifyFull,
}

/// Parses the part of a PostgreSQL URL after its scheme.
#[cfg(feature = "postgres")]
pub fn postgres(rest: &str) -> Result<PgConnectOptions, Error> {
    let url = parse("postgres", rest)?;
    // PgBouncer rejects the `extra_float_digits` startup parameter, and no query reads floats.
    let mut options = PgConnectOptions::from_url(&url)?.extra_float_digits(None);
    let has_root = std::env::var_os("PGSSLROOTCERT").is_some_and(|file| !file.is_empty());
    let mut mode = match options.get_ssl_mode() {
        PgSslMode::Disable | PgSslMode::Allow | PgSslMode::Prefer => Tls::Optional,
        PgSslMode::Require if !has_root => Tls::Required,
        PgSslMode::Require | PgSslMode::VerifyCa => Tls::VerifyCa,
        PgSslMode::VerifyFull => Tls::VerifyFull,
    };
    if url.query_pairs().any(|(name, value)| name == "sslrootcert" && value == "system") {
        (options, mode) = (options.ssl_root_cert_from_pem(Vec::new()), Tls::VerifyFull);
    }
    let ca_names = ["sslrootcert", "ssl-root-cert", "ssl-ca"];
    Ok(match tls(&url, mode, &ca_names, "sslmode=verify-full")? {
        Tls::Optional => options,
        Tls::Required => options.ssl_mode(PgSslMode::Require),
        Tls::VerifyCa => options.ssl_mode(PgSslMode::VerifyCa),
        Tls::VerifyFull => options.ssl_mode(PgSslMode::VerifyFull),
    })
}

/// Parses the part of a MySQL or MariaDB URL after its scheme.
#[cfg(feature = "mysql")]
pub fn mysql(rest: &str) -> Result<MySqlConnectOptions, Error> {
    let url = parse("mysql", rest)?;
    let options = MySqlConnectOptions::from_url(&url)?;
    let mode = match options.get_ssl_mode() {
        MySqlSslMode::Disabled | MySqlSslMode::Preferred => Tls::Optional,
        MySqlSslMode::Required => Tls::Required,
        MySqlSslMode::VerifyCa => Tls::VerifyCa,
        MySqlSslMode::VerifyIdentity => Tls::VerifyFull,
    };
    Ok(match tls(&url, mode, &["ssl-ca", "sslca"], "ssl-mode=VERIFY_IDENTITY")? {
        Tls::Optional | Tls::VerifyFull => options,
        Tls::Required => options.ssl_mode(MySqlSslMode::Required),
        Tls::VerifyCa => options.ssl_mode(MySqlSslMode::VerifyCa),
    })
}

fn parse(scheme: &str, rest: &str) -> Result<Url, Error> {
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let authority = path.split('/').nth(2).unwrap_or_default();
    if authority.rsplit('@').next().is_some_and(|host| host.contains(',')) {
        return Err(invalid("it lists several hosts; name one host that leads to the primary"));
    }
    // Many tools add a slash to the path.
    let url = format!("{scheme}:{}?{query}", path.trim_end_matches('/'));
    let url = Url::parse(&url).map_err(|error| invalid(&error.to_string()))?;
    // The path and the fragment are not decoded, so an escape may hide a name.
    let is_misplaced =
        |text: &str| text.contains('=') && (mentions_tls(text) || text.contains('%'));
    if is_misplaced(url.path())
        || url.fragment().is_some_and(is_misplaced)
        || url.query_pairs().any(|(_, value)| value.split(['?', ';']).skip(1).any(is_misplaced))
    {
        return Err(invalid("its parameters must start with `?` and be separated by `&`"));
    }
    Ok(url)
}

/// Strengthens `mode` to use the URL's certificates, and fails if another parameter asks for more.
fn tls(url: &Url, mode: Tls, ca_names: &[&str], advice: &str) -> Result<Tls, Error> {
    let (mut implied, mut is_disabled, mut demands) = (Tls::Optional, false, Vec::new());
    for (name, value) in url.query_pairs() {
        let value = value.to_ascii_lowercase();
        if matches!(&*name, "sslmode" | "ssl-mode") {
            is_disabled = value.starts_with("disable");
        }
        let needed = match &*name {
            "sslcert" | "ssl-cert" | "sslkey" | "ssl-key" => Tls::Required,
            name if ca_names.contains(&name) => Tls::VerifyCa,
            _ => {
                demands.push((demand(&name.to_ascii_lowercase(), &value), name));
                continue;
            }
        };
        if !value.is_empty() {
            implied = implied.max(needed);
        }
    }
    let mode = if is_disabled { mode } else { mode.max(implied) };
    let Some((_, name)) = demands.iter().find(|(demand, _)| *demand > mode) else {
        return Ok(mode);
    };
    Err(invalid(&format!(
        "the TLS parameter `{}` would be ignored; use `{advice}` and, for a private CA, `{}=FILE`",
        name.escape_debug(),
        ca_names[0]
    )))
}

/// Returns what a lowercase parameter asks for. An unfamiliar TLS parameter asks for the most.
fn demand(name: &str, value: &str) -> Tls {
    match (name, value) {
        _ if OPTIONAL.contains(&value) => Tls::Optional,
        ("sslmode" | "ssl-mode", "require" | "required")
        | ("ssl" | "tls" | "usessl" | "requiressl", "true" | "1")
        | ("sslsni" | "sslnegotiation" | "tls-sni-servername", _) => Tls::Required,
        (_, "verify-ca" | "verify_ca") => Tls::VerifyCa,
        (_, "require" | "required" | "verify-full" | "verify_identity") | ("ca", _) => {
            Tls::VerifyFull
        }
        _ if mentions_tls(name) => Tls::VerifyFull,
        _ => Tls::Optional,
    }
}

fn mentions_tls(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    TLS_WORDS.iter().any(|word| text.contains(word))
}

fn invalid(why: &str) -> Error {
    Error::Configuration(why.into())
}

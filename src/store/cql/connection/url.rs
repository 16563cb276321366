//! Cluster URL parsing. Errors never quote text that could be a password.

use std::net::SocketAddr;
use std::time::Duration;

use percent_encoding::percent_decode_str;

use super::options::CqlOptions;
use crate::error::{Error, invalid};
use crate::text;

const SYNTAX: &str = "cassandra://[user@]host[:port][,host...]/keyspace[?name=value&...]";
const SCHEMES: [&str; 2] = ["cassandra", "scylla"];
const PARAMETERS: [&str; 9] =
    ["dc", "tls", "ca", "cert", "key", "server_name", "prefix", "request_timeout", "map"];

impl CqlOptions {
    /// Parses `cassandra://[user@]host[:port][,host...]/keyspace[?name=value&...]`. The `scylla://`
    /// scheme is equivalent.
    ///
    /// | parameter | default | meaning |
    /// |---|---|---|
    /// | `dc` | none | [`datacenter`](Self::datacenter) |
    /// | `tls` | none | `true`, `verify-full` or [`verify-ca`](Self::tls_verify_ca), with `ca`; or [`false`](Self::no_tls) |
    /// | `ca`, `cert`, `key` | none | PEM files: [`tls`](Self::tls) and [`client_certificate`](Self::client_certificate) |
    /// | `server_name` | none | [`tls_server_name`](Self::tls_server_name), `NAME,...` |
    /// | `prefix` | none | [`prefix`](Self::prefix) |
    /// | `request_timeout` | `3s` | [`request_timeout`](Self::request_timeout), such as `500ms`, `2.5s` or `1m` |
    /// | `map` | none | [`map_address`](Self::map_address), `PRIVATE:PORT=PUBLIC:PORT,...` |
    ///
    /// The user, keyspace and values may be percent-encoded. Passwords are rejected, because URLs
    /// end up in logs, process lists and shell history; use [`password`](Self::password).
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`], without quoting text that could be a password.
    pub fn from_url(url: &str) -> Result<Self, Error> {
        let url = text::value(url)
            .map_err(|why| invalid(format!("the store URL {why}; expected {SYNTAX}")))?;

        let (scheme, rest) = split_scheme(url)?;
        let (user, rest) = split_user(rest)?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        if path.is_empty() {
            return Err(invalid(format!("the store URL names no keyspace; expected {SYNTAX}")));
        }
        // Many tools append a trailing slash.
        let keyspace = path.strip_suffix('/').unwrap_or(path);

        let mut options = CqlOptions::new(hosts, &decode(keyspace, "the keyspace")?)?;
        options.scheme = scheme;
        options.user = user;
        apply_parameters(options, parse_parameters(query)?)
    }
}

fn split_scheme(url: &str) -> Result<(&'static str, &str), Error> {
    if let Some((scheme, rest)) = url.split_once("://")
        && let Some(known) = SCHEMES.into_iter().find(|known| known.eq_ignore_ascii_case(scheme))
    {
        return Ok((known, rest));
    }
    Err(invalid(format!(
        "the store URL does not begin with cassandra:// or scylla://; expected {SYNTAX}"
    )))
}

/// Splits off the user at the last `@`, since a misplaced password may itself contain `@`.
fn split_user(rest: &str) -> Result<(Option<String>, &str), Error> {
    let Some((user, rest)) = rest.rsplit_once('@') else {
        return Ok((None, rest));
    };

    if user.contains(':') {
        return Err(invalid(
            "the store URL contains a password; use LSEQ_PASSWORD or LSEQ_PASSWORD_FILE instead \
             (in Rust, `CqlOptions::password`), and write `@` in a parameter as %40",
        ));
    }
    if user.is_empty() || user.contains(['/', '?', '#']) {
        return Err(invalid(
            "the user in the store URL is empty, or has a `/`, `?` or `#` that is not \
             percent-encoded",
        ));
    }
    Ok((Some(decode(user, "the user")?), rest))
}

/// Returns the lowercase name and the decoded value of each parameter.
fn parse_parameters(query: &str) -> Result<Vec<(&'static str, String)>, Error> {
    let mut parsed: Vec<(&str, String)> = Vec::new();
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    for (index, pair) in pairs.enumerate() {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let Some(known) = PARAMETERS.into_iter().find(|known| known.eq_ignore_ascii_case(name))
        else {
            return Err(unknown_parameter(index + 1, name));
        };
        if parsed.iter().any(|(earlier, _)| *earlier == known) {
            return Err(invalid(format!(
                "the store URL has the parameter `{known}` twice: keep one of them"
            )));
        }

        let value = decode(value, known)?;
        if value.is_empty() {
            return Err(invalid(format!(
                "the parameter `{known}` of the store URL is empty: write {known}=VALUE or leave \
                 it out"
            )));
        }
        parsed.push((known, value));
    }
    Ok(parsed)
}

fn unknown_parameter(position: usize, name: &str) -> Error {
    let known = PARAMETERS.join(", ");
    if ["password", "pass", "passwd", "pwd"].contains(&name) {
        return invalid(
            "the store URL has a password parameter; use LSEQ_PASSWORD or LSEQ_PASSWORD_FILE \
             instead (in Rust, `CqlOptions::password`)",
        );
    }
    invalid(format!("parameter {position} of the store URL is unknown; expected one of {known}"))
}

/// Applies the result of [`parse_parameters`] to `options`, and validates the combination.
fn apply_parameters(
    mut options: CqlOptions,
    parsed: Vec<(&str, String)>,
) -> Result<CqlOptions, Error> {
    let mut tls = TlsParameters::default();
    for (name, value) in parsed {
        match name {
            "dc" => options.datacenter = Some(value),
            "tls" => tls.mode = tls_mode(&value)?,
            "ca" => tls.ca = Some(value),
            "cert" => tls.cert = Some(value),
            "key" => tls.key = Some(value),
            "server_name" => {
                for server_name in value.split(',') {
                    options = options.tls_server_name(server_name.trim_ascii())?;
                }
            }
            "prefix" => options = options.prefix(&value)?,
            "request_timeout" => options.request_timeout = duration(&value)?,
            // Only `map` remains of the known parameters.
            _ => options = map_addresses(options, &value)?,
        }
    }

    let options = tls.apply(options)?;
    options.check()?;
    Ok(options)
}

/// The parameters that are valid only in combination.
#[derive(Default)]
struct TlsParameters {
    mode: TlsMode,
    ca: Option<String>,
    cert: Option<String>,
    key: Option<String>,
}

impl TlsParameters {
    fn apply(self, options: CqlOptions) -> Result<CqlOptions, Error> {
        let options = match (self.mode, self.ca) {
            (TlsMode::Unset, None) => options,
            (TlsMode::Off, None) => options.no_tls(),
            (TlsMode::Unset | TlsMode::Off, Some(_)) => {
                return Err(invalid("`ca` without TLS: add `tls=true`"));
            }
            (TlsMode::VerifyFull, Some(ca)) => options.tls(ca),
            (TlsMode::VerifyCa, Some(ca)) => options.tls_verify_ca(ca),
            (_, None) => {
                return Err(invalid(
                    "`tls` needs `ca=FILE`, the certificate authority of the cluster (PEM)",
                ));
            }
        };

        match (self.cert, self.key) {
            (Some(cert), Some(key)) => Ok(options.client_certificate(cert, key)),
            (None, None) => Ok(options),
            _ => Err(invalid(
                "only one of `cert` and `key` is set; a client certificate needs both PEM files",
            )),
        }
    }
}

#[derive(Default)]
enum TlsMode {
    #[default]
    Unset,
    Off,
    VerifyFull,
    VerifyCa,
}

fn tls_mode(value: &str) -> Result<TlsMode, Error> {
    match value.to_ascii_lowercase().as_str() {
        "false" => Ok(TlsMode::Off),
        "true" | "verify-full" => Ok(TlsMode::VerifyFull),
        "verify-ca" => Ok(TlsMode::VerifyCa),
        _ => Err(invalid(
            "invalid `tls` in the store URL; expected tls=true or tls=false, or tls=verify-ca to \
             skip the name check",
        )),
    }
}

fn duration(value: &str) -> Result<Duration, Error> {
    text::duration(value)
        .map_err(|error| invalid(format!("`request_timeout` in the store URL: {error}")))
}

fn map_addresses(mut options: CqlOptions, value: &str) -> Result<CqlOptions, Error> {
    for pair in value.split(',') {
        let Some((private, public)) = address_pair(pair) else {
            return Err(invalid(
                "invalid `map` in the store URL; expected PRIVATE:PORT=PUBLIC:PORT[,...] with IP \
                 addresses, not host names",
            ));
        };
        options = options.map_address(private, public);
    }
    Ok(options)
}

fn address_pair(text: &str) -> Option<(SocketAddr, SocketAddr)> {
    let (private, public) = text.split_once('=')?;
    Some((private.parse().ok()?, public.parse().ok()?))
}

/// Decodes percent-encoding. Unlike in HTML forms, `+` is literal.
fn decode(text: &str, what: &str) -> Result<String, Error> {
    // `percent_decode_str` passes malformed escapes through unchanged.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    match percent_decode_str(text).decode_utf8() {
        Ok(decoded) if text.split('%').skip(1).all(is_escape) => Ok(decoded.into_owned()),
        _ => Err(invalid(format!(
            "{what} in the store URL is not percent-encoded UTF-8; write a literal `%` as %25"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use proptest::strategy::Strategy as _;

    use super::*;

    fn error_for(url: &str) -> String {
        match CqlOptions::from_url(url) {
            Ok(options) => panic!("{url} was accepted as {options:?}"),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn parses_every_parameter() {
        let url = "scylla://o%27brien@db1,db2:9142,[fd00::1]:9043/shop\
            ?dc=eu%20west&tls=true&ca=/etc/ca.pem\
            &cert=/c.pem&key=/k.pem&prefix=x_&request_timeout=1500ms\
            &map=10.0.0.1:9042=127.0.0.1:9142,[fd00::1]:9042=[::1]:9242";
        let options = CqlOptions::from_url(url).unwrap();
        assert_eq!(options.location(), "scylla://db1,db2:9142,[fd00::1]:9043/shop?prefix=x_");
        assert_eq!(options.user.as_deref(), Some("o'brien"));
        assert_eq!(options.datacenter.as_deref(), Some("eu west"));
        assert_eq!(options.request_timeout, Duration::from_millis(1500));
        let tls = options.tls.unwrap();
        assert_eq!(tls.ca.to_str(), Some("/etc/ca.pem"));
        assert_eq!(tls.identity, Some(("/c.pem".into(), "/k.pem".into())), "both files");
        assert_eq!(options.addresses.len(), 2);
        let public = options.addresses[&"10.0.0.1:9042".parse().unwrap()];
        assert_eq!(public.to_string(), "127.0.0.1:9142");
    }

    #[test]
    fn minimal_url_uses_defaults() {
        let options = CqlOptions::from_url("cassandra://127.0.0.1/shop").unwrap();
        assert_eq!(options.location(), "cassandra://127.0.0.1/shop");
        assert_eq!(options.hosts[0].port, 9042);
        assert_eq!(options.request_timeout, Duration::from_secs(3));
        assert!(options.user.is_none() && options.tls.is_none());
    }

    #[test]
    fn tolerates_quotes_whitespace_and_letter_case() {
        let plain =
            CqlOptions::from_url("scylla://shop@db1,db2/ids?dc=Dc1&request_timeout=5s").unwrap();
        for url in [
            "\"scylla://shop@db1,db2/ids?dc=Dc1&request_timeout=5s\"\r\n",
            "Scylla://shop@db1, db2/ids/?DC=Dc1&Request_Timeout=5S",
            "\u{feff}SCYLLA://shop@db1,db2/ids/?&dc=Dc1&request_timeout=5s&",
        ] {
            assert_eq!(
                format!("{:?}", CqlOptions::from_url(url).unwrap()),
                format!("{plain:?}"),
                "{url}"
            );
        }
        let secured = "cassandra://db1/ids?tls=True&ca=/ca.pem";
        assert!(CqlOptions::from_url(secured).unwrap().tls.is_some());
    }

    #[test]
    fn request_timeout_accepts_minutes() {
        let options = CqlOptions::from_url("cassandra://db1/shop?request_timeout=1m").unwrap();
        assert_eq!(options.request_timeout, Duration::from_secs(60));
    }

    proptest::proptest! {
        #[test]
        fn tls_parameters_are_never_ignored(
            pairs in proptest::sample::subsequence(
                &["tls=true", "tls=false", "tls=verify-ca", "ca=x", "server_name=a,*.b.c"],
                0..=4,
            ).prop_shuffle(),
        ) {
            let url = format!("cassandra://db1/ids?{}", pairs.join("&"));
            let parsed = CqlOptions::from_url(&url).ok();
            let parsed = parsed.map(|it| it.tls.map(|it| (it.chain_only, it.server_names.len())));
            let mut sorted = pairs;
            sorted.sort_unstable();
            let expected = match sorted[..] {
                [] | ["tls=false"] => Some(None),
                ["ca=x", "tls=true"] => Some(Some((false, 0))),
                ["ca=x", "tls=verify-ca"] => Some(Some((true, 0))),
                ["ca=x", "server_name=a,*.b.c", "tls=true"] => Some(Some((false, 2))),
                _ => None,
            };
            proptest::prop_assert_eq!(parsed, expected);
        }

        #[test]
        fn errors_are_one_line_and_omit_credentials(at in 0..40usize, with in ".{0,3}") {
            let url = "cassandra://s3cret@db1:9042,[::1]/ids?dc=a&map=10.0.0.1:1=[::1]:2";
            let changed = [&url[..at], &with, &url[at..]].concat();
            if let Err(error) = CqlOptions::from_url(&changed) {
                let error = error.to_string();
                proptest::prop_assert!(!error.contains('\n'), "{error}");
                proptest::prop_assert!(!error.contains("s3cret"), "{error}");
            }
        }
    }

    #[test]
    fn password_in_url_is_rejected_without_leaking() {
        for url in [
            "cassandra://app:s3cret@db1/shop",
            "cassandra://app:s3cret/x@db1/shop",
            "cassandra://app:s3cret?x=1@db1/shop",
            "cassandra://app:s3cret@s3cret@db1/shop",
            "cassandra://app:9042/s3cret?s3cret=1@db1/shop",
            "cassandra://:s3cret@db1/shop",
            "cassandra://db1/shop?password=s3cret",
            "cassandra://s3cret/app@db1/shop",
            "cassandra://s3cret?x@db1/shop",
        ] {
            let error = error_for(url);
            assert!(!error.contains("s3cret"), "{url}: {error}");
        }
        assert!(error_for("cassandra://app:s3cret@db1/shop").contains("LSEQ_PASSWORD_FILE"));
    }

    #[test]
    fn password_beyond_loopback_requires_tls_or_an_opt_out() {
        for (rest, is_allowed) in [
            ("app@db1/shop", false),
            ("app@10.0.0.1/shop", false),
            ("app@127.0.0.1,db1/shop", false),
            ("app@localhost.example.com/shop", false),
            ("app@127.0.0.2,[::1],LocalHost:9142/shop", true),
            ("app@db1/shop?tls=false", true),
            ("app@db1/shop?tls=true&ca=x", true),
            ("app@db1/shop?tls=verify-ca&ca=x", true),
            ("db1/shop", true),
        ] {
            let options = CqlOptions::from_url(&format!("cassandra://{rest}")).unwrap();
            for options in [options.clone().password("s3cret"), options.password_file("file")] {
                let error = options.check().err().map(|error| error.to_string());
                assert_eq!(error.is_none(), is_allowed, "{rest}");
                assert!(error.is_none_or(|error| error.contains("or `tls=false`")));
            }
        }
    }

    #[test]
    fn password_in_hosts_is_rejected_without_leaking() {
        let error = CqlOptions::new("app:s3cret@db1", "shop").unwrap_err().to_string();
        assert!(error.contains("separately") && !error.contains("s3cret"), "{error}");
    }

    #[test]
    fn debug_output_hides_the_password() {
        let options = CqlOptions::from_url("cassandra://app@db1/shop").unwrap().password("s3cret");
        let shown = format!("{options:?} {options:#?}");
        assert!(!shown.contains("s3cret") && shown.contains("***"), "{shown}");
    }

    #[test]
    fn invalid_urls_have_specific_errors() {
        for (url, hint) in [
            ("", "cassandra://[user@]host"),
            ("db1/shop", "does not begin with cassandra://"),
            ("postgres://db1/shop", "does not begin with cassandra://"),
            ("cassandra://db1", "names no keyspace"),
            ("cassandra://db1/", "names no keyspace"),
            ("cassandra:///shop", "neither a name nor an address"),
            ("cassandra://db1,,db2/shop", "neither a name nor an address"),
            ("cassandra://db 1/shop", "neither a name nor an address"),
            ("cassandra://db1:/shop", "1 to 65535"),
            ("cassandra://db1:0/shop", "1 to 65535"),
            ("cassandra://db1:65536/shop", "1 to 65535"),
            ("cassandra://::1/shop", "written in brackets"),
            ("cassandra://[::1/shop", "not an IPv6 address in brackets"),
            ("cassandra://[::1]9042/shop", "text after the closing bracket"),
            ("cassandra://@db1/shop", "the user in the store URL is empty"),
            ("cassandra://db1/my-shop", "start with a letter"),
            ("cassandra://db1/shop/x", "start with a letter"),
            ("cassandra://db1/1shop", "start with a letter"),
            ("cassandra://db1/shop#x", "start with a letter"),
            ("cassandra://db1/sh%6", "percent-encoded"),
            ("cassandra://db1/sh%ff", "percent-encoded"),
            ("cassandra://db1/shop?datacenter=x", "expected one of dc, tls, ca"),
            ("cassandra://db1/shop?dc=a&dc=b", "twice"),
            ("cassandra://db1/shop?dc=", "is empty"),
            ("cassandra://db1/shop?dc", "is empty"),
            ("cassandra://db1/shop?tls=yes", "tls=true or tls=false"),
            ("cassandra://db1/shop?tls=true", "needs `ca=FILE`"),
            ("cassandra://db1/shop?ca=x", "add `tls=true`"),
            ("cassandra://db1/shop?tls=true&ca=x&cert=y", "needs both"),
            ("cassandra://db1/shop?cert=x&key=y", "needs TLS"),
            ("cassandra://db1/shop?tls=verify-ca", "needs `ca=FILE`"),
            ("cassandra://db1/shop?server_name=db", "`server_name` needs TLS"),
            ("cassandra://db1/shop?tls=verify-ca&ca=x&server_name=db", "does not check names"),
            ("cassandra://db1/shop?server_name=*", "invalid `server_name`"),
            ("cassandra://db1/shop?server_name=*.com", "invalid `server_name`"),
            ("cassandra://db1/shop?server_name=db*.example.com", "invalid `server_name`"),
            ("cassandra://db1/shop?server_name=db:9042", "invalid `server_name`"),
            ("cassandra://db1/shop?server_name=db,", "invalid `server_name`"),
            ("cassandra://db1/shop?prefix=1", "start with a letter"),
            ("cassandra://db1/shop?request_timeout=3", "a number and a unit"),
            ("cassandra://db1/shop?request_timeout=1ms", "between 100 ms and 5 min"),
            ("cassandra://db1/shop?map=a:1=b:2", "PRIVATE:PORT=PUBLIC:PORT"),
        ] {
            let error = error_for(url);
            assert!(error.contains(hint), "{url}: {error}");
            assert!(!error.contains('\n'), "{url}: {error}");
        }
    }
}

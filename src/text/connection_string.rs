//! Recognizes SQL URLs and the passwords in connection strings, even in a build without a driver.

/// The ends of the names under which drivers take a password.
const PASSWORD_NAMES: [&str; 3] = ["password", "passwd", "pwd"];

/// The URL of a PostgreSQL, MySQL or MariaDB server, split after its scheme.
#[derive(Clone, Copy)]
pub struct SqlUrl<'a> {
    /// `postgres`, `postgresql`, `mysql` or `mariadb`.
    pub scheme: &'static str,
    /// Whether the URL starts with `jdbc:`.
    pub is_jdbc: bool,
    /// Everything after the scheme's colon.
    pub rest: &'a str,
}

impl<'a> SqlUrl<'a> {
    /// Splits `url` if it has a SQL scheme. The scheme may also name a framework's driver, as in
    /// `jdbc:postgresql:` and `postgresql+psycopg:`.
    pub fn split(url: &'a str) -> Option<Self> {
        let (first, rest) = url.split_once(':')?;
        let is_jdbc = first.eq_ignore_ascii_case("jdbc");
        let (scheme, rest) = if is_jdbc { rest.split_once(':')? } else { (first, rest) };

        let scheme = scheme.to_ascii_lowercase();
        let scheme = match scheme.split_once('+').unwrap_or((&scheme, "")) {
            // This is not a driver: the host is the name of a DNS record that lists the servers.
            (_, "srv") => return None,
            ("postgres", _) => "postgres",
            ("postgresql", _) => "postgresql",
            ("mysql" | "mysql2", _) => "mysql",
            ("mariadb", _) => "mariadb",
            _ => return None,
        };
        Some(Self { scheme, is_jdbc, rest })
    }

    /// Returns whether the server is MySQL or MariaDB.
    pub fn is_mysql(self) -> bool {
        matches!(self.scheme, "mysql" | "mariadb")
    }
}

/// Returns whether `host` is `localhost` or a loopback address. Other names are not resolved,
/// because they can lead elsewhere at the next connection.
#[cfg(any(feature = "cassandra", feature = "mysql", feature = "postgres"))]
pub(crate) fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|it| it.to_canonical().is_loopback())
}

/// Returns whether a URL or another connection string contains a password.
pub fn has_password(text: &str) -> bool {
    credentials(text).is_some() || password_parameter(text).is_some()
}

/// Returns the `user:password` part of a URL, or of a connection string of Go's MySQL driver.
///
/// Matches up to the last `@`, so that passwords that are not percent-encoded are found too.
pub fn credentials(url: &str) -> Option<&str> {
    let (credentials, _) = match url.split_once("://") {
        Some((_, rest)) if SqlUrl::split(url).is_some() => without_query(rest).rsplit_once('@')?,
        Some((_, rest)) => rest.rsplit_once('@')?,
        None => url.rsplit_once("@tcp(").or_else(|| url.rsplit_once("@unix("))?,
    };
    credentials.contains(':').then_some(credentials)
}

/// Removes a query such as `?user=name@project`, unless it may be the end of a password.
fn without_query(rest: &str) -> &str {
    let Some((address, query)) = rest.split_once('?') else { return rest };

    let authority = address.split('/').next().unwrap_or_default();
    let ipv6 = authority.split_once(']').filter(|(before, _)| before.starts_with('['));
    let after_ipv6 = ipv6.map_or(authority, |(_, after)| after);
    let (_, port) = after_ipv6.split_once(':').unwrap_or_default();
    let has_valid_port = port.bytes().all(|byte| byte.is_ascii_digit());

    let mut names = query.split('&').filter_map(|parameter| parameter.split('=').next());
    if has_valid_port && names.all(|name| !name.contains('@')) { address } else { rest }
}

/// Finds the first parameter such as `password=`. Returns that text, and everything after it,
/// because each driver has its own rules for where a value ends.
pub fn password_parameter(text: &str) -> Option<(&str, &str)> {
    let lowercase = text.to_ascii_lowercase();
    lowercase.match_indices('=').find_map(|(equals, _)| {
        let before = lowercase[..equals].trim_end();
        let start = PASSWORD_NAMES.iter().find_map(|name| before.strip_suffix(name))?.len();
        Some((&text[start..=equals], &text[equals + 1..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_unencoded_passwords() {
        for (url, found) in [
            ("cassandra://shop:secret@host/ids", Some("shop:secret")),
            ("cassandra://:secret@host/ids", Some(":secret")),
            ("cassandra://shop:a/b?c#d@e f@host/ids", Some("shop:a/b?c#d@e f")),
            ("--store=scylla://shop:secret@host/ids", Some("shop:secret")),
            ("postgres://shop:a/b?c=d@host/ids", Some("shop:a/b?c=d")),
            ("postgres://shop:12?c@host/ids", Some("shop:12?c")),
            ("shop:secret@tcp(host)/ids", Some("shop:secret")),
            ("postgres://host:5432/ids?user=name@project.iam", None),
            ("postgres:///ids?host=/cloudsql/a:b:c&user=name@project.iam", None),
            ("cassandra://shop@host:9042/ids", None),
            ("cassandra://host:9042/ids?dc=dc1", None),
            ("sqlite:/tmp/a:b@c", None),
            ("orders", None),
        ] {
            assert_eq!(credentials(url), found, "{url}");
        }
    }
}

//! Which database, by its URL.

use std::path::Path;
use std::str::FromStr as _;

use lamport_seq::text;
use sqlx::mysql::MySqlConnectOptions;
use sqlx::postgres::PgConnectOptions;

use super::connection::{WRONG_PASSWORD, failure};
use super::csv::Csv;
use super::mysql::MySql;
use super::pgpass;
use super::postgres::Postgres;
use super::sqlite::Sqlite;
use super::{Database, Source, SourceOptions};
use crate::error::Error;

impl Source {
    /// How a source is written, for people who have to name one.
    pub const URLS: &str = "a source is postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE (MariaDB too), sqlite:FILE or \
         csv:FILE";

    /// Connects to `postgres://USER@HOST/DATABASE`, `mysql://USER@HOST/DATABASE` (MariaDB too), `sqlite:FILE` or
    /// `csv:FILE`.
    ///
    /// # Errors
    ///
    /// [`Invalid`](crate::ErrorKind::Invalid): the URL is of no kind that is known, or names no database.
    /// [`Unavailable`](crate::ErrorKind::Unavailable): the server does not answer.
    /// [`Refused`](crate::ErrorKind::Refused): it does not let the user in, or the file is not there.
    pub fn connect(
        url: &str,
        options: SourceOptions,
    ) -> impl Future<Output = Result<Self, Error>> + Send {
        Box::pin(Self::open(url, options))
    }

    async fn open(url: &str, options: SourceOptions) -> Result<Self, Error> {
        let (kind, rest) = split(url)?;
        let timeout = options.timeout;
        let database = match kind.as_str() {
            "postgres" | "postgresql" => Database::Postgres(postgres(rest, &options).await?),
            "mysql" | "mariadb" => Database::MySql(mysql(rest, &options).await?),
            "sqlite" => Database::Sqlite(Sqlite::open(rest, timeout)?),
            "csv" => Database::Csv(Csv::open(rest, timeout)?),
            _ => return Err(invalid("the source is of no kind that is known")),
        };
        Ok(Self { database, options })
    }
}

async fn postgres(rest: &str, options: &SourceOptions) -> Result<Postgres, Error> {
    let mut server = PgConnectOptions::from_str(&server_url("postgres", rest)).map_err(failure)?;
    if let Some(password) = &options.password {
        server = server.password(password);
    }
    let connected = Postgres::connect(server, options.timeout).await;
    connected.map_err(|error| {
        let is_own = options.password.is_none() && error.to_string() == WRONG_PASSWORD;
        match pgpass::problem().filter(|_| is_own) {
            Some(problem) => error.with_hint(problem),
            None => error,
        }
    })
}

async fn mysql(rest: &str, options: &SourceOptions) -> Result<MySql, Error> {
    let mut server = MySqlConnectOptions::from_str(&server_url("mysql", rest)).map_err(failure)?;
    if let Some(password) = &options.password {
        server = server.password(password);
    }
    if server.get_database().is_none() {
        return Err(invalid("the source's URL names no database"));
    }
    let connected = MySql::connect(&server, options.timeout).await;
    connected.map_err(|error| {
        if options.password.is_some() || error.to_string() != WRONG_PASSWORD {
            return error;
        }
        error.with_hint(
            "none was given: MYSQL_PWD holds it, or the file that LSEQ_SOURCE_PASSWORD_FILE names",
        )
    })
}

fn invalid(problem: impl Into<String>) -> Error {
    Error::invalid(problem).with_hint(Source::URLS)
}

/// The kind in small letters, and what follows it, without what files of variables leave around a URL. A file that is there
/// is meant under exactly its name.
fn split(given: &str) -> Result<(String, &str), Error> {
    if let Some((kind @ ("sqlite" | "csv"), file)) = given.split_once(':')
        && Path::new(file).exists()
    {
        return Ok((kind.to_owned(), file));
    }
    let url = text::value(given).map_err(|why| invalid(format!("the source's URL {why}")))?;
    let (kind, rest) = url.split_once(':').unwrap_or_default();
    Ok((kind.to_ascii_lowercase(), rest))
}

/// The URL of a server's database, without the `/` with which many tools end a path.
fn server_url(kind: &str, rest: &str) -> String {
    match rest.split_once('?') {
        Some((path, options)) => format!("{kind}:{}?{options}", path.trim_end_matches('/')),
        None => format!("{kind}:{}", rest.trim_end_matches('/')),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_taken_as_people_write_it() {
        for (given, kind, url) in [
            ("\"Postgres://shop@db1/shop/\"\r", "postgres", "postgres://shop@db1/shop"),
            ("mariadb://db1/shop/?charset=utf8", "mariadb", "mariadb://db1/shop?charset=utf8"),
            ("CSV:nowhere.csv\r\n", "csv", "csv:nowhere.csv"),
        ] {
            let (found, rest) = split(given).unwrap();
            assert_eq!((found.as_str(), server_url(kind, rest).as_str()), (kind, url));
        }
        for (given, why) in [("postgres://db1/${SHOP}", "a variable"), ("csv:a\u{200b}", "200b")] {
            let error = split(given).unwrap_err().to_string();
            assert!(error.starts_with("the source's URL holds ") && error.contains(why), "{error}");
        }
    }
}

//! Parses source URLs and connects to them.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::path::Path;

use lamport_seq::__private::sql::{self, InvalidUrl, ServerUrl};
use lamport_seq::__private::text::{self, SqlUrl};
use lamport_seq::__private::{Suggestion, boxed};

use super::connection::WRONG_PASSWORD;
use super::csv::Csv;
use super::mysql::MySql;
use super::postgres::Postgres;
#[cfg(feature = "sqlite")]
use super::sqlite::Sqlite;
use super::{Database, Driver, Source, SourceOptions};
use crate::error::Error;

impl Source {
    /// A description of the supported URL formats, for help and error messages.
    pub const URLS: &str = "a source is postgres://USER@HOST/DATABASE, \
         mysql://USER@HOST/DATABASE (MariaDB too), sqlite:FILE or csv:FILE";

    /// Connects to `postgres://USER@HOST/DATABASE`, `mysql://USER@HOST/DATABASE` (also MariaDB),
    /// `sqlite:FILE` or `csv:FILE`.
    ///
    /// # Errors
    ///
    /// - [`Invalid`](crate::ErrorKind::Invalid) if the scheme is unsupported or the database name
    ///   is missing.
    /// - [`Unavailable`](crate::ErrorKind::Unavailable) if the server does not respond.
    /// - [`Refused`](crate::ErrorKind::Refused) if authentication fails or the file does not exist.
    pub fn connect(
        url: &str,
        options: SourceOptions,
    ) -> impl Future<Output = Result<Self, Error>> + Send {
        Box::pin(async { Ok(Self { databases: vec![Database::open(url, options).await?] }) })
    }
}

/// Connects to the shards of a source: databases with the same tables that share one ID space.
///
/// # Errors
///
/// Those of [`Source::connect`], and [`Invalid`](crate::ErrorKind::Invalid) unless all shards are
/// the same kind of database.
pub async fn connect_shards(urls: &[String], options: SourceOptions) -> Result<Source, Error> {
    let mut databases = Vec::new();
    for url in urls {
        let not_read = format!("shard {} was not read", address(split(url)?.1));
        let shard = Database::open(url, options.clone()).await;
        databases.push(shard.map_err(|error| {
            let hint = error.hint().unwrap_or("nothing was changed: check its URL").to_owned();
            error.about(not_read).with_hint(hint)
        })?);
    }

    let kind = databases.first().map(|first| discriminant(&first.driver));
    if kind.is_none() || databases.iter().any(|own| Some(discriminant(&own.driver)) != kind) {
        return Err(invalid("all shards must be the same kind of database"));
    }
    Ok(Source { databases })
}

/// Removes the user and the parameters from what follows the scheme of a server's URL.
fn address(rest: &str) -> String {
    let Some(server) = rest.strip_prefix("//") else { return rest.to_owned() };
    let server = server.split('?').next().unwrap_or_default();
    server.rsplit('@').next().unwrap_or_default().to_owned()
}

impl Database {
    #[boxed]
    pub(super) async fn open(url: &str, options: SourceOptions) -> Result<Self, Error> {
        let (kind, rest) = split(url)?;
        let timeout = options.timeout;
        let driver = match kind.as_str() {
            "postgres" | "postgresql" => Driver::Postgres(postgres(url, &options).await?),
            "mysql" | "mariadb" => Driver::MySql(mysql(url, &options).await?),
            #[cfg(feature = "sqlite")]
            "sqlite" => Driver::Sqlite(Sqlite::open(rest, timeout)?),
            #[cfg(not(feature = "sqlite"))]
            "sqlite" => return Err(invalid("this build lacks the feature `sqlite`")),
            "csv" => Driver::Csv(Csv::open(rest, timeout)?),
            "cassandra" | "scylla" => return Err(needs_no_migration()),
            _ => return Err(invalid("unsupported source URL scheme")),
        };

        Ok(Self {
            driver,
            options,
            url: url.to_owned(),
            address: address(rest),
            counter_tables: BTreeMap::new(),
            gaps: BTreeMap::new(),
        })
    }
}

async fn postgres(url: &str, options: &SourceOptions) -> Result<Postgres, Error> {
    let server = parse(url)?.postgres(options.password.as_deref()).map_err(invalid_url)?;
    let connected = Postgres::connect(server, options.timeout).await;
    connected.map_err(|error| {
        if options.password.is_some() || error.to_string() != WRONG_PASSWORD {
            return error;
        }
        // The driver does not say whether it has found a password by itself.
        let hint = "the password is missing or wrong: set LSEQ_SOURCE_PASSWORD_FILE or PGPASSWORD";
        error.with_hint(sql::pgpass_problem().as_deref().unwrap_or(hint))
    })
}

async fn mysql(url: &str, options: &SourceOptions) -> Result<MySql, Error> {
    let server = parse(url)?.mysql(options.password.as_deref()).map_err(invalid_url)?;
    let connected = MySql::connect(server, options.timeout).await;
    connected.map_err(|error| {
        if options.password.is_some() || error.to_string() != WRONG_PASSWORD {
            return error;
        }
        error.with_hint("no password was provided: set MYSQL_PWD or LSEQ_SOURCE_PASSWORD_FILE")
    })
}

fn parse(input: &str) -> Result<ServerUrl, Error> {
    let url = ServerUrl::parse(trim(input)?).map_err(invalid_url)?;
    if url.has_database() { Ok(url) } else { Err(invalid("the source URL has no database name")) }
}

fn needs_no_migration() -> Error {
    let command = Suggestion::ContinueTable {
        name: "NAME",
        columns: &["KEYSPACE.TABLE.COLUMN".to_owned()],
        definition: None,
        is_per_key: false,
        has_gap: true,
    };
    Error::invalid("a table in Cassandra or ScyllaDB needs no migration").with_hint(format!(
        "with the store in the same cluster, stop whatever assigns the table's IDs now, and run \
         {command}. That leaves a gap of a million IDs after the table's last one, unless you add \
         --complete"
    ))
}

fn invalid_url(why: InvalidUrl) -> Error {
    invalid("invalid source URL").with_source(why)
}

fn invalid(problem: impl Into<String>) -> Error {
    Error::invalid(problem).with_hint(Source::URLS)
}

/// Splits a URL into its lowercase scheme and the rest, trimming the quotes and whitespace that
/// `.env` files leave. The name of an existing file is used verbatim.
fn split(input: &str) -> Result<(String, &str), Error> {
    if let Some((kind @ ("sqlite" | "csv"), file)) = input.split_once(':')
        && Path::new(file).exists()
    {
        return Ok((kind.to_owned(), file));
    }

    let url = trim(input)?;
    let (kind, rest) = match SqlUrl::split(url) {
        Some(url) => (url.scheme, url.rest),
        None => url.split_once(':').unwrap_or_default(),
    };
    Ok((kind.to_ascii_lowercase(), rest))
}

fn trim(input: &str) -> Result<&str, Error> {
    text::value(input).map_err(|why| invalid(format!("the source URL {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_case_and_quotes_are_normalized() {
        for (input, kind, rest) in [
            ("\"Postgres://shop@db1/shop\"\r", "postgres", "//shop@db1/shop"),
            ("CSV:nowhere.csv\r\n", "csv", "nowhere.csv"),
        ] {
            assert_eq!(split(input).unwrap(), (kind.to_owned(), rest));
        }
        for (input, why) in [("postgres://db1/${SHOP}", "variable"), ("csv:a\u{200b}", "200b")] {
            let error = split(input).unwrap_err().to_string();
            assert!(
                error.starts_with("the source URL contains ") && error.contains(why),
                "{error}"
            );
        }
    }
}

//! Classifies and explains the failures of a SQL watermark store.

use sqlx::error::DatabaseError;
#[cfg(feature = "mysql")]
use sqlx::mysql::MySqlDatabaseError;
use tracing::level_filters::{LevelFilter, STATIC_MAX_LEVEL};

use super::login;
use super::pgpass;
use crate::error::Suggestion;
use crate::store::{StoreError, StoreErrorKind, refused};
use crate::text;

const PASSWORD_HINT: &str = "check that its URL names the right user, and set \
    LSEQ_WATERMARK_PASSWORD or LSEQ_WATERMARK_PASSWORD_FILE to that user's password";

/// MySQL's error number for a wrong password.
const ACCESS_DENIED: u16 = 1045;
/// MySQL's error number for null in a `NOT NULL` column.
const NULL_REJECTED: u16 = 1048;
/// MySQL's error numbers for a server that is read-only or offline, or whose replication group has
/// lost it or is switching to another primary.
const NOT_PRIMARY_NUMBERS: [u16; 5] = [1290, 1836, 3032, 3100, 4094];
/// MySQL's error numbers for conflicts, full disks, connection limits, locks and timeouts. Most
/// of these are not in the [`TRANSIENT_CLASSES`].
const TRANSIENT_NUMBERS: [u16; 9] = [1020, 1021, 1040, 1114, 1203, 1205, 1226, 3024, 4031];

/// The SQLSTATE codes for a missing table, in PostgreSQL and in MySQL.
const MISSING_TABLE_CODES: [&str; 2] = ["42P01", "42S02"];
/// The SQLSTATE code for a write in a read-only transaction.
const READ_ONLY_CODE: &str = "25006";
/// The SQLSTATE classes of connection failures, deadlocks, lack of resources and interruptions.
const TRANSIENT_CLASSES: [&str; 6] = ["08", "40", "53", "55P03", "57", "70"];

/// Precedes the name of a subscription in the state of a server.
const SUBSCRIPTION: &str = "subscription ";

/// Returns whether `state` says that the server is not the primary.
pub(super) fn is_replica(state: &str) -> bool {
    state == "replica" || state.starts_with(SUBSCRIPTION)
}

/// Fails unless `state`, which the server returns with every request, is safe.
pub(super) fn check_state(state: &str) -> Result<(), StoreError> {
    if let Some(name) = state.strip_prefix(SUBSCRIPTION) {
        return Err(subscribed(name));
    }

    let (message, hint) = match state {
        "ok" => return Ok(()),
        // With a synchronous standby, only a warning shows that a commit has not reached it.
        "synchronous" => return check_sees_warnings(STATIC_MAX_LEVEL),
        "missing" => return Err(missing()),
        "replica" => return Err(not_primary("it is a replica or is read-only")),
        "unlogged" => (
            "the table `lseq_watermarks` is unlogged, so a crash would empty it",
            "in that database, run `ALTER TABLE lseq_watermarks SET LOGGED`",
        ),
        "engine" => (
            "the table `lseq_watermarks` does not use InnoDB, so a crash could lose watermarks",
            "in that database, run `ALTER TABLE lseq_watermarks ENGINE = InnoDB`",
        ),
        "unflushed" => (
            "the watermark store does not flush each commit, so a crash could lose watermarks",
            "set innodb_flush_log_at_trx_commit = 1 and sync_binlog = 1 on that server",
        ),
        "unsynced" => (
            "the watermark store does not sync its files, so a power loss could lose watermarks",
            "set fsync = on on that server, or use another server if its provider does not allow \
             that",
        ),
        _ => ("the watermark store sent an unexpected response", "check its URL"),
    };
    Err(refused(message).with_hint(hint))
}

/// Fails if the application has compiled out the log events by which the driver reports warnings.
fn check_sees_warnings(max_level: LevelFilter) -> Result<(), StoreError> {
    if max_level >= LevelFilter::WARN {
        return Ok(());
    }
    let message = "this build cannot see whether a commit has reached the synchronous standby";
    Err(refused(message).with_hint(
        "build the application without the features of `tracing` that remove warnings, such as \
         `release_max_level_error`",
    ))
}

pub(super) fn missing() -> StoreError {
    refused("the watermark store has no table `lseq_watermarks`").with_hint(format!(
        "check that its URL has the same database and user as that of the other clients. A new \
         table holds no evidence; to create it, run {}",
        Suggestion::Init
    ))
}

pub(super) fn invalid_url(why: impl std::fmt::Display) -> StoreError {
    refused(format!("invalid watermark store: {why}"))
}

/// Reports a problem that appears only when connecting, such as a missing certificate.
pub(super) fn unusable_url(why: impl std::fmt::Display) -> StoreError {
    refused(format!("cannot connect to the watermark store: {why}"))
        .with_hint("check the parameters of its URL, and that this user can read their files")
}

pub(super) fn no_driver() -> StoreError {
    // This module is built only with at least one of the two.
    let feature = if cfg!(feature = "postgres") { "mysql" } else { "postgres" };
    refused("this build has no driver for the database of the watermark store")
        .with_hint(format!("enable the Cargo feature `{feature}`"))
}

/// Returns a transient error. A raise may have been committed, and is safe to repeat.
pub(super) fn unavailable(why: impl std::fmt::Display) -> StoreError {
    StoreError::new(StoreErrorKind::Unknown, format!("the watermark store is unavailable: {why}"))
        .with_hint("check the URL of the watermark store, and that its server is running")
}

/// Returns a transient error, because a switchover may be in progress.
fn not_primary(why: &str) -> StoreError {
    unavailable(why).with_hint("wait for a switchover to finish, or connect to the primary server")
}

fn subscribed(name: &str) -> StoreError {
    let name = text::visible(name);
    unavailable(format!("it is a replica, because the subscription {name} writes to its table"))
        .with_hint(
            "connect to the primary server. If this server has replaced it, disable or drop that \
             subscription",
        )
}

pub(super) fn timed_out() -> StoreError {
    unavailable("it did not respond in time")
}

pub(super) fn stalled() -> StoreError {
    unavailable("it has not finished earlier requests")
        .with_hint("check that server for a missing synchronous standby, a lock or a full disk")
}

#[cfg(feature = "mysql")]
pub(super) fn several_primaries() -> StoreError {
    refused(
        "the watermark store uses Galera or multi-primary Group Replication, so its \
         watermarks may be out of date",
    )
    .with_hint("use a database that has a single primary server")
}

pub(super) fn unsupported(why: &str) -> StoreError {
    refused("the connection to the watermark store is not supported").with_hint(why)
}

/// Converts a failure to connect through the Unix socket at `path`.
pub(super) fn on_socket(error: sqlx::Error, path: &str) -> StoreError {
    if let sqlx::Error::Io(error) = error {
        return unavailable(format!("{}: {error}", path.escape_debug()));
    }

    let is_denied = error.as_database_error().and_then(mysql_number) == Some(ACCESS_DENIED);
    let error = of_driver(error);
    if !is_denied {
        return error;
    }
    error.with_hint(format!(
        "{PASSWORD_HINT}. If the password is correct, connect through TCP, because MySQL's default \
         login needs TLS on the server's Unix socket"
    ))
}

#[cfg(feature = "mysql")]
fn mysql_number(error: &(dyn DatabaseError + 'static)) -> Option<u16> {
    error.try_downcast_ref::<MySqlDatabaseError>().map(MySqlDatabaseError::number)
}

#[cfg(not(feature = "mysql"))]
fn mysql_number(_: &(dyn DatabaseError + 'static)) -> Option<u16> {
    None
}

/// Converts a driver error.
pub(super) fn of_driver(error: sqlx::Error) -> StoreError {
    if let Some(why) = login::unsupported(&error) {
        return unsupported(why);
    }

    match error {
        sqlx::Error::Database(error) => of_server(&*error),
        error if login::is_tls_failure(&error) => unavailable(error).with_hint(login::TLS_HINT),
        sqlx::Error::Io(error) => unavailable(error),
        sqlx::Error::Protocol(_) => unavailable(error),
        error => refused(format!("cannot use the watermark store: {error}")),
    }
}

/// Converts an error that the server has sent.
fn of_server(error: &(dyn DatabaseError + 'static)) -> StoreError {
    let code = error.code().unwrap_or_default();
    let message = error.message();
    let number = mysql_number(error);
    let has_number_in = |numbers: &[u16]| number.is_some_and(|number| numbers.contains(&number));

    if MISSING_TABLE_CODES.contains(&&*code) {
        return missing();
    }

    if number == Some(ACCESS_DENIED) || login::is_wrong_password(error) {
        let is_postgres = number.is_none();
        let hint = if is_postgres { pgpass::problem() } else { None };
        return refused(format!("the watermark store rejected the password: {message}"))
            .with_hint(hint.as_deref().unwrap_or(PASSWORD_HINT));
    }

    if code == READ_ONLY_CODE || has_number_in(&NOT_PRIMARY_NUMBERS) {
        return not_primary(message);
    }

    // `Dialect::raise` causes this error on purpose if the table is unexpectedly empty.
    if number == Some(NULL_REJECTED) {
        return unavailable("its table is empty").with_hint(format!(
            "if a dump is being loaded, wait for it; otherwise run {}",
            Suggestion::Init
        ));
    }

    let has_transient_class = TRANSIENT_CLASSES.iter().any(|class| code.starts_with(class));
    if has_transient_class || has_number_in(&TRANSIENT_NUMBERS) {
        return unavailable(message);
    }

    refused(format!("the watermark store rejected the request: {message}")).with_hint(
        "check that its URL names an existing database on the primary server. The user needs \
         SELECT, INSERT and UPDATE on `lseq_watermarks`, and CREATE to create it",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_synchronous_standby_needs_a_build_with_warnings() {
        check_state("synchronous").unwrap();
        check_sees_warnings(LevelFilter::WARN).unwrap();
        for level in [LevelFilter::ERROR, LevelFilter::OFF] {
            assert_eq!(check_sees_warnings(level).unwrap_err().kind(), StoreErrorKind::Refused);
        }
    }
}

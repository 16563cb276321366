//! Finds out whether two URLs lead to the same database.
//!
//! A copy of a cluster has the same name, table IDs and host IDs, so only addresses count.

use std::time::Duration;

use super::{Password, paths};
use crate::error::Error;
use crate::text;

/// Returns whether two URLs certainly lead to the same database. Blocks the thread, and may connect
/// to the cluster at `url`, but never to the `other` one.
#[cfg_attr(not(feature = "cassandra"), expect(unused, reason = "no cluster can be asked"))]
#[cfg_attr(not(feature = "cassandra"), expect(clippy::unnecessary_wraps, reason = "likewise"))]
pub(super) fn is_same_database(
    url: &str,
    other: &str,
    password: impl FnOnce() -> Result<Password, Error>,
    timeout: Duration,
) -> Result<bool, Error> {
    if let Some((file, other)) = paths::file_of(url).zip(paths::file_of(other)) {
        return Ok(paths::is_same(file, other));
    }

    #[cfg(feature = "cassandra")]
    if let [Ok(one), Ok(other)] = [url, other].map(crate::store::cql::CqlOptions::from_url) {
        if one.keyspace != other.keyspace || one.prefix != other.prefix {
            return Ok(false);
        }
        if one.hosts.iter().any(|host| other.hosts.contains(host)) {
            return Ok(true);
        }

        let mut one = one.connect_timeout(crate::client::connect::cluster_timeout(timeout));
        Password { text: one.password, file: one.password_file } = password()?;
        return crate::runtime::block_on(async move { one.shares_node_with(&other).await });
    }
    Ok(text::value(url).unwrap_or(url) == text::value(other).unwrap_or(other))
}

//! Tests whether a reservation would succeed, as a server's heartbeat does.

use std::error::Error as _;

use lamport_seq::__private::{StoreHandleExt as _, admin};
use lamport_seq::recovery::Declaration;
use lamport_seq::{Catalog, Error, StoreHandle};

use super::Options;
use crate::facts::{Facts, ReadResult, Unreadable};

/// Tests whether a client could reserve IDs, without reserving any.
///
/// Returns the reason if it could not. Returns `None` if it could, or if `facts` already show a
/// database to be unavailable. An error means that the test was inconclusive.
pub(super) async fn read(
    store: &StoreHandle,
    facts: &Facts,
    options: Options,
) -> ReadResult<Option<String>> {
    let mut unavailable = facts.losses.iter().flatten().flat_map(|losses| &losses.unavailable);
    if facts.rows.is_err() || unavailable.any(|location| location.is_required) {
        return Ok(None);
    }

    let catalog = &Catalog::new(store).timeout(options.timeout);
    if let Err(error) = admin::check_admission(catalog).await {
        // If the database denied the request, this role may only lack a privilege that clients
        // have. Such an error wraps the database's own. A refusal that the library has decided on
        // wraps none, and applies to every client.
        let is_denied =
            matches!(&error, Error::Refused { source, .. } if source.source().is_some());
        return if is_denied { Err(untested(&error)) } else { Ok(Some(failure(&error))) };
    }
    if store.declaration() != Declaration::Independent {
        return Ok(None);
    }

    // With this protection, every reservation also writes to the watermark store, so test a write.
    match admin::send_test_heartbeat(catalog).await {
        Ok(()) => Ok(None),
        Err(error) if error.is_retryable() => Ok(Some(failure(&error))),
        Err(error) => Err(untested(&error)),
    }
}

/// Describes an error that may only mean that this role lacks a privilege that clients have.
fn untested(error: &Error) -> Unreadable {
    describe("cannot test whether clients can reserve", error)
}

/// Describes an error that clients would get too.
fn failure(error: &Error) -> String {
    describe("allocation fails", error).reason
}

fn describe(context: &str, error: &Error) -> Unreadable {
    Unreadable::because(context, error).hint(error.hint().as_deref())
}

//! Tests whether a reservation would succeed, as a server's heartbeat does.

use std::error::Error as _;

use lamport_seq::__private::{Declaration, admin};
use lamport_seq::{Catalog, Error, StoreHandle};

use super::Options;
use crate::facts::{Facts, ReadResult, Unreadable};

/// Returns why reservations fail, unless `facts` already show a database to be unavailable.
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
        // A refusal by the server has a source, unlike the library's verdict on what it has read.
        let is_denied =
            matches!(&error, Error::Refused { source, .. } if source.source().is_some());
        return if is_denied { Err(untested(&error)) } else { Ok(Some(failure(&error))) };
    }
    if store.declaration() != Declaration::Independent {
        return Ok(None);
    }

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

//! Reports the lost writes that a command has found in the state of a sequence or key.

use lamport_seq::__private::{Declaration, Suggestion};
use lamport_seq::{Error, SequenceInfo, StopCause};
use serde_json::{Value, json};

use crate::connection::Connection;
use crate::failure::Failure;

/// Returns the JSON member that marks a rolled-back sequence. It is absent from the others.
pub(crate) fn object(info: &SequenceInfo) -> Value {
    info.rollback
        .as_ref()
        .map_or_else(|| json!({}), |why| json!({ "rolled_back": why.to_string() }))
}

/// Fails if the evidence contradicts `info`.
pub(crate) fn check(connection: &Connection, info: &SequenceInfo) -> Result<(), Failure> {
    let Some(cause) = &info.rollback else { return Ok(()) };
    let message = match cause {
        StopCause::Retired => {
            format!("sequence `{}` was dropped, but its row does not show that", info.name)
        }
        StopCause::AwaitingRecovery => format!("sequence `{}` has stopped: {cause}", info.name),
        _ => format!("sequence `{}` was rolled back: {cause}", info.name),
    };
    let hint = if *cause == StopCause::AwaitingRecovery { hint() } else { repair_hint(connection) };
    Err(Failure::refused(message).hint(hint))
}

/// Like [`hint`], for lost writes that an independent store repairs without a margin.
pub(crate) fn repair_hint(connection: &Connection) -> String {
    if connection.store.declaration() != Declaration::Independent {
        return hint();
    }
    format!(
        "run {} to repair the store from its independent store. If the problem remains, follow \
         docs/guides/recovery.md",
        Suggestion::Init
    )
}

pub(crate) fn hint() -> String {
    format!(
        "run {} to review the evidence and the fix, and follow docs/guides/recovery.md",
        Suggestion::Recover
    )
}

/// Describes why a sequence keeps a command from copying the store.
pub(crate) fn refusal(verb: &str, error: Error) -> anyhow::Error {
    let Error::RecoveryBlocked { sequence, reason } = error else { return error.into() };
    Failure::refused(format!("cannot {verb} sequence `{sequence}`")).hint(reason).into()
}

/// Fails if a configured watermark location does not exist, since its silence proves nothing.
pub(crate) fn check_locations(connection: &Connection) -> Result<(), Error> {
    connection.wait(connection.store.check_watermark_locations(connection.timeout()))
}

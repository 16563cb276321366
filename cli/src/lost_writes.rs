//! Reports the lost writes that a command has found in the state of a sequence or key.

use lamport_seq::__private::recovery::{Evidence, read_evidence};
use lamport_seq::__private::{AFTER_ONLY_A_CRASH, StoreHandleExt as _, Suggestion, admin};
use lamport_seq::recovery::Declaration;
use lamport_seq::{Error, SequenceInfo, SequenceName, StopCause};
use serde_json::{Value, json};

use crate::connection::Connection;
use crate::failure::Failure;
use crate::headroom;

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
        _ => format!("sequence `{}` has lost writes: {cause}", info.name),
    };
    Err(Failure::refused(message).hint(hint_for_all(connection, [&info.name])))
}

/// Returns the remedy for the lost writes that `evidence` shows. Its keys must have been compared.
pub(crate) fn hint_for(evidence: &Evidence) -> String {
    if evidence.is_repairable() { repair_hint() } else { hint() }
}

/// Reads the evidence of sequences that have lost writes, and returns a remedy for all of them.
pub(crate) fn hint_for_all<'a>(
    connection: &Connection,
    names: impl IntoIterator<Item = &'a SequenceName>,
) -> String {
    let catalog = connection.client().catalog();
    let is_repairable = |name| {
        let mut evidence = connection.wait(read_evidence(&catalog, name))?;
        // This reads every key, which is pointless without a watermark store.
        if evidence.is_per_key && connection.store.declaration() == Declaration::Independent {
            connection.wait(admin::compare_keys(&catalog, &mut evidence))?;
        }
        Ok::<_, Error>(evidence.is_repairable())
    };

    // A recovery also reports why evidence cannot be read.
    let are_repairable = names.into_iter().all(|name| is_repairable(name).unwrap_or(false));
    if are_repairable {
        repair_hint()
    } else if headroom::has_effect(connection).unwrap_or(false) {
        format!("{}. {}", hint(), AFTER_ONLY_A_CRASH)
    } else {
        hint()
    }
}

fn repair_hint() -> String {
    format!(
        "run {} to repair the store from its watermark store. If the problem remains, follow \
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

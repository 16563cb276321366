//! Repairs the sequences that have stopped on a running client, and lets them continue (S30).
//!
//! A reservation normally repairs its row itself. A sequence stops instead if the client did not
//! yet know of the watermark store, or if the repair was impossible at the time. A stop is
//! permanent on the client's handle (S5), so the repair runs on a new one.

use std::time::Duration;

use tokio::time::sleep;
use uuid::Uuid;

use super::repair::{IfDropped, repair};
use crate::catalog::{Catalog, Operation, dropping};
use crate::error::{Error, Suggestion};
use crate::evidence::{Kind, Verdict};
use crate::protocol::handle::Failures;
use crate::protocol::resume_recovered;
use crate::runtime::concurrent::try_join_limited;
use crate::store::NoticeKind;
use crate::values::SequenceName;

/// The pause between two looks at the stopped sequences.
const INTERVAL: Duration = Duration::from_millis(200);
/// The pause after a database has failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How many sequences are examined at a time.
const CONCURRENCY: usize = 8;

enum Outcome {
    /// The row is past every issued ID, whichever client has moved it.
    Repaired,
    Dropped,
    /// The sequence stays stopped, for this reason.
    NeedsOperator(String),
}

/// Examines each sequence that stops on the catalog's handle, until the future is dropped.
pub(super) async fn run(catalog: &Catalog) {
    let mut failures = Failures::default();
    loop {
        let stopped = catalog.store.recoveries().due().into_iter();
        let examined = stopped.map(|name| async move { examine(catalog, &name).await });
        let result = try_join_limited(CONCURRENCY, examined).await;
        failures.log(&result);
        if result.is_err() {
            sleep(RETRY_DELAY).await;
        }
        sleep(INTERVAL).await;
    }
}

/// Resumes a sequence, or leaves it to an operator. Fails only if a database is unavailable.
async fn examine(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    let queue = catalog.store.recoveries();
    let fresh = catalog.on_fresh_handle();

    let outcome = match repair_or_stop(&fresh, name).await {
        Err(error) if error.is_transient() => return Err(error),
        Err(error) => Outcome::NeedsOperator(error.to_string()),
        Ok(outcome) => outcome,
    };

    match outcome {
        Outcome::Repaired => {
            let has_moved = !fresh.store.recoveries().recovered().is_empty();
            if has_moved {
                queue.add_recovered(name, 0);
            }
            if has_moved || queue.is_recovering(name) {
                resume_recovered(&catalog.store, name, catalog.entropy.clone()).await;
                // The notice makes other clients discard their buffered IDs and resume (S20).
                drop(catalog.post(NoticeKind::Change, name).await);
            }
            queue.finish(name);
        }
        Outcome::Dropped => queue.leave_to_operator(name),
        Outcome::NeedsOperator(reason) => {
            tracing::warn!(
                sequence = %name,
                hint = format!("run {} to review the evidence", Suggestion::Recover),
                "the sequence is stopped, and was not recovered automatically: {reason}"
            );
            queue.leave_to_operator(name);
        }
    }
    Ok(())
}

/// Repairs a sequence. If that is impossible, makes sure that all clients refuse it.
async fn repair_or_stop(catalog: &Catalog, name: &SequenceName) -> Result<Outcome, Error> {
    let Operation { protocol, deadline, .. } = catalog.operation(name).await?;
    if repair(&protocol, IfDropped::Leave, deadline).await?.is_some() {
        return Ok(Outcome::Repaired);
    }

    let position = protocol.position(deadline).await?;
    let verdict = position.evidence.verdict(position.row.as_ref());
    match verdict {
        Verdict::Dropped(_) => return Ok(Outcome::Dropped),
        Verdict::DropLost
            if dropping::repeat_drop(catalog, name, dropping::Clones::Exclude).await? =>
        {
            return Ok(Outcome::Dropped);
        }
        Verdict::Continue => {
            // An operator's recovery may have ended since the first attempt, and must not be
            // undone.
            if repair(&protocol, IfDropped::Leave, deadline).await?.is_some() {
                return Ok(Outcome::Repaired);
            }
            // Other clients would not notice the loss that this one has found. The tag is nil
            // because the entry belongs to no operator's recovery.
            protocol.open_entry(Kind::Margin, Uuid::nil(), deadline).await?;
        }
        _ => {}
    }
    let reason = verdict.objection().unwrap_or("the watermark store may lack some of its IDs");
    Ok(Outcome::NeedsOperator(reason.to_owned()))
}

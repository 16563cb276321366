//! Moves an ordinary sequence past the writes that a crash may have lost (S25).

use super::Outcome;
use crate::catalog::Catalog;
use crate::catalog::recovery::plan::margin_for;
use crate::catalog::recovery::{Action, Plan, RecoveryOptions};
use crate::error::Error;
use crate::runtime::Tag;
use crate::store::crash::Losses;
use crate::store::{RecordPage, Row, day};
use crate::values::SequenceName;

/// How many of the latest records are searched for the largest block, on each of two days.
const RECORDS_PER_DAY: u32 = 100;
/// How many seconds another client's view of the nodes may be ahead of this one's.
const MAX_TAG_LEAD: i64 = 60;

/// Skips the margin, unless that `is_done` or the row shows a skip since the latest loss.
pub(super) async fn skip(
    catalog: &Catalog,
    name: &SequenceName,
    losses: &Losses,
    is_done: bool,
) -> Result<Outcome, Error> {
    let catalog = catalog.on_fresh_handle();
    // With less evidence, a skip is still safer than none.
    let options = RecoveryOptions::default().ignore_unreadable(true).own_watermarks(true);
    let found = catalog.plan_recovery(name, &options.clone().complete(true)).await?;
    let evidence = &found.evidence;
    // Keys and missing rows stop if a watermark shows a loss.
    let Some(row) = evidence.row.filter(|row| !row.is_per_key() && !row.retired) else {
        return Ok(Outcome::Ignored);
    };
    let now = losses.nodes.values().map(|node| node.seen).fold(losses.at, i64::max);
    let is_recent = |time| (losses.at..=now + MAX_TAG_LEAD).contains(&time);
    let is_done = is_done || Tag::of(row.timestamp.node).recovery_time().is_some_and(is_recent);
    let margin = if is_done { 0 } else { margin(&catalog, &found).await? };
    let plan = if is_done {
        found
    } else {
        let options = RecoveryOptions { is_in_doubt: true, ..options };
        Plan::new(found.evidence, None, &options.complete(false).margin(margin).max_jump(margin))
    };
    if let Some(objection) = catalog.objection(&plan).await? {
        return Ok(objection);
    }
    let reason = if lost_ids(&plan, &row) > margin {
        "it has lost more IDs than the margin"
    } else if margin > row.definition().remaining(row.timestamp.value) / 100 {
        "the margin exceeds 1% of its remaining IDs"
    } else {
        match plan.action {
            Action::Keep => return Ok(Outcome::Kept),
            Action::Advance => {
                return catalog.recover(&plan).await.map(|()| Outcome::Moved(margin));
            }
            _ => "its row does not match its creation record",
        }
    };
    // S19: the other clients must not rely on their skip either.
    catalog.publish(&plan).await?;
    Ok(Outcome::Refused(reason.to_owned()))
}

/// Returns how many IDs the watermarks show the row to have lost. A lost skip does not count,
/// because no ID is issued until a skip is on disk.
fn lost_ids(plan: &Plan, row: &Row) -> u64 {
    let remaining = |row: &Row| row.definition().remaining(row.timestamp.value);
    let watermarks = plan.evidence.applicable.iter().map(|found| found.watermark);
    let lost = watermarks.filter(|watermark| {
        watermark.contradicts(Some(row))
            && Tag::of(watermark.row.timestamp.node).recovery_time().is_none()
    });
    let ahead = lost.map(|watermark| Row { timestamp: watermark.row.timestamp, ..*row });
    ahead.map(|ahead| remaining(row).saturating_sub(remaining(&ahead)).max(1)).max().unwrap_or(0)
}

/// Returns the default margin for the busiest client, whose block need not be the latest.
async fn margin(catalog: &Catalog, plan: &Plan) -> Result<u64, Error> {
    let (evidence, store) = (&plan.evidence, &catalog.store);
    let (definition, mut recent) = (evidence.definition.unwrap_or_default(), Vec::new());
    if let (Some(records), Some(last)) = (store.store().records(), &evidence.record) {
        for day in [day(last.at), day(last.at).saturating_sub(1)] {
            let page = RecordPage::furthest(day, definition, RECORDS_PER_DAY);
            let (rng, deadline) = catalog.begin().await?;
            let read = || records.read_records(&evidence.name, page, deadline);
            recent.extend(store.retry_read(&rng, deadline, read).await?);
        }
    }
    Ok(margin_for(&recent, definition))
}

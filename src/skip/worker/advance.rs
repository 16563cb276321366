//! Moves an ordinary sequence past the writes that a crash may have lost (S25).
//!
//! Such a *skip* advances the row by the *margin*, the number of IDs that a crash is taken to lose
//! at most. A write is *synced* once it is on disk. An *objection* is a reason to leave the
//! sequence to an operator. `recovery/mod.rs` defines the other terms.
//!
//! Planning uses a fresh store handle, because a stop is permanent on the client's own.

use super::{Outcome, Worker};
use crate::catalog::{Catalog, dropping};
use crate::crashes::Losses;
use crate::error::Error;
use crate::evidence::{FoundWatermark, Journal, Verdict};
use crate::protocol::pacing::{MARGIN_IDS, MIN_IDS_TO_SKIP};
use crate::protocol::{Followers, publish};
use crate::recovery::ext::CatalogExt as _;
use crate::recovery::plan::{margin_for, max_margin};
use crate::recovery::{Action, Plan, RecoveryOptions, apply, records};
use crate::runtime::{Tag, deadline};
use crate::store::{DurableWatermark, Row};
use crate::values::{LamportTimestamp, SequenceName};

/// How many of the latest records are searched for the largest block, on each of two days.
const RECORDS_PER_DAY: u32 = 100;

const ONLY_COPY: &str = "one of its replicas was replaced, and another is down or was replaced too, \
    so the last one may lack any number of writes";

/// How far a row skips.
#[derive(Clone, Copy)]
enum Margin {
    /// Another client has already skipped for this loss.
    Skipped,
    /// The store declares skipping, so no client has issued IDs further beyond the disks (S33).
    Declared,
    /// The store is only now changing to `skip-ahead`, so nothing has limited the loss. This many
    /// IDs are estimated from recent blocks.
    Estimated(u64),
}

impl Margin {
    fn ids(self) -> u64 {
        match self {
            Self::Skipped => 0,
            Self::Declared => MARGIN_IDS,
            Self::Estimated(ids) => ids,
        }
    }

    /// Returns why a sequence with `remaining` IDs cannot afford this margin, if it cannot.
    fn objection(self, remaining: u64) -> Option<&'static str> {
        match self {
            Self::Declared if remaining < MIN_IDS_TO_SKIP => {
                Some("it is too small to skip ahead, with fewer than 10 million IDs left")
            }
            Self::Estimated(ids) if ids > max_margin(remaining) => {
                Some("the margin exceeds 1% of its remaining IDs")
            }
            _ => None,
        }
    }
}

impl Worker {
    /// Advances a sequence by the margin, past the IDs that a crash may have lost, unless another
    /// client has done so since the latest loss. If skipping is unsafe, publishes the evidence and
    /// returns a refusal.
    pub(super) async fn skip(
        &self,
        name: &SequenceName,
        losses: &Losses,
        is_last_attempt: bool,
    ) -> Result<Outcome, Error> {
        let catalog = self.catalog_at(losses.time_of_skip()).on_fresh_handle();
        // Ignore sources that are permanently unreadable, because a skip with less evidence is
        // still safer than none. After a transient failure, `objection` fails this attempt instead.
        // Also disregard the watermarks of an unrelated store with the same name. This first plan
        // treats the evidence as complete, so it has no margin yet.
        let options = RecoveryOptions::default().ignore_unreadable(true).own_watermarks(true);
        let mut plan = match catalog.plan_recovery(name, &options.clone().complete(true)).await {
            // A caller has asked for a name that belongs to a key, and keys never skip.
            Err(Error::IsKey { .. }) => return Ok(Outcome::Ignored),
            plan => plan?,
        };

        // Find out whether another client has recorded a skip as being on disk. This must follow
        // the read of the row, in which a later reservation may have hidden that skip (S25).
        let is_synced = self.was_recovered_elsewhere(name, losses).await?;
        if is_synced && plan.action != Action::Keep {
            // The row may have been read before that client's skip.
            plan = catalog.plan_recovery(name, &options.clone().complete(true)).await?;
        }

        if keep_dropped(&catalog, &plan).await? {
            return Ok(Outcome::Ignored);
        }
        // Missing rows and per-key sequences never skip. They stop if a watermark shows a loss.
        let Some(row) = plan.evidence.row else { return Ok(Outcome::Missing) };
        if row.is_per_key() {
            return Ok(Outcome::Ignored);
        }

        let is_skipped = is_synced || shows_skip(&row, losses);
        if !is_skipped && self.may_lack_only_copy(name, losses).await? {
            return Ok(Outcome::Refused(ONLY_COPY.to_owned()));
        }
        let margin =
            if is_skipped { Margin::Skipped } else { self.margin(&catalog, &plan).await? };

        // The crash may have lost a block that ends beyond the margin, and was still waiting for
        // the disk. Pass that too, because a row behind a position that it has seen stops this
        // client (S4).
        let unsynced = self.lost_unsynced(name, &row).filter(|ids| *ids >= margin.ids());
        let jump = unsynced.map_or(margin.ids(), |ids| ids.saturating_add(MARGIN_IDS));
        if jump > 0 {
            // Plan again with the margin. A row that is *in doubt* moves even if no evidence is
            // ahead of it.
            let options = RecoveryOptions { is_in_doubt: true, ..options }.complete(false);
            let key_report = None;
            plan = Plan::new(plan.evidence, key_report, &options.margin(jump).max_jump(jump));
        }
        // Move the row only if it is unchanged, so that concurrent clients skip once. The last
        // attempt omits that condition, because a client that has yet to notice the loss may keep
        // moving the row.
        plan.is_conditional = !is_last_attempt;

        if let Some(reason) = objection_to_skip(&catalog, &plan, &row, margin)? {
            // If the loss is too large for a crash, no sequence can rely on its skip (S39).
            let (state, _) = self.store.track(name);
            state.watermarks.remember(&plan.evidence.watermarks, Some(&row));
            let deadline = deadline(2 * catalog.timeout)?;
            drop(publish(&self.store, &state, Followers::Undisturbed, deadline).await);

            // S19: the other clients must not rely on their skip either.
            apply::publish(&catalog, &plan).await?;
            return Ok(Outcome::Refused(reason));
        }
        if plan.action == Action::Keep {
            return Ok(Outcome::Kept { is_synced });
        }
        apply(&catalog, &plan).await
    }

    /// Returns the margin of a row that has yet to skip.
    async fn margin(&self, catalog: &Catalog, plan: &Plan) -> Result<Margin, Error> {
        // While `lseq init` declares skipping, its handle already follows the declaration. The
        // clients whose writes were lost did not.
        let recorded = catalog.with_journal(Journal::read_declarations).await?.current();
        if recorded.is_some_and(|entry| entry.choice.is_skip()) {
            return Ok(Margin::Declared);
        }

        // The block of the busiest client need not be the latest.
        let recent = records::recent(catalog, &plan.evidence, RECORDS_PER_DAY).await?;
        Ok(Margin::Estimated(margin_for(&recent, plan.evidence.definition.unwrap_or_default())))
    }

    /// Returns how far `row` is behind the last known position, if it has lost only writes
    /// that were not known to be on disk. S33 holds back those that the margin does not cover.
    fn lost_unsynced(&self, name: &SequenceName, row: &Row) -> Option<u64> {
        let definition = row.definition();
        let value = row.timestamp.value;

        // A row behind a value that was on disk has been restored, and may have lost much more.
        let synced = self.guard.synced(name)?;
        if definition.is_beyond(synced, value) {
            return None;
        }

        let known = self.store.tracked(name)?.row()?.timestamp;
        let is_reservation = Tag::of(known.node).recovery_time().is_none();
        let ids = definition.ids_between(value, known.value);
        // `pass_lost_skip` deals with one lost skip, but would take several for a restore.
        let is_lost = definition.is_beyond(known.value, value);
        (is_lost && (is_reservation || ids >= MARGIN_IDS)).then_some(ids)
    }

    /// Recovers a stopped sequence if the only writes that its row has lost are skips. Ignores any
    /// other stop.
    ///
    /// A crash can lose a skip but keep its watermark, which may contradict the row even after
    /// another client has skipped again. A skip issues no IDs, so moving past that watermark is
    /// enough.
    pub(super) async fn pass_lost_skip(&self, name: &SequenceName) -> Result<Outcome, Error> {
        let catalog = self.catalog().on_fresh_handle();

        // Take what this handle has seen before reading the row. In the other order, a concurrent
        // reservation would look like a loss (S17).
        let state = self.store.tracked(name);
        let mut seen = Vec::new();
        if let Some(state) = &state {
            seen.extend(state.watermarks.evidence().into_iter().map(|watermark| watermark.row));
            seen.extend(state.row());
        }

        // A lost skip has issued no IDs, so treat the evidence as complete, which adds no margin.
        let options = RecoveryOptions::default().complete(true);
        let mut plan = catalog.plan_recovery(name, &options).await?;

        // A location keeps one watermark for each value. If two attempts have written the same
        // value, the second may be known only to this handle, so add it to the evidence.
        if let Some(rival) = seen.into_iter().find_map(|row| unpublished_rival(&plan, row)) {
            plan.evidence.applicable.push(rival);
            let key_report = None;
            plan = Plan::new(plan.evidence, key_report, &options);
        }
        if keep_dropped(&catalog, &plan).await? {
            return Ok(Outcome::Ignored);
        }

        // A lost skip cannot explain a missing row. The list is then empty, and the stop remains.
        let lost = plan.evidence.row.map_or_default(|row| lost_writes(&plan, &row));
        // A row that is a whole margin behind a skip was restored, and may have lost much more.
        let is_harmless = lost.iter().all(|write| write.is_skip && write.ids < MARGIN_IDS);
        if lost.is_empty() || !is_harmless || objection(&catalog, &plan)?.is_some() {
            return Ok(Outcome::Ignored);
        }
        apply(&catalog, &plan).await
    }
}

/// Returns whether the last write of `row` was a skip for `losses`. Its UUID names the restart.
pub(super) fn shows_skip(row: &Row, losses: &Losses) -> bool {
    Tag::of(row.timestamp.node).recovery_time().is_some_and(|time| losses.is_covered_by(time))
}

/// Returns why `row` must not skip by `margin` without an operator, if there is such a reason.
fn objection_to_skip(
    catalog: &Catalog,
    plan: &Plan,
    row: &Row,
    margin: Margin,
) -> Result<Option<String>, Error> {
    let exceeds_margin = |write: &LostWrite| !write.is_skip && write.ids > margin.ids();
    if lost_writes(plan, row).iter().any(exceeds_margin) {
        return Ok(Some("it has lost more IDs than the margin".to_owned()));
    }

    let remaining = row.definition().remaining(row.timestamp.value);
    if let Some(reason) = margin.objection(remaining) {
        return Ok(Some(reason.to_owned()));
    }

    if plan.action == Action::Restore {
        return Ok(Some("its row does not match its creation record".to_owned()));
    }
    objection(catalog, plan)
}

async fn apply(catalog: &Catalog, plan: &Plan) -> Result<Outcome, Error> {
    catalog.recover(plan).await?;
    Ok(Outcome::Moved { margin: plan.target.map_or(0, |target| target.margin) })
}

/// Returns `seen` as a watermark if a location has the same value from another attempt. A location
/// keeps only the first of the two, so `seen` cannot be published there.
fn unpublished_rival(plan: &Plan, seen: Row) -> Option<FoundWatermark> {
    plan.evidence.applicable.iter().find_map(|found| {
        let watermark = DurableWatermark::new(seen, found.watermark.instance);
        let is_rival = watermark.position() == found.watermark.position()
            && watermark.contradicts(Some(&found.watermark.row));
        is_rival.then(|| FoundWatermark { watermark, ..found.clone() })
    })
}

/// A write that a watermark shows the row to have lost.
struct LostWrite {
    /// How far it is ahead of the row, at least 1.
    ids: u64,
    /// Whether it was a skip. No ID is issued until a skip is on disk.
    is_skip: bool,
}

fn lost_writes(plan: &Plan, row: &Row) -> Vec<LostWrite> {
    let mut writes = Vec::new();
    for found in &plan.evidence.applicable {
        if found.watermark.contradicts(Some(row)) {
            let LamportTimestamp { value, node } = found.watermark.row.timestamp;
            writes.push(LostWrite {
                ids: row.definition().ids_between(row.timestamp.value, value).max(1),
                is_skip: Tag::of(node).recovery_time().is_some(),
            });
        }
    }
    writes
}

/// Returns why a plan must not be applied without an operator, if there is such a reason.
fn objection(catalog: &Catalog, plan: &Plan) -> Result<Option<String>, Error> {
    let mut unreadable = plan.evidence.unreadable.iter();
    if let Some(source) = unreadable.find(|source| source.error.is_transient()) {
        return Err(Error::Unavailable {
            location: catalog.store.location_arc().clone(),
            waited: catalog.timeout,
            source: Some(source.error.clone()),
        });
    }

    let objection = plan.evidence.verdict().objection().map(str::to_owned);
    Ok(objection.or_else(|| plan.blockers.first().map(ToString::to_string)))
}

/// Returns whether a sequence is dropped, and repeats a drop that its row has lost (S27).
async fn keep_dropped(catalog: &Catalog, plan: &Plan) -> Result<bool, Error> {
    match plan.evidence.verdict() {
        Verdict::DropLost => {
            dropping::repeat_drop(catalog, &plan.evidence.name, dropping::Clones::Exclude).await
        }
        verdict => Ok(matches!(verdict, Verdict::Dropped(_))),
    }
}

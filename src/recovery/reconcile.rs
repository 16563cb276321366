//! Gives the store and its declared independent store whatever only the other one has, including
//! the sequences and keys that nobody uses (S30, S31).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::time::sleep;

use super::run::Proposal;
use super::{RecoveryOptions, dropped};
use crate::catalog::{Catalog, Operation, dropping, inventory, moves};
use crate::error::Error;
use crate::evidence::{
    Access, CLAIM_WAIT, KeySource, Kind, Verdict, WatermarkKind, WatermarkState,
};
use crate::protocol::Position;
use crate::runtime::boxed;
use crate::runtime::concurrent::try_join_limited;
use crate::store::{DurableWatermark, Listed, Row};
use crate::values::{Key, SequenceName};

/// This leaves half of the connections to a SQL database for reservations.
const CONCURRENCY: usize = 4;

/// How many rows share one wait for the claims in flight.
const BATCH: usize = 20_000;

/// The row and the watermark state of each sequence.
type Sequences = BTreeMap<SequenceName, (Row, Arc<WatermarkState>)>;

/// A row of a sequence or of one of its keys.
struct Counter {
    sequence: SequenceName,
    state: Arc<WatermarkState>,
    row: Row,
    parent_row: Option<Row>,
}

/// One comparison of the two databases.
struct Reconciliation {
    catalog: Catalog,
    /// Whether the differences are removed, rather than only reported.
    writes: bool,
}

/// Repairs the store from its declared independent store, and refills that from the store.
/// Returns the sequences that were refilled. `on_progress` receives the number of rows done.
#[boxed]
pub async fn reconcile(
    catalog: &Catalog,
    on_progress: &mut (dyn FnMut(u64) + Send),
) -> Result<Vec<SequenceName>, Error> {
    let run = Reconciliation { catalog: catalog.for_recovery(), writes: true };
    let (catalog, sequences) = (&run.catalog, run.examine_all().await?);
    let (locations, name) = (catalog.store.locations(), &Kind::Replacement.name());
    if !locations.claims() {
        return Ok(Vec::new());
    }
    if !sequences.is_empty() {
        // The watermarks protect only the clients that have this scope.
        catalog.check_settings(Access::Reserve).await?;
    }
    catalog.with_journal(|journal| journal.spread(Kind::Replacement, name)).await?;
    let refilled = run.compare_rows(&sequences, u64::MAX, on_progress).await?;
    for (name, (row, state)) in &sequences {
        if row.is_per_key() && !row.retired {
            unless_unusable(run.repair_keys(name, state).await)?;
        }
    }
    Ok(refilled)
}

/// Returns the sequences for which the declared independent store is behind, judging by about
/// `max_rows` rows. Changes nothing.
#[boxed]
pub async fn unrecorded(catalog: &Catalog, max_rows: u64) -> Result<Vec<SequenceName>, Error> {
    let run = Reconciliation { catalog: catalog.for_recovery(), writes: false };
    run.compare_rows(&run.examine_all().await?, max_rows, &mut |_| ()).await
}

impl Reconciliation {
    /// Reads every sequence that either database knows, if ranges are claimed.
    #[boxed]
    async fn examine_all(&self) -> Result<Sequences, Error> {
        let catalog = &self.catalog;
        let (mut names, failures) = catalog.store.list_watermarks(catalog.timeout).await?;
        let failures = failures.into_iter().filter(|it| it.origin.kind != WatermarkKind::Host);
        catalog.store.check_watermark_failures(failures.collect(), catalog.timeout).await?;
        catalog.check_settings(Access::Read).await?;
        if !catalog.store.locations().claims() {
            return Ok(Sequences::new());
        }
        names.extend(inventory::created_names(catalog).await?);
        let reads = names.into_iter().map(|name| async move {
            let found = unless_unusable(self.examine_one(&name).await)?;
            Ok::<_, Error>(found.map(|found| (name, found)))
        });
        let found = try_join_limited(CONCURRENCY, reads).await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Reads a sequence. A run that `writes` also repairs its row and its journal entries.
    #[boxed]
    async fn examine_one(
        &self,
        name: &SequenceName,
    ) -> Result<Option<(Row, Arc<WatermarkState>)>, Error> {
        let (catalog, writes) = (self.catalog.clone(), self.writes);
        let examine = |Operation { protocol, deadline, .. }| async move {
            if writes {
                protocol.repair(deadline).await?;
            }
            let Position { row, evidence, .. } = protocol.position(deadline).await?;
            let (name, decisions) = (protocol.name(), evidence.decisions);
            let verdict = evidence.verdict(row.as_ref());
            if writes {
                protocol.publish_decisions(decisions.without_clones(), deadline).await?;
                if verdict == Verdict::DropLost {
                    // S29: the entries of every instance apply, even if new tables do not show it.
                    dropping::repeat_drop(&catalog, name, true).await?;
                } else if matches!(verdict, Verdict::Dropped(_))
                    && decisions.was_never_dropped()
                    && moves::read_move(&catalog, name, &decisions).await?.is_none()
                {
                    // Earlier releases dropped sequences without an entry.
                    dropped::add_entry(&catalog, name).await?;
                }
            }
            let is_dropped = matches!(verdict, Verdict::Dropped(_) | Verdict::DropLost);
            Ok((row.map(|row| (row, protocol.state.watermarks.clone())), is_dropped))
        };
        let (found, is_dropped) = self.catalog.run(name, examine).await?;
        if writes && is_dropped {
            self.repair_dropped(name).await?;
        }
        Ok(found)
    }

    /// Gives a dropped sequence and its keys their final values, from which a revival continues.
    #[boxed]
    async fn repair_dropped(&self, name: &SequenceName) -> Result<(), Error> {
        let options =
            RecoveryOptions::default().complete(true).own_watermarks(true).ignore_unreadable(true);
        let mut proposal =
            Proposal::gather(&self.catalog.for_recovery(), name, &options, &mut ()).await??;
        let plan = proposal.plan();
        if let Some(unreadable) = plan.evidence.unreadable.iter().find(|it| it.error.is_transient())
        {
            return Err(plan.blocked(unreadable));
        }
        // Only a backup of its target revives a moved sequence, so any row will do. Without one,
        // the next refill would not find it.
        let is_elsewhere = plan.evidence.was_moved && plan.evidence.row.is_some();
        if !plan.stays_dropped || !plan.action.is_change() || is_elsewhere {
            return Ok(());
        }
        proposal.apply(&self.catalog, &()).await
    }

    /// Returns the sequences with a row that is ahead of the independent store. A run that
    /// `writes` raises it.
    #[boxed]
    async fn compare_rows(
        &self,
        sequences: &Sequences,
        max_rows: u64,
        on_progress: &mut (dyn FnMut(u64) + Send),
    ) -> Result<Vec<SequenceName>, Error> {
        let own = sequences.iter().map(|(name, (row, state))| Counter {
            sequence: name.clone(),
            state: state.clone(),
            row: *row,
            parent_row: None,
        });
        let mut pending = self.keep_unrecorded(own.collect(), false).await?;
        let mut pages = inventory::rows_with_keys(&self.catalog);
        let (mut done, mut found) = (0, BTreeSet::new());
        let mut has_more = sequences.values().any(|(row, _)| row.is_per_key());
        while has_more || !pending.is_empty() {
            while has_more && pending.len() < BATCH {
                let page = pages.next().await?.unwrap_or_default();
                done += page.len() as u64;
                has_more = !page.is_empty() && done < max_rows;
                let keys = page.into_iter().filter_map(|listed| key_counter(sequences, listed));
                pending.extend(self.keep_unrecorded(keys.collect(), false).await?);
                on_progress(done);
            }
            if !pending.is_empty() {
                sleep(CLAIM_WAIT).await;
            }
            let behind = self.keep_unrecorded(std::mem::take(&mut pending), self.writes).await?;
            found.extend(behind.into_iter().map(|counter| counter.sequence));
        }
        Ok(found.into_iter().collect())
    }

    async fn keep_unrecorded(
        &self,
        counters: Vec<Counter>,
        raises: bool,
    ) -> Result<Vec<Counter>, Error> {
        let (catalog, locations) = (&self.catalog, self.catalog.store.locations());
        let checks = counters.into_iter().map(|counter| async move {
            let Counter { state, row, parent_row, .. } = &counter;
            if catalog.retry(&|until| locations.is_recorded(state, row, until)).await? {
                return Ok(None);
            }
            if raises {
                let raise = |until| locations.raise_independent(state, row, *parent_row, until);
                catalog.retry(&raise).await?;
            }
            Ok::<_, Error>(Some(counter))
        });
        let checked = try_join_limited(CONCURRENCY, checks).await?;
        Ok(checked.into_iter().flatten().collect())
    }

    /// Repairs the keys of `parent` that are behind the independent store.
    #[boxed]
    async fn repair_keys(
        &self,
        parent: &SequenceName,
        state: &WatermarkState,
    ) -> Result<(), Error> {
        let catalog = &self.catalog;
        let (keys, locations) = (&catalog.keys(parent).await?, catalog.store.locations());
        let (_, instances) =
            catalog.retry(&|until| Box::pin(locations.instances_of(state, until))).await?;
        let instances = &instances.related.into_iter().collect();
        let mut sources = catalog
            .retry(&|until| Box::pin(locations.key_sources(parent, instances, until)))
            .await?;
        sources.retain(|source| source.origin.kind == WatermarkKind::Independent);
        let repair = |(name, watermark): (SequenceName, DurableWatermark)| async move {
            // A serial read would contend with the key's writes.
            let row = catalog.store.store().read_quorum(&name, catalog.begin().await?.1).await;
            match name.key_of(parent).map(Key::new) {
                Some(Ok(key)) if !row.is_ok_and(|row| !watermark.contradicts(row.as_ref())) => {
                    unless_unusable(keys.read(&key, false).await.map(drop))
                }
                _ => Ok(()),
            }
        };
        for KeySource { store, scope, .. } in sources {
            let mut pages = inventory::watermarks(catalog, &*store, &scope);
            while let Some(page) = pages.next().await? {
                let repairs = page.into_iter().map(repair);
                try_join_limited(CONCURRENCY, repairs).await?;
            }
        }
        Ok(())
    }
}

fn key_counter(sequences: &Sequences, Listed { name, row }: Listed) -> Option<Counter> {
    let row = row.ok().filter(Row::is_key)?;
    let sequence = SequenceName::new(Key::split(name.as_str())?.0).ok()?;
    let (parent_row, parent) = sequences.get(&sequence)?;
    let state = WatermarkState::new(name, Some(parent.clone()));
    Some(Counter { sequence, state, row, parent_row: Some(*parent_row) })
}

/// Ignores a sequence or key that issues no IDs, so that it does not hold up the others.
fn unless_unusable<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    match result {
        Err(
            Error::Stopped(_)
            | Error::NotAdopted { .. }
            | Error::IsKey { .. }
            | Error::NotAKey { .. },
        ) => Ok(T::default()),
        result => result,
    }
}

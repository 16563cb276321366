//! Gives the store and its declared independent store whatever only the other one has, including
//! the sequences and keys that nobody uses (S30, S31).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::sleep;

use super::RecoveryOptions;
use super::run::Proposal;
use crate::catalog::{Catalog, Operation, PAGE_SIZE};
use crate::error::Error;
use crate::evidence::{CLAIM_WAIT, KeySource, Kind, Verdict, WatermarkKind, WatermarkState};
use crate::protocol::Position;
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

impl Catalog {
    /// Repairs the store from its declared independent store, and refills that from the store.
    /// Returns the sequences that were refilled. `on_progress` receives the number of rows done.
    #[doc(hidden)]
    pub async fn reconcile(
        &self,
        mut on_progress: impl FnMut(u64) + Send,
    ) -> Result<Vec<SequenceName>, Error> {
        let catalog = &self.for_recovery();
        let sequences = catalog.examine_all(true).await?;
        let (locations, name) = (catalog.store.locations(), &Kind::Replacement.name());
        if !locations.claims() {
            return Ok(Vec::new());
        }
        if !sequences.is_empty() {
            // The watermarks protect only the clients that have this scope.
            catalog.with_journal(|journal| locations.check_settings(journal, true)).await?;
        }
        catalog.with_journal(|journal| journal.spread(Kind::Replacement, name)).await?;
        let refilled = catalog.compare_rows(&sequences, u64::MAX, true, &mut on_progress).await?;
        for (name, (row, state)) in &sequences {
            if row.is_per_key() && !row.retired {
                unless_unusable(catalog.repair_keys(name, state).await)?;
            }
        }
        Ok(refilled)
    }

    /// Returns the sequences for which the declared independent store is behind, judging by about
    /// `max_rows` rows. Changes nothing.
    #[doc(hidden)]
    pub async fn unrecorded(&self, max_rows: u64) -> Result<Vec<SequenceName>, Error> {
        let catalog = self.for_recovery();
        let sequences = catalog.examine_all(false).await?;
        catalog.compare_rows(&sequences, max_rows, false, &mut |_| ()).await
    }

    /// Reads every sequence that either database knows, if ranges are claimed.
    async fn examine_all(&self, writes: bool) -> Result<Sequences, Error> {
        let (mut names, failures) = self.store.list_watermarks(self.timeout).await?;
        let failures = failures.into_iter().filter(|it| it.origin.kind != WatermarkKind::Host);
        self.store.check_watermark_failures(failures.collect(), self.timeout).await?;
        self.with_journal(|journal| self.store.locations().check_settings(journal, false)).await?;
        if !self.store.locations().claims() {
            return Ok(Sequences::new());
        }
        names.extend(self.created_names().await?);
        let reads = stream::iter(names).map(|name| async move {
            Ok::<_, Error>(
                unless_unusable(self.examine_one(&name, writes).await)?.map(|found| (name, found)),
            )
        });
        let found: Vec<_> = reads.buffer_unordered(CONCURRENCY).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Reads a sequence. A caller that `writes` also repairs its row and its journal entries.
    async fn examine_one(
        &self,
        name: &SequenceName,
        writes: bool,
    ) -> Result<Option<(Row, Arc<WatermarkState>)>, Error> {
        let catalog = self.clone();
        let examine = self.run(name, |Operation { protocol, deadline, .. }| async move {
            if writes {
                protocol.repair(deadline).await?;
            }
            let Position { row, evidence, .. } = protocol.position(deadline).await?;
            if writes {
                protocol.publish_decisions(evidence.decisions.without_clones(), deadline).await?;
                match evidence.verdict(row.as_ref()) {
                    // S29: the entries of every instance apply, even if new tables do not show it.
                    Verdict::DropLost => drop(catalog.repeat_drop(protocol.name(), true).await?),
                    // Earlier releases dropped sequences without an entry.
                    Verdict::Dropped(_)
                        if evidence.decisions.was_never_dropped()
                            && catalog
                                .read_move(protocol.name(), &evidence.decisions)
                                .await?
                                .is_none() =>
                    {
                        catalog.add_drop_entry(protocol.name()).await?;
                    }
                    _ => {}
                }
            }
            let is_dropped =
                matches!(evidence.verdict(row.as_ref()), Verdict::Dropped(_) | Verdict::DropLost);
            Ok((row.map(|row| (row, protocol.state.watermarks.clone())), is_dropped))
        });
        let (found, is_dropped) = examine.await?;
        if writes && is_dropped {
            Box::pin(self.repair_dropped(name)).await?;
        }
        Ok(found)
    }

    /// Gives a dropped sequence and its keys their final values, from which a revival continues.
    async fn repair_dropped(&self, name: &SequenceName) -> Result<(), Error> {
        let options =
            RecoveryOptions::default().complete(true).own_watermarks(true).ignore_unreadable(true);
        let mut proposal =
            Proposal::gather(&self.for_recovery(), name, &options, &mut ()).await??;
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
        proposal.apply(self, &()).await
    }

    /// Returns the sequences with a row that is ahead of the independent store. A caller that
    /// `writes` raises it.
    async fn compare_rows(
        &self,
        sequences: &Sequences,
        max_rows: u64,
        writes: bool,
        on_progress: &mut (dyn FnMut(u64) + Send),
    ) -> Result<Vec<SequenceName>, Error> {
        let own = sequences.iter().map(|(name, (row, state))| Counter {
            sequence: name.clone(),
            state: state.clone(),
            row: *row,
            parent_row: None,
        });
        let mut pending = self.keep_unrecorded(own.collect(), false).await?;
        let (mut after, mut done, mut found) = (None, 0, BTreeSet::new());
        let mut has_more = sequences.values().any(|(row, _)| row.is_per_key());
        while has_more || !pending.is_empty() {
            while has_more && pending.len() < BATCH {
                let page = self
                    .retry(|until| self.store.store().list(after.as_ref(), PAGE_SIZE, until))
                    .await?;
                (after, done) = (page.last().map(|it| it.name.clone()), done + page.len() as u64);
                has_more = after.is_some() && done < max_rows;
                let keys = page.into_iter().filter_map(|listed| key_counter(sequences, listed));
                pending.extend(self.keep_unrecorded(keys.collect(), false).await?);
                on_progress(done);
            }
            if !pending.is_empty() {
                sleep(CLAIM_WAIT).await;
            }
            let behind = self.keep_unrecorded(std::mem::take(&mut pending), writes).await?;
            found.extend(behind.into_iter().map(|counter| counter.sequence));
        }
        Ok(found.into_iter().collect())
    }

    async fn keep_unrecorded(
        &self,
        counters: Vec<Counter>,
        raises: bool,
    ) -> Result<Vec<Counter>, Error> {
        let locations = self.store.locations();
        let checks = stream::iter(counters).map(|counter| async move {
            let Counter { state, row, parent_row, .. } = &counter;
            if self.retry(|until| Box::pin(locations.is_recorded(state, row, until))).await? {
                return Ok(None);
            }
            if raises {
                self.retry(|until| {
                    Box::pin(locations.raise_independent(state, row, *parent_row, until))
                })
                .await?;
            }
            Ok::<_, Error>(Some(counter))
        });
        let checked: Vec<_> = checks.buffer_unordered(CONCURRENCY).try_collect().await?;
        Ok(checked.into_iter().flatten().collect())
    }

    /// Repairs the keys of `parent` that are behind the independent store.
    async fn repair_keys(
        &self,
        parent: &SequenceName,
        state: &WatermarkState,
    ) -> Result<(), Error> {
        let (keys, locations) = (&self.keys(parent).await?, self.store.locations());
        let (_, instances) =
            self.retry(|until| Box::pin(locations.instances_of(state, until))).await?;
        let instances = &instances.related.into_iter().collect();
        let mut sources =
            self.retry(|until| Box::pin(locations.key_sources(parent, instances, until))).await?;
        sources.retain(|source| source.origin.kind == WatermarkKind::Independent);
        let repair = |(name, watermark): (SequenceName, DurableWatermark)| async move {
            // A serial read would contend with the key's writes.
            let row = self.store.store().read_quorum(&name, self.begin().await?.1).await;
            match name.key_of(parent).map(Key::new) {
                Some(Ok(key)) if !row.is_ok_and(|row| !watermark.contradicts(row.as_ref())) => {
                    unless_unusable(keys.read(&key, false).await.map(drop))
                }
                _ => Ok(()),
            }
        };
        for KeySource { store, scope, .. } in sources {
            let mut after = None;
            loop {
                let page = self
                    .retry(|until| store.scan_watermarks(&scope, after.as_ref(), until))
                    .await?;
                let Some((last, _)) = page.last() else { break };
                after = Some(last.clone());
                stream::iter(page)
                    .map(repair)
                    .buffer_unordered(CONCURRENCY)
                    .try_collect::<()>()
                    .await?;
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

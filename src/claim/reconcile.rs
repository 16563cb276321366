//! Gives the store and its declared watermark store whatever only the other one has, including
//! the sequences and keys that nobody uses (S30, S31).
//!
//! A row that is behind its watermark is repaired. If a row is ahead, its watermark is raised.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::mem::take;
use std::sync::{Arc, Mutex};

use tokio::time::{Instant, sleep};

use super::heartbeat;
use super::repair::{IfDropped, repair};
use super::request::CLAIM_WAIT;
use crate::catalog::{Catalog, Operation, clones, dropping, inventory, moves};
use crate::error::Error;
use crate::evidence::{Access, KeySource, KeyWatermark, Verdict, WatermarkKind};
use crate::protocol::handle::{StoreHandle, StoreHandleExt as _};
use crate::protocol::{Parent, Position, Protocol};
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{boxed, deadline, lock};
use crate::store::pages::Pages;
use crate::store::{Listed, Row, StoreFuture};
use crate::values::{Key, SequenceName};

/// This leaves half of the connections to a SQL database for reservations.
const CONCURRENCY: usize = 4;

/// How many rows share one wait for the claims in flight.
const ROWS_PER_WAIT: usize = 20_000;

/// After this many timeouts, a database is unavailable, and other rows would only wait as long.
const MAX_TIMEOUTS: usize = 2 * CONCURRENCY;

/// How often a reconciliation in the background sends a request that fails while heartbeats
/// succeed.
const ATTEMPTS: u32 = 3;

/// The most keys whose values a reconciliation remembers, with 8 bytes each.
const MAX_LISTED: usize = 2_000_000;

/// The row and the protocol of each sequence.
type Sequences = BTreeMap<SequenceName, (Row, Protocol)>;

/// The row of a sequence, or one batch of the rows of its keys.
struct Counters<'a> {
    sequence: &'a Protocol,
    /// `None` unless the rows are keys.
    parent_row: Option<Row>,
    rows: Vec<(SequenceName, Row)>,
}

/// What a reconciliation does with the differences that it finds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Repair,
    Report,
}

/// One reconciliation of the two databases.
struct Reconciliation {
    catalog: Catalog,
    mode: Mode,
    failures: Mutex<Failures>,
    /// The handle whose heartbeats show the end of an outage, if the reconciliation waits for that.
    monitored: Option<StoreHandle>,
    /// When the reconciliation began, or last continued after an outage.
    resumed: Mutex<Instant>,
}

/// Hashes of the names and values of the keys that the store has listed.
#[derive(Default)]
struct ListedKeys {
    hasher: RandomState,
    hashes: Vec<u64>,
}

impl ListedKeys {
    fn hash(&self, name: &SequenceName, row: &Row) -> u64 {
        self.hasher.hash_one((name, row.timestamp.value))
    }

    fn add(&mut self, page: &[Listed]) {
        for Listed { name, row } in page.iter().take(MAX_LISTED - self.hashes.len()) {
            if let Some(row) = row.as_ref().ok().filter(|row| row.is_key()) {
                self.hashes.push(self.hash(name, row));
            }
        }
    }

    /// The hashes must have been sorted.
    fn contains(&self, name: &SequenceName, row: &Row) -> bool {
        self.hashes.binary_search(&self.hash(name, row)).is_ok()
    }
}

#[derive(Default)]
struct Failures {
    first: Option<Error>,
    timeouts: usize,
}

/// Repairs the store from its declared watermark store, and raises that to the rows.
/// Returns the sequences whose watermarks were raised. `on_progress` receives the number of rows
/// done.
///
/// A sequence or key that cannot be repaired makes the call fail once the others are done.
#[boxed]
pub async fn reconcile(
    catalog: &Catalog,
    on_progress: &mut (dyn FnMut(u64) + Send),
) -> Result<Vec<SequenceName>, Error> {
    Reconciliation::new(catalog, Mode::Repair).reconcile(on_progress).await
}

/// What one or more reconciliations have changed.
#[derive(Debug, Default)]
pub struct Reconciled {
    /// The sequences whose row or keys were repaired from the watermark store.
    pub repaired: BTreeSet<SequenceName>,
    /// The sequences whose row or keys were copied to the watermark store.
    pub copied: BTreeSet<SequenceName>,
}

/// Like [`reconcile`], but adds the changes of both databases to `report`.
#[boxed]
pub(crate) async fn reconcile_into(
    report: &mut Reconciled,
    catalog: &Catalog,
    on_progress: &mut (dyn FnMut(u64) + Send),
) -> Result<(), Error> {
    let run = Reconciliation::new(catalog, Mode::Repair);
    report.copied.extend(run.reconcile(on_progress).await?);

    // Each reconciliation has a handle of its own, which has therefore seen only its repairs.
    let repairs = run.catalog.store.auto_recoveries();
    report.repaired.extend(repairs.into_iter().map(|repair| repair.sequence));
    Ok(())
}

/// Like [`reconcile`], for a client with heartbeats. After an outage, it continues with the request
/// that failed. Also returns when it began or last continued.
#[boxed]
pub(crate) async fn reconcile_through_outages(
    catalog: &Catalog,
) -> (Result<Vec<SequenceName>, Error>, Instant) {
    let monitored = Some(catalog.store.clone());
    let run = Reconciliation { monitored, ..Reconciliation::new(catalog, Mode::Repair) };
    let result = run.reconcile(&mut |_| ()).await;
    (result, *lock(&run.resumed))
}

/// Examines the sequences that this host has used. Its watermarks may show that both databases
/// have lost writes (S30).
#[boxed]
pub(crate) async fn examine_host(catalog: &Catalog) -> Result<(), Error> {
    let run = Reconciliation::new(catalog, Mode::Repair);
    let locations = run.catalog.store.locations();
    let names = run.catalog.retry(&|until| locations.host_sequences(until)).await?;
    if !names.is_empty() {
        run.catalog.check_settings(Access::Read).await?;
        run.examine_each(names).await?;
    }
    run.finish(Vec::new()).map(drop)
}

/// Returns the sequences for which the declared watermark store is behind, judging by about
/// `max_rows` rows. Changes nothing.
#[boxed]
pub async fn unrecorded(catalog: &Catalog, max_rows: u64) -> Result<Vec<SequenceName>, Error> {
    let run = Reconciliation::new(catalog, Mode::Report);
    let (behind, _) = run.compare_rows(&run.examine_all().await?, max_rows, &mut |_| ()).await?;
    run.finish(behind)
}

impl Reconciliation {
    fn new(catalog: &Catalog, mode: Mode) -> Self {
        Self {
            catalog: catalog.for_recovery(),
            mode,
            failures: Mutex::default(),
            monitored: None,
            resumed: Mutex::new(Instant::now()),
        }
    }

    /// Repairs the rows of the sequences, raises the watermarks that are behind their rows, and
    /// then repairs the keys. Returns the sequences whose watermarks were raised. Does nothing
    /// unless the store has declared a watermark store.
    #[boxed]
    async fn reconcile(
        &self,
        on_progress: &mut (dyn FnMut(u64) + Send),
    ) -> Result<Vec<SequenceName>, Error> {
        let catalog = &self.catalog;
        // This repairs each sequence. It also reads the declaration, which the next check depends
        // on.
        let sequences = self.examine_all().await?;
        if !catalog.store.locations().claims() {
            return Ok(Vec::new());
        }

        if !sequences.is_empty() {
            // The watermarks protect only the clients that use the same scope. A check for
            // reserving registers that scope, so that all others are refused.
            catalog.check_settings(Access::Reserve).await?;
        }

        // Either database may also have lost the journal entries about the store as a whole.
        clones::record_original(catalog).await?;
        moves::spread(catalog).await?;

        let max_rows = u64::MAX;
        let (reconciled, listed) = self.compare_rows(&sequences, max_rows, on_progress).await?;
        for (row, protocol) in sequences.into_values() {
            // A parent row that awaits a recovery is left to the operator, together with its keys.
            if row.is_per_key() && !row.is_awaiting_recovery() {
                let parent = Arc::new(Parent::unchecked(protocol, row.definition()));
                self.defer_failure(self.repair_keys(&parent, &listed).await)?;
            }
        }
        self.finish(reconciled)
    }

    /// Returns whether to repeat a request after `error`. First waits for the end of an
    /// outage, during which a failure does not count as one of the request's `attempts`.
    async fn may_repeat(&self, error: Option<&Error>, attempts: &mut u32) -> bool {
        let is_transient = error.is_some_and(Error::is_transient);
        let Some(store) = self.monitored.as_ref().filter(|_| is_transient) else { return false };

        *attempts += u32::from(store.outage().is_none());
        while store.outage().is_some() {
            sleep(heartbeat::INTERVAL).await;
            *lock(&self.resumed) = Instant::now();
        }
        *attempts < ATTEMPTS
    }

    async fn next_page<T>(&self, pages: &mut Pages<'_, T, Error>) -> Result<Vec<T>, Error> {
        let mut attempts = 0;
        loop {
            let page = pages.next().await;
            if !self.may_repeat(page.as_ref().err(), &mut attempts).await {
                return page.map(Option::unwrap_or_default);
            }
        }
    }

    /// Sends a request for one batch, and [defers](Self::defer_failure) its failure.
    async fn send<'a, T>(
        &'a self,
        request: &(dyn Fn(Instant) -> StoreFuture<'a, T> + Sync),
    ) -> Result<Option<T>, Error> {
        let mut attempts = 0;
        loop {
            let result = self.catalog.retry(request).await;
            if !self.may_repeat(result.as_ref().err(), &mut attempts).await {
                return self.defer_failure(result);
            }
        }
    }

    /// Keeps the failure of one sequence or key for [`finish`](Self::finish), so that it does not
    /// hold up the others. Fails only if a database is unavailable.
    fn defer_failure<T>(&self, result: Result<T, Error>) -> Result<Option<T>, Error> {
        let error = match result {
            Ok(value) => return Ok(Some(value)),
            // Such a row issues no IDs.
            Err(
                Error::Stopped(_)
                | Error::NotAdopted { .. }
                | Error::IsKey { .. }
                | Error::NotAKey { .. },
            ) => return Ok(None),
            Err(error) => error,
        };

        let mut failures = lock(&self.failures);
        failures.timeouts += usize::from(error.is_transient());
        if failures.timeouts >= MAX_TIMEOUTS {
            return Err(error);
        }
        failures.first.get_or_insert(error);
        Ok(None)
    }

    fn finish(&self, names: Vec<SequenceName>) -> Result<Vec<SequenceName>, Error> {
        lock(&self.failures).first.take().map_or(Ok(names), Err)
    }

    /// Reads every sequence that either database knows, if ranges are claimed. [`Mode::Repair`]
    /// repairs each one first.
    #[boxed]
    async fn examine_all(&self) -> Result<Sequences, Error> {
        let catalog = &self.catalog;
        let (mut names, failures) = catalog.store.list_watermarks(catalog.timeout).await?;
        let failures =
            failures.into_iter().filter(|failure| failure.origin.kind != WatermarkKind::Host);
        catalog.store.check_watermark_failures(failures.collect(), catalog.timeout).await?;

        catalog.check_settings(Access::Read).await?;
        if !catalog.store.locations().claims() {
            return Ok(Sequences::new());
        }

        names.extend(inventory::created_names(catalog).await?);
        self.examine_each(names).await
    }

    #[boxed]
    async fn examine_each(&self, names: BTreeSet<SequenceName>) -> Result<Sequences, Error> {
        let reads = names.into_iter().map(|name| async move {
            let found = self.defer_failure(self.examine(&name).await)?;
            Ok::<_, Error>(found.flatten().map(|found| (name, found)))
        });
        let found = try_join_limited(CONCURRENCY, reads).await?;
        Ok(found.into_iter().flatten().collect())
    }

    #[boxed]
    async fn examine(&self, name: &SequenceName) -> Result<Option<(Row, Protocol)>, Error> {
        let Operation { protocol, deadline, .. } = self.catalog.operation(name).await?;
        let position = protocol.position(deadline).await?;
        let mut row = position.row;
        if self.mode == Mode::Repair {
            // Even if this fails, the watermark store is raised to the row and its keys.
            let repaired = self.defer_failure(self.repair_sequence(&protocol, position).await)?;
            row = repaired.flatten().or(row);
        }
        Ok(row.map(|row| (row, protocol)))
    }

    /// Gives both databases the journal entries about a sequence, such as its drop and its bounds,
    /// and repairs its row from the watermark store.
    ///
    /// Returns the resulting row, or `None` if it cannot be repaired.
    async fn repair_sequence(
        &self,
        protocol: &Protocol,
        Position { row, evidence, .. }: Position,
    ) -> Result<Option<Row>, Error> {
        let catalog = &self.catalog;
        let name = protocol.name();
        let decisions = evidence.decisions;
        protocol.publish_decisions(&decisions.without_clones(), deadline(catalog.timeout)?).await?;

        let verdict = evidence.verdict(row.as_ref());
        if verdict == Verdict::DropLost {
            // After a restore into new tables, the drop looks like that of a clone. With a declared
            // watermark store, it applies regardless (S29).
            dropping::repeat_drop(catalog, name, dropping::Clones::Include).await?;
        } else if matches!(verdict, Verdict::Dropped(_))
            && decisions.was_never_dropped()
            && moves::read_move(catalog, name, &decisions).await?.is_none()
        {
            // Earlier releases dropped sequences without an entry.
            dropping::add_entry(catalog, name).await?;
        }

        let deadline = deadline(catalog.timeout)?;
        let repaired = repair(protocol, IfDropped::Repair, deadline).await?;
        // No reservation raises the watermarks of a dropped sequence. Unless it was moved, give it
        // one for the current tables. After a restore into new tables, that watermark shows that a
        // revival which was recorded here does not come from a clone (S27).
        if let Some(row) = repaired.filter(|row| row.retired && decisions.target().is_none()) {
            protocol.raise_unmoved(&row, deadline).await?;
        }

        // A later repair takes the bounds from the journal, so record them if it lacks them.
        if let Some(definition) = repaired.or(row).and_then(|row| row.definition)
            && !decisions.have_bounds(definition)
        {
            protocol.record_bounds(definition, deadline).await?;
        }
        Ok(repaired)
    }

    /// Finds the sequences and keys whose row is ahead of the watermark store. [`Mode::Repair`]
    /// also raises their watermarks. The scan for keys ends after about `max_rows` rows.
    ///
    /// Returns the affected sequences, and the keys that the scan has seen, which `repair_keys`
    /// then need not read again.
    #[boxed]
    async fn compare_rows(
        &self,
        sequences: &Sequences,
        max_rows: u64,
        on_progress: &mut (dyn FnMut(u64) + Send),
    ) -> Result<(Vec<SequenceName>, ListedKeys), Error> {
        // Start with the rows of the sequences themselves. `pending` holds the rows that seemed to
        // be ahead when they were first compared.
        let own = sequences.iter().map(|(name, (row, sequence))| Counters {
            sequence,
            parent_row: None,
            rows: vec![(name.clone(), *row)],
        });
        let mut pending = self.keep_unrecorded(own.collect()).await?;

        let mut pages = inventory::rows_with_keys(&self.catalog);
        let mut done = 0;
        let mut found = BTreeSet::new();
        let mut listed = ListedKeys::default();
        let batch_size = self.catalog.store.locations().batch_size();

        // Only keys need a scan of the store.
        let mut has_more = sequences.values().any(|(row, _)| row.is_per_key());

        while has_more || !pending.is_empty() {
            // Collect many keys that seem to be ahead, so that they share the wait below.
            while has_more && count_rows(&pending) < ROWS_PER_WAIT {
                let mut rows = Vec::new();
                while has_more && rows.len() < batch_size {
                    let page = self.next_page(&mut pages).await?;
                    done += page.len() as u64;
                    has_more = !page.is_empty() && done < max_rows;
                    rows.extend(page);
                }

                listed.add(&rows);
                let batches = group_keys(sequences, rows, batch_size);
                pending.extend(self.keep_unrecorded(batches).await?);
                on_progress(done);
            }

            // A row is also ahead while its claim is in flight. Raising the watermark first would
            // make that claim fail, so wait for it and then compare again.
            if !pending.is_empty() {
                sleep(CLAIM_WAIT).await;
            }
            let still_ahead = self.keep_unrecorded(take(&mut pending)).await?;
            if self.mode == Mode::Repair {
                self.raise_watermarks(&still_ahead).await?;
            }
            found.extend(still_ahead.iter().map(|counters| counters.sequence.name().clone()));
        }

        // Lookups use a binary search.
        listed.hashes.sort_unstable();
        Ok((found.into_iter().collect(), listed))
    }

    /// Removes the rows that the watermark store has reached.
    async fn keep_unrecorded<'a>(
        &self,
        all: Vec<Counters<'a>>,
    ) -> Result<Vec<Counters<'a>>, Error> {
        let reads = all.iter().map(|counters| async move {
            let Protocol { locations, state, .. } = counters.sequence;
            let read = |until| locations.unrecorded(&state.watermarks, &counters.rows, until);
            self.send(&read).await
        });
        let unrecorded = try_join_limited(CONCURRENCY, reads).await?;

        let kept = all.into_iter().zip(unrecorded).filter_map(|(counters, rows)| {
            Some(Counters { rows: rows.filter(|rows| !rows.is_empty())?, ..counters })
        });
        Ok(kept.collect())
    }

    /// Raises the watermark store to the rows.
    async fn raise_watermarks(&self, all: &[Counters<'_>]) -> Result<(), Error> {
        let writes = all.iter().map(|Counters { sequence, parent_row, rows }| async move {
            let Protocol { locations, state, .. } = sequence;
            self.send(&|until| locations.reconcile(&state.watermarks, *parent_row, rows, until))
                .await
        });
        try_join_limited(CONCURRENCY, writes).await.map(drop)
    }

    /// Repairs the keys that are behind the watermark store. Those of a dropped sequence get their
    /// final values, from which a revival continues. `listed` has the keys and values that a scan
    /// of the store has just seen.
    #[boxed]
    async fn repair_keys(&self, parent: &Arc<Parent>, listed: &ListedKeys) -> Result<(), Error> {
        let catalog = &self.catalog;
        let Protocol { locations, state, .. } = &parent.protocol;

        // Find where the watermark store keeps these keys. After a restore into new tables, that
        // includes the scopes of earlier store instances.
        let (_, instances) = catalog
            .retry(&|until| Box::pin(locations.instances_of(&state.watermarks, until)))
            .await?;
        let instances = &instances.related.into_iter().collect();
        let mut sources = catalog
            .retry(&|until| Box::pin(locations.key_sources(&state.sequence, instances, until)))
            .await?;
        sources.retain(|source| source.origin.kind == WatermarkKind::Independent);

        for KeySource { store, scope, .. } in sources {
            let mut pages = inventory::watermarks(catalog, &*store, &scope);
            loop {
                let mut page = self.next_page(&mut pages).await?;
                if page.is_empty() {
                    break;
                }

                // A key that was listed with the value of its watermark is not behind.
                page.retain(|(name, watermark)| !listed.contains(name, &watermark.row));
                let repairs = page.into_iter().map(|(name, watermark)| async move {
                    let key = KeyWatermark { name, watermark };
                    self.defer_failure(self.repair_key(parent, &key).await)
                });
                try_join_limited(CONCURRENCY, repairs).await?;
            }
        }
        Ok(())
    }

    async fn repair_key(&self, parent: &Arc<Parent>, seen: &KeyWatermark) -> Result<(), Error> {
        let protocol = &parent.protocol;
        let deadline = deadline(self.catalog.timeout)?;
        if let Some(Ok(key)) = seen.name.key_of(protocol.name()).map(Key::new)
            && protocol.may_have_lost(seen, deadline).await
        {
            repair(&Protocol::for_key(parent, &key)?, IfDropped::Repair, deadline).await?;
        }
        Ok(())
    }
}

fn count_rows(all: &[Counters<'_>]) -> usize {
    all.iter().map(|counters| counters.rows.len()).sum()
}

/// Groups the keys among `rows` into batches, each of one sequence.
fn group_keys(sequences: &Sequences, rows: Vec<Listed>, batch_size: usize) -> Vec<Counters<'_>> {
    let mut groups = BTreeMap::new();
    for Listed { name, row } in rows {
        let parent = Key::split(name.as_str()).and_then(|(name, _)| SequenceName::new(name).ok());
        if let Some((parent_row, sequence)) = parent.and_then(|name| sequences.get(&name))
            && let Some(row) = row.ok().filter(Row::is_key)
        {
            let empty = Counters { sequence, parent_row: Some(*parent_row), rows: Vec::new() };
            groups.entry(sequence.name()).or_insert(empty).rows.push((name, row));
        }
    }

    let batches = groups.values().flat_map(|group| {
        group.rows.chunks(batch_size).map(|rows| Counters { rows: rows.to_vec(), ..*group })
    });
    batches.collect()
}

//! Gathers the evidence for one sequence.

use uuid::Uuid;

use super::answers::Selection;
use super::options::{RecoveryOptions, SavedSequence, Supplied};
use super::records::RecordSearch;
use super::source::{Observation, ScannedColumn, Source, Unreadable};
use super::{KeyReport, Plan};
use crate::catalog::{Catalog, Operation, ceilings, moves, to_name};
use crate::error::{Error, StopCause};
use crate::evidence::{
    Decisions, Declaration, Entry, FoundWatermark, Instances, Journal, Repair, Verdict,
    WatermarkKind, WatermarkOrigin, WatermarkReport,
};
use crate::protocol::handle::StoreHandleExt as _;
use crate::protocol::{IfDown, Retry};
use crate::runtime::boxed;
use crate::store::{Change, DurableWatermark, Notice, Record, Row, Signs};
use crate::values::{Definition, InvalidName, SequenceName};

/// A sequence's row, and everything else that shows how far the sequence has advanced.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent findings")]
pub struct Evidence {
    /// The sequence's name.
    pub name: SequenceName,
    /// The row, read after all other sources.
    pub row: Option<Row>,
    /// The definition from the row, a watermark or a saved list, including any lost widening of its
    /// bounds.
    pub definition: Option<Definition>,
    /// Whether this is a per-key sequence. Its row and observations then only show that it exists:
    /// their values are not IDs, and say nothing about its keys.
    pub is_per_key: bool,
    /// Every watermark under this name, including those of unrelated stores.
    pub watermarks: WatermarkReport,
    /// The furthest record of a confirmed write.
    pub record: Option<Record>,
    /// Whether the records were not searched, because the sequence is dropped.
    pub omits_records: bool,
    /// The IDs from applicable watermarks, from the records and from the caller.
    pub observations: Vec<Observation>,
    /// The sources that could not be read.
    pub unreadable: Vec<Unreadable>,
    /// The identity in the creation record.
    pub creation: Option<Uuid>,
    /// The number of key watermarks that were read from each location.
    pub key_watermarks: Vec<(WatermarkOrigin, u64)>,
    /// The state of the keys of a per-key sequence, if they were checked.
    pub keys: Option<KeyReport>,
    /// What the caller has added.
    pub(super) supplied: Supplied,
    /// The entry of the move to or from another store for which the sequence is dropped.
    pub(super) moved: Option<Entry>,
    /// The application's columns that were scanned.
    pub(super) columns: Vec<ScannedColumn>,
    /// The target of a move that only a backup shows.
    pub(super) saved_move: Option<Uuid>,
    /// Whether the caller has supplied the last IDs of keys, from a list or a scan.
    pub(super) has_key_values: bool,
    /// Whether those include a list, which the operator presents as current.
    pub(super) has_key_list: bool,
    /// Whether a backup has supplied the keys, as they were at that time.
    pub(super) has_saved_keys: bool,
    /// Whether the watermark store has the furthest evidence of every key.
    pub(super) are_keys_independent: bool,
    /// The ceiling of the row, or else of the furthest watermark (S33).
    pub(super) ceiling: Option<i64>,
    /// The cluster's signs before the row was read, if they can stop the sequence (S43).
    pub(super) signs: Option<Signs>,
    /// The store's protection.
    declaration: Declaration,
    /// The watermarks that belong to this sequence, and not to an unrelated store with its name.
    pub(super) applicable: Vec<FoundWatermark>,
}

impl Evidence {
    /// Returns the evidence for a sequence of which no source has been read.
    pub(super) fn new(name: SequenceName, supplied: Supplied) -> Self {
        Self {
            name,
            row: None,
            definition: None,
            is_per_key: false,
            watermarks: WatermarkReport::default(),
            record: None,
            omits_records: false,
            observations: supplied.observations.clone(),
            unreadable: supplied.unreadable.clone(),
            creation: None,
            key_watermarks: Vec::new(),
            keys: None,
            supplied,
            moved: None,
            columns: Vec::new(),
            saved_move: None,
            has_key_values: false,
            has_key_list: false,
            has_saved_keys: false,
            are_keys_independent: false,
            ceiling: None,
            signs: None,
            declaration: Declaration::Off,
            applicable: Vec::new(),
        }
    }

    /// Returns the observations that show the row to be lost or rolled back.
    pub fn contradictions(&self) -> impl Iterator<Item = &Observation> {
        self.observations.iter().filter(|observation| self.is_contradiction(observation))
    }

    /// Returns whether `observation` shows the row to be lost or rolled back.
    pub fn is_contradiction(&self, observation: &Observation) -> bool {
        let Some(row) = &self.row else { return true };
        if self.is_per_key {
            return false;
        }
        if let Source::Watermark(origin) = &observation.source {
            return self.applicable.iter().any(|found| {
                found.origin == *origin
                    && found.watermark.row.timestamp.value == observation.value
                    && found.watermark.contradicts(Some(row))
            });
        }

        // An ID between the row's value and the next increment can never be issued.
        let definition = row.definition();
        let id = definition.align(observation.value);
        id.is_some_and(|id| definition.is_beyond(id, row.timestamp.value))
    }

    /// Returns whether other hosts may have reserved IDs that no source shows.
    ///
    /// Only a watermark store rules that out, and only if no other source shows a lost
    /// reservation that it lacks. For a per-key sequence, the keys must have been checked.
    pub fn may_be_incomplete(&self) -> bool {
        let independent =
            self.applicable.iter().filter(|found| found.origin.kind == WatermarkKind::Independent);
        let furthest =
            independent.map(|found| found.watermark).max_by_key(DurableWatermark::position);
        let Some(Row { timestamp, .. }) = furthest.map(|watermark| watermark.row) else {
            return true;
        };

        let has_all = if self.is_per_key {
            self.are_keys_independent
        } else {
            let definition = self.definition.unwrap_or_default();
            self.contradictions().all(|seen| !definition.is_beyond(seen.value, timestamp.value))
        };

        // S34: clients that skip need no watermark store.
        let skips = matches!(self.declaration, Declaration::Skip { .. });
        // S30: once a host has published, only the stop shows what the watermark store has lacked.
        skips || !has_all || self.decisions().is_in_doubt() || !self.unreadable.is_empty()
    }

    /// Returns whether clients and `lseq init` repair any lost writes without a recovery (S30).
    pub fn is_repairable(&self) -> bool {
        self.has_claims() && !self.is_awaiting_recovery() && !self.may_be_incomplete()
    }

    /// Returns whether a rolled-back key has stopped this per-key sequence for all clients (S19).
    pub fn is_awaiting_recovery(&self) -> bool {
        self.row.is_some_and(|row| row.is_awaiting_recovery())
    }

    /// Returns why clients refuse the sequence until it is recovered, if they do.
    pub fn problem(&self) -> Option<StopCause> {
        self.verdict().problem(self.row.as_ref())
    }

    /// Returns whether the sequence is dropped because of a move to or from another store.
    pub fn was_moved(&self) -> bool {
        self.moved.is_some()
    }

    /// Returns whether that move is unfinished.
    pub fn is_moving(&self) -> bool {
        self.moved.is_some_and(|entry| entry.is_open)
    }

    /// Returns the tag of the store that the sequence was moved to.
    pub fn moved_to(&self) -> Option<Uuid> {
        self.moved.map(|entry| entry.tag)
    }

    /// Returns whether nothing but the application's data suggests that the sequence has existed.
    pub fn has_no_history(&self) -> bool {
        self.row.is_none()
            && self.creation.is_none()
            && self.observations.iter().all(|seen| matches!(seen.source, Source::Data(_)))
    }

    /// Returns whether the sequence has no history, and its table was scanned.
    pub(super) fn is_new_with_table(&self) -> bool {
        self.has_no_history() && !self.columns.is_empty()
    }

    pub(super) fn has_claims(&self) -> bool {
        self.declaration == Declaration::Independent
    }

    pub(crate) fn verdict(&self) -> Verdict<'_> {
        Verdict::of(self.row.as_ref(), self.applicable.iter(), self.decisions())
    }

    pub(super) fn repair(&self) -> Repair<'_> {
        let seen = self.applicable.iter().map(|found| found.watermark).collect();
        Repair { row: self.row, seen, decisions: self.decisions() }
    }

    pub(super) fn decisions(&self) -> &Decisions {
        &self.watermarks.decisions
    }

    pub(super) fn instances(&self) -> Instances {
        self.watermarks.instances(self.applicable.iter())
    }

    /// Returns the row as it is once a lost drop has been repeated.
    pub(super) fn effective_row(&self) -> Option<Row> {
        let is_lost = self.verdict() == Verdict::DropLost;
        self.row.map(|row| if is_lost { row.changed(Change::Retire) } else { row })
    }

    /// Returns whether a later `row` may only have been repaired from this evidence (S31). A second
    /// drop would follow a revival, and so have a new identity.
    pub(super) fn explains(&self, row: &Row) -> bool {
        let mut known = self.applicable.iter().map(|found| found.watermark.row).chain(self.row);
        row.retired == self.decisions().is_dropped()
            && known.any(|known| known.created == row.created)
    }

    /// Returns whether the store has lost a drop, which an unfinished move does not explain.
    pub(super) fn has_lost_drop(&self) -> bool {
        self.verdict() == Verdict::DropLost && !self.is_moving()
    }

    /// Returns whether a running drop would explain the evidence. It writes the journal before the
    /// row, and looks like a lost drop in between.
    pub(super) fn may_be_dropping(&self) -> bool {
        self.has_lost_drop()
            && self.row.is_some()
            && !self.was_moved()
            && self.contradictions().next().is_none()
    }

    /// Returns whether the sequence is dropped, and every source that was read agrees with its row.
    pub fn is_intact_drop(&self) -> bool {
        self.verdict() == Verdict::Dropped(None)
            && self.row.is_some_and(|row| row.matches_creation(self.creation))
            && self.contradictions().next().is_none()
            // Without any watermark, only the records could show that the row was set back.
            && !self.applicable.is_empty()
            && self.repair().revived().is_none()
            && self.unreadable.is_empty()
            && !self.is_moving()
    }

    /// Returns whether the row exists, and the sequence is dropped.
    pub(super) fn is_dropped(&self) -> bool {
        self.effective_row().is_some_and(|row| row.retired)
    }
}

/// Reads a sequence's watermarks, reservation records and row. Changes nothing, and works even if
/// the sequence is stopped, dropped or missing. Of these sources, only the row can cause an error.
pub async fn read_evidence(
    catalog: &Catalog,
    name: impl TryInto<SequenceName, Error: Into<InvalidName>>,
) -> Result<Evidence, Error> {
    read(catalog, to_name(name)?, &RecoveryOptions::default(), Search::Always).await
}

/// Like [`read_evidence`], but [omits](RecoveryOptions::omit_dropped_records) the records of a
/// dropped sequence.
pub async fn survey(catalog: &Catalog, name: &SequenceName) -> Result<Evidence, Error> {
    gather(catalog, name.clone(), &RecoveryOptions::default().omit_dropped_records()).await
}

/// Asks each follower of the store to publish what it knows if a sequence's row is behind (S19).
pub async fn request_evidence(
    catalog: &Catalog,
    name: impl TryInto<SequenceName, Error: Into<InvalidName>>,
) -> Result<(), Error> {
    let name = &to_name(name)?;
    catalog.retry(&|until| Notice::request_evidence(&**catalog.store.store(), name, until)).await
}

/// Proposes the recovery of one row, without looking at its keys or at other sequences.
pub async fn plan_recovery(
    catalog: &Catalog,
    name: impl TryInto<SequenceName, Error: Into<InvalidName>>,
    options: &RecoveryOptions,
) -> Result<Plan, Error> {
    let evidence = gather(catalog, to_name(name)?, options).await?;
    if evidence.row.is_some() && evidence.creation.is_none() {
        let location = catalog.store.location_arc().clone();
        return Err(Error::NotAdopted { sequence: evidence.name, location });
    }
    Ok(Plan::new(evidence, options.answers.applied_to(Selection::All)))
}

#[boxed]
async fn gather(
    catalog: &Catalog,
    name: SequenceName,
    options: &RecoveryOptions,
) -> Result<Evidence, Error> {
    // A search takes a request for each day, and dropped sequences accumulate. They issue no IDs,
    // so their records matter only for a revival, or once there is a sign of lost writes.
    if options.omits_dropped_records && !options.answers.revive {
        let evidence = read(catalog, name.clone(), options, Search::UnlessDropped).await?;
        if !evidence.omits_records || evidence.is_intact_drop() {
            return Ok(evidence);
        }
    }
    read(catalog, name, options, Search::Always).await
}

/// When to search the reservation records of a sequence.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Search {
    Always,
    UnlessDropped,
}

#[boxed]
async fn read(
    catalog: &Catalog,
    name: SequenceName,
    options: &RecoveryOptions,
    search: Search,
) -> Result<Evidence, Error> {
    let mut watermarks = catalog.store.read_watermarks(&name, catalog.timeout).await?;
    let signs = catalog.with_journal(Journal::watched_signs).await?;
    let mut evidence = Evidence { signs, ..Evidence::new(name.clone(), options.supplied.clone()) };
    evidence.unreadable.extend(watermarks.failures.iter().cloned().map(Unreadable::from));

    // Searching the records needs the sequence's direction, so read a preliminary row and
    // definition. Only ordinary sequences have records.
    let (row, creation) = catalog.read_row(&name).await?;
    let definition = find_definition(row, &watermarks, options, Layout::Ordinary);
    evidence.omits_records = search == Search::UnlessDropped && row.is_some_and(|row| row.retired);
    let records = catalog.store.store().records().filter(|_| !evidence.omits_records);
    if let (Some(records), Some(definition)) = (records, definition) {
        let search = RecordSearch {
            records,
            name: &name,
            definition,
            has_row: row.is_some(),
            timeout: catalog.timeout,
        };
        match search.furthest().await {
            Ok(furthest) => evidence.record = furthest,
            Err(error) => evidence.unreadable.push(Unreadable { source: Source::Records, error }),
        }
    }

    // Other replicas may have what the row lacks (S37). A recovery only moves rows forward, so it
    // need not wait for one that is down.
    let is_current = |row: Row| {
        let is_ahead =
            |record: &Record| row.definition().is_beyond(record.last, row.timestamp.value);
        row.matches_creation(creation) && !evidence.record.as_ref().is_some_and(is_ahead)
    };
    let may_lag = !row.is_some_and(is_current) || watermarks.is_missed_by(row.as_ref());
    if may_lag && catalog.store.store().replicas().is_some() {
        let Operation { protocol, deadline, .. } = catalog.operation(&name).await?;
        protocol.ask_all_replicas(IfDown::Continue, &mut Retry::until(deadline)).await?;
    }

    // Read the row again, after the watermarks and records. Otherwise a concurrent reservation
    // would look like a loss (S17).
    let (row, creation) = catalog.read_row(&name).await?;
    let applicable = applicable(row.as_ref(), &watermarks, options);

    // S27: read the journal after the row, or a concurrent revival would look like a lost drop.
    let instances = &watermarks.instances(applicable.iter());
    let failures = &watermarks.failures;
    let decisions = catalog
        .with_journal(|journal| {
            Decisions::read_all(journal.of(instances).except(failures), &name, row)
        })
        .await?;
    watermarks.decisions = decisions;

    let furthest =
        applicable.iter().map(|found| found.watermark).max_by_key(DurableWatermark::position);
    let ceiling = match row.or(furthest.map(|watermark| watermark.row)) {
        Some(row) => ceilings::read(catalog, &name, &row).await?,
        None => None,
    };

    let observations = observations(&applicable, evidence.record.as_ref(), options);
    let mut evidence =
        Evidence { row, watermarks, observations, creation, ceiling, applicable, ..evidence };
    add_move(catalog, &mut evidence, options).await?;

    evidence.declaration = catalog.store.declaration();
    // All sources are known now, so settle the kind of the sequence and its final definition.
    evidence.is_per_key = evidence.shows_per_key();
    let layout = if evidence.is_per_key { Layout::PerKey } else { Layout::Ordinary };
    let definition = find_definition(row, &evidence.watermarks, options, layout);
    // A ceiling beyond the end shows a widening that all other sources have lost.
    evidence.definition =
        definition.map(|it| ceiling.map_or(it, |ceiling| it.extended_to(ceiling)));
    Ok(evidence)
}

/// Lists the IDs that the watermarks, the furthest record and the caller show.
fn observations(
    watermarks: &[FoundWatermark],
    record: Option<&Record>,
    options: &RecoveryOptions,
) -> Vec<Observation> {
    let mut observations = Vec::new();
    for found in watermarks {
        let source = Source::Watermark(found.origin.clone());
        observations.push(Observation { source, value: found.watermark.row.timestamp.value });
    }
    if let Some(record) = record {
        observations.push(Observation { source: Source::Records, value: record.last });
    }
    observations.extend_from_slice(&options.supplied.observations);
    observations
}

/// Adds what the journal, or else a backup, shows about a move to or from another store.
async fn add_move(
    catalog: &Catalog,
    evidence: &mut Evidence,
    options: &RecoveryOptions,
) -> Result<(), Error> {
    let Evidence { row, creation, .. } = *evidence;
    let is_dropped = row.is_some_and(|row| row.retired) || evidence.decisions().is_dropped();

    // Only a dropped sequence can be part of a move. The move's entry is in the store's table of
    // watermarks. If that is unreadable, do not fail here, because the plan reports it.
    let failures = &evidence.watermarks.failures;
    let is_readable = failures.iter().all(|failure| failure.origin.kind != WatermarkKind::Store);
    if is_dropped && is_readable {
        evidence.moved = moves::read_move(catalog, &evidence.name, evidence.decisions()).await?;
    }

    if evidence.moved.is_none() {
        evidence.saved_move = find_saved_move(catalog, row.as_ref(), creation, options).await?;
        // A move in a backup counts as a finished one, unless the sequence is in service here.
        if is_dropped || row.is_none() {
            evidence.moved = evidence.saved_move.map(|tag| Entry { tag, ..Entry::default() });
        }
    }
    Ok(())
}

/// Returns the store that a backup shows the sequence to have been moved to, unless this store
/// is that one, takes its place, or has brought the sequence back since.
async fn find_saved_move(
    catalog: &Catalog,
    row: Option<&Row>,
    creation: Option<Uuid>,
    options: &RecoveryOptions,
) -> Result<Option<Uuid>, Error> {
    let saved = options.supplied.saved.iter();
    let is_replaced =
        |tag| row.is_none() && saved.clone().any(|saved| saved.store_tag == Some(tag));
    let current = saved.clone().filter(|saved| creation.is_none() || saved.created == creation);
    match current.filter_map(|saved| saved.moved_to).find(|tag| !is_replaced(*tag)) {
        Some(target) if !moves::store_tags(catalog).await?.contains(&target) => Ok(Some(target)),
        _ => Ok(None),
    }
}

/// Returns the watermarks that belong to the sequence.
fn applicable(
    row: Option<&Row>,
    report: &WatermarkReport,
    options: &RecoveryOptions,
) -> Vec<FoundWatermark> {
    let mut watermarks = report.found.clone();
    watermarks.retain(|found| {
        options.answers.all_watermarks
            || options.supplied.instances.contains(&found.watermark.instance)
            || report.applicable(row).any(|applicable| applicable == found)
    });
    if let Some(row) = row {
        watermarks
            .retain(|found| same_direction(&found.watermark.row.definition(), &row.definition()));
    }
    watermarks
}

/// Whether a sequence has one counter, or one for each key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    Ordinary,
    PerKey,
}

/// Returns the definition that a repair would restore if it also had the operator's evidence.
fn find_definition(
    row: Option<Row>,
    report: &WatermarkReport,
    options: &RecoveryOptions,
    layout: Layout,
) -> Option<Definition> {
    let is_per_key = layout == Layout::PerKey;
    let found =
        applicable(row.as_ref(), report, options).into_iter().map(|found| found.watermark.row);
    let found = found.filter(|row| row.is_per_key() || !is_per_key);
    // An adopted row has no definition, and returns with the default one.
    let found =
        found.map(|row| Row { definition: Some(row.definition.unwrap_or_default()), ..row });

    let rows = found.chain(options.supplied.saved.iter().map(SavedSequence::row));
    let seen = rows.map(|row| DurableWatermark::new(row, report.instance)).collect();
    let planned = Repair { row, seen, decisions: &report.decisions }.definition();

    // A missing or dropped sequence cannot be altered, so the operator's definition can widen it.
    let given = options.supplied.definition.filter(|_| row.is_none_or(|row| row.retired));
    let given = given.map(|given| if is_per_key { given.to_strict() } else { given });
    planned.into_iter().chain(given).reduce(Definition::or_wider)
}

pub(super) fn same_direction(a: &Definition, b: &Definition) -> bool {
    a.increment_by().signum() == b.increment_by().signum()
}

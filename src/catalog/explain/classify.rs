//! Derives the status of IDs from reservation records. Performs no I/O.
//!
//! A record can be missing, and can describe a range that was reserved, skipped or burned.
//!
//! Spans hold indexes, to which a `Grid` converts IDs. In the sequence 10, 20, 30, the ID 30 has
//! index 2. A timestamp's `node` is the UUID of the attempt that wrote it.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use uuid::Uuid;

use super::grid::{Grid, Span};
use super::{Explained, IdStatus, RecordAuthor};
use crate::runtime::Tag;
use crate::store::{Record, RecordKind};
use crate::values::LamportTimestamp;

/// Facts derived from the whole set of records.
struct Evidence<'a> {
    grid: &'a Grid,
    value: LamportTimestamp,
    /// Each generator's progress reports, as sorted pairs of last issued index and time.
    given: BTreeMap<Tag, Vec<(i128, Duration)>>,
    /// Each generator's most recent record.
    latest: BTreeMap<Tag, &'a Record>,
    /// Attempts known to have been applied, because a client saw them in the row.
    applied: HashSet<Uuid>,
    /// The overwritten rows, as sorted pairs of index and attempt.
    before: Vec<(i128, Uuid)>,
}

/// A span of IDs covered by one record.
#[derive(Clone, Copy)]
struct Claim<'a> {
    ids: Span,
    record: &'a Record,
    /// Whether the write skipped these IDs instead of reserving them.
    is_skipped: bool,
}

impl Claim<'_> {
    /// Returns whether these are the IDs of a record of this kind, and not those that it skipped.
    fn is(&self, kind: RecordKind) -> bool {
        !self.is_skipped && self.record.kind == kind
    }
}

/// Splits `span` into ranges that share a status. `value` is the row's current timestamp.
pub(super) fn classify(
    records: &[Record],
    grid: &Grid,
    value: LamportTimestamp,
    span: Span,
) -> Vec<Explained> {
    let evidence = Evidence::collect(records, grid, value);
    let mut claims = claims(records, grid);
    claims.sort_by_key(|claim| claim.ids.from);
    let mut claims = claims.into_iter().peekable();

    // Sweep through the span. The status can change only at one of the `edges`, so the records that
    // cover the first ID of a part decide it. Neighboring parts with the same status are merged.
    let mut covering: Vec<Claim<'_>> = Vec::new();
    let mut parts: Vec<(Span, IdStatus)> = Vec::new();
    let mut edges = evidence.edges(records, span).into_iter().peekable();
    while let Some(from) = edges.next() {
        let to = edges.peek().map_or(span.to, |next| next - 1);
        while let Some(claim) = claims.next_if(|claim| claim.ids.from <= from) {
            covering.push(claim);
        }
        covering.retain(|claim| claim.ids.to >= from);

        let fate = evidence.status(from, &covering);
        match parts.last_mut() {
            Some((ids, last)) if *last == fate => ids.to = to,
            _ => parts.push((Span { from, to }, fate)),
        }
    }

    let explained = |(ids, fate)| Some(Explained { ids: grid.ids(ids)?, fate });
    parts.into_iter().filter_map(explained).collect()
}

fn claims<'a>(records: &'a [Record], grid: &Grid) -> Vec<Claim<'a>> {
    let mut claims = Vec::new();
    for record in records {
        let from = grid.index(record.first);
        let to = grid.index(record.last);
        claims.push(Claim { ids: Span { from, to }, record, is_skipped: false });

        let before = grid.index(record.before.value);
        if record.kind.is_write() && before + 1 < from {
            let ids = Span { from: before + 1, to: from - 1 };
            claims.push(Claim { ids, record, is_skipped: true });
        }
    }
    claims
}

/// Returns the reservations among the `claims` on one ID whose generator has not burned that ID.
fn owners<'a>(claims: &[Claim<'a>]) -> Vec<&'a Record> {
    let was_burned_by = |generator: Tag| {
        claims.iter().any(|claim| {
            claim.record.kind.is_unused() && Tag::of(claim.record.attempt) == generator
        })
    };

    claims
        .iter()
        .filter(|claim| claim.is(RecordKind::Reserved))
        .map(|claim| claim.record)
        .filter(|record| !was_burned_by(Tag::of(record.attempt)))
        .collect()
}

fn author(record: &Record) -> RecordAuthor {
    RecordAuthor { client: record.client.clone(), at: record.at }
}

impl<'a> Evidence<'a> {
    /// Indexes `records` for the questions that decide the status of an ID: how far each generator
    /// has issued IDs, when it last reported, and which attempts were applied. `value` is the row's
    /// current timestamp.
    fn collect(records: &'a [Record], grid: &'a Grid, value: LamportTimestamp) -> Self {
        let mut given = BTreeMap::<Tag, Vec<_>>::new();
        let mut latest = BTreeMap::<Tag, &Record>::new();
        // The attempt that the row shows now was certainly applied.
        let mut applied = HashSet::from([value.node]);
        let mut before = Vec::new();

        for record in records {
            // All attempts of one generator share a tag.
            let tag = Tag::of(record.attempt);
            // A write with an unknown outcome is no evidence of progress.
            if record.kind != RecordKind::Doubt {
                given.entry(tag).or_default().push((grid.index(record.given), record.at));
            }

            let known = latest.entry(tag).or_insert(record);
            if record.at > known.at {
                *known = record;
            }

            // A write names the state that it found in the row, which proves that the attempt
            // behind that state was applied.
            if record.kind.is_write() {
                applied.insert(record.before.node);
                before.push((grid.index(record.before.value), record.before.node));
            }
        }

        // These lists are used for binary searches.
        for given in given.values_mut() {
            given.sort_unstable();
        }
        before.sort_unstable();
        Self { grid, value, given, latest, applied, before }
    }

    /// Returns the indexes at which the status may change.
    fn edges(&self, records: &[Record], span: Span) -> BTreeSet<i128> {
        let mut edges = BTreeSet::from([span.from, self.grid.index(self.value.value) + 1]);
        for record in records {
            edges.insert(self.grid.index(record.first));
            for end in [record.last, record.before.value, record.given] {
                edges.insert(self.grid.index(end) + 1);
            }
        }

        edges.retain(|edge| (span.from..=span.to).contains(edge));
        edges
    }

    /// Returns the status of the ID at `index`, given the records that cover it.
    fn status(&self, index: i128, claims: &[Claim<'_>]) -> IdStatus {
        let mut owners = owners(claims);
        match owners[..] {
            [] => self.unowned_status(index, claims),
            [owner] => self.owned_status(index, owner),
            _ => {
                owners.sort_by_key(|record| record.at);
                IdStatus::Twice(owners.into_iter().map(author).collect())
            }
        }
    }

    /// Returns the status of an ID that no single generator is known to have kept. `claims` are the
    /// records that cover the ID at `index`.
    fn unowned_status(&self, index: i128, claims: &[Claim<'_>]) -> IdStatus {
        // A strict generator merges its reservations into one record, which says only that it
        // reserved some of the IDs in a range.
        let shared = claims.iter().filter(|claim| claim.is(RecordKind::Among));
        let among: BTreeSet<_> = shared.map(|claim| author(claim.record)).collect();
        if !among.is_empty() {
            return IdStatus::GivenAmong(among.into_iter().collect());
        }

        if let Some(burned) = claims.iter().find(|claim| claim.record.kind.is_unused()) {
            return IdStatus::Unused { by: author(burned.record), why: burned.record.kind };
        }

        // A write with an unknown outcome explains the ID only if it was applied. Otherwise,
        // another client may own the ID (S3).
        let applied = || claims.iter().filter(|claim| self.was_applied(claim.record));
        if let Some(doubt) = applied().find(|claim| claim.is(RecordKind::Doubt)) {
            return IdStatus::Doubt(author(doubt.record));
        }
        if let Some(passed) =
            applied().find(|claim| claim.is_skipped || claim.is(RecordKind::Advanced))
        {
            return IdStatus::Passed(author(passed.record));
        }

        if index > self.grid.index(self.value.value) {
            return IdStatus::NotReserved;
        }
        IdStatus::Unrecorded(self.last_writer(index))
    }

    fn was_applied(&self, record: &Record) -> bool {
        record.kind != RecordKind::Doubt || self.applied.contains(&record.attempt)
    }

    /// Returns the status of an ID that exactly one generator reserved.
    fn owned_status(&self, index: i128, owner: &Record) -> IdStatus {
        let tag = Tag::of(owner.attempt);
        let given = self.given.get(&tag).map_or(&[][..], Vec::as_slice);
        let position = given.partition_point(|(given, _)| *given < index);
        match given.get(position) {
            Some((_, until)) => {
                IdStatus::Given { by: author(owner), until: (*until).max(owner.at) }
            }
            None => IdStatus::Silent(author(self.latest.get(&tag).unwrap_or(&owner))),
        }
    }

    /// Identifies the client behind an unrecorded write, using the next record, which names the
    /// attempt it overwrote.
    fn last_writer(&self, index: i128) -> Option<RecordAuthor> {
        let position = self.before.partition_point(|(before, _)| *before < index);
        let node = self.before.get(position).map_or(self.value.node, |(_, node)| *node);
        self.latest.get(&Tag::of(node)).map(|record| author(record))
    }
}

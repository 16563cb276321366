//! What records say about ids. It reads nothing and asks nobody.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use uuid::Uuid;

use super::grid::{Grid, Span};
use super::{Explained, IdStatus, RecordAuthor};
use crate::runtime::Tag;
use crate::store::{Record, RecordKind};
use crate::values::LamportTimestamp;

/// What becomes clear only from all records together.
struct Evidence<'a> {
    grid: &'a Grid,
    value: LamportTimestamp,
    /// Up to which id each generator had given its own, and by when. Sorted.
    given: BTreeMap<Tag, Vec<(i128, Duration)>>,
    /// The record that each generator has written last.
    latest: BTreeMap<Tag, &'a Record>,
    /// The attempts that have certainly moved the row: it was seen to hold them.
    landed: HashSet<Uuid>,
    /// The rows that were written over. Sorted.
    before: Vec<(i128, Uuid)>,
}

/// What one record says about some ids.
#[derive(Clone, Copy)]
struct Claim<'a> {
    ids: Span,
    record: &'a Record,
    /// The write went beyond them, and did not reserve them.
    is_passed: bool,
}

/// The fate of each id of `span`, by all `records` that are known. `value` is what the row holds now.
pub(super) fn judge(
    records: &[Record],
    grid: &Grid,
    value: LamportTimestamp,
    span: Span,
) -> Vec<Explained> {
    let evidence = Evidence::collect(records, grid, value);
    let mut claims = claims(records, grid);
    claims.sort_by_key(|claim| claim.ids.from);
    let mut claims = claims.into_iter().peekable();
    let mut here: Vec<Claim<'_>> = Vec::new();
    let mut parts: Vec<(Span, IdStatus)> = Vec::new();
    let mut edges = evidence.edges(records, span).into_iter().peekable();
    while let Some(from) = edges.next() {
        let to = edges.peek().map_or(span.to, |next| next - 1);
        here.extend(std::iter::from_fn(|| claims.next_if(|claim| claim.ids.from <= from)));
        here.retain(|claim| claim.ids.to >= from);
        let fate = evidence.fate(from, &here);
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
        let (from, to) = (grid.number(record.first), grid.number(record.last));
        claims.push(Claim { ids: Span { from, to }, record, is_passed: false });
        let before = grid.number(record.before.value);
        if record.kind.is_write() && before + 1 < from {
            let ids = Span { from: before + 1, to: from - 1 };
            claims.push(Claim { ids, record, is_passed: true });
        }
    }
    claims
}

fn witness(record: &Record) -> RecordAuthor {
    RecordAuthor { client: record.client.clone(), at: record.at }
}

impl<'a> Evidence<'a> {
    fn collect(records: &'a [Record], grid: &'a Grid, value: LamportTimestamp) -> Self {
        let mut given = BTreeMap::<Tag, Vec<_>>::new();
        let mut latest = BTreeMap::<Tag, &Record>::new();
        let (mut landed, mut before) = (HashSet::from([value.node]), Vec::new());
        for record in records {
            let tag = Tag::of(record.attempt);
            // A doubt tells how far the generator would have been.
            if record.kind != RecordKind::Doubt {
                given.entry(tag).or_default().push((grid.number(record.given), record.at));
            }
            let known = latest.entry(tag).or_insert(record);
            if record.at > known.at {
                *known = record;
            }
            if record.kind.is_write() {
                landed.insert(record.before.node);
                before.push((grid.number(record.before.value), record.before.node));
            }
        }
        for given in given.values_mut() {
            given.sort_unstable();
        }
        before.sort_unstable();
        Self { grid, value, given, latest, landed, before }
    }

    /// Where a fate may change.
    fn edges(&self, records: &[Record], span: Span) -> BTreeSet<i128> {
        let ends = records.iter().flat_map(|record| {
            let ends = [record.last, record.before.value, record.given];
            let after = ends.map(|id| self.grid.number(id) + 1);
            after.into_iter().chain([self.grid.number(record.first)])
        });
        let ends = ends.chain([self.grid.number(self.value.value) + 1]);
        let inside = ends.filter(|edge| (span.from + 1..=span.to).contains(edge));
        inside.chain([span.from]).collect()
    }

    /// The fate of the id with this number. `claims` are those on it.
    fn fate(&self, number: i128, claims: &[Claim<'_>]) -> IdStatus {
        let of = |kind| claims.iter().filter(move |c| !c.is_passed && c.record.kind == kind);
        let mut unused = claims.iter().filter(|claim| claim.record.kind.is_unused());
        let is_left = |tag| unused.clone().any(|claim| Tag::of(claim.record.attempt) == tag);
        let owners = of(RecordKind::Reserved).map(|claim| claim.record);
        let owners = owners.filter(|record| !is_left(Tag::of(record.attempt)));
        let mut owners: Vec<_> = owners.collect();
        match owners[..] {
            [] => {}
            [owner] => return self.given(number, owner),
            _ => {
                owners.sort_by_key(|record| record.at);
                return IdStatus::Twice(owners.into_iter().map(witness).collect());
            }
        }
        let among: BTreeSet<_> = of(RecordKind::Among).map(|claim| witness(claim.record)).collect();
        if !among.is_empty() {
            return IdStatus::GivenAmong(among.into_iter().collect());
        }
        if let Some(Claim { record, .. }) = unused.next() {
            return IdStatus::Unused { by: witness(record), why: record.kind };
        }
        // S3: if the write did not land, another client may have them.
        let has_landed = |c: &&Claim<'_>| {
            c.record.kind != RecordKind::Doubt || self.landed.contains(&c.record.attempt)
        };
        if let Some(doubt) = of(RecordKind::Doubt).find(has_landed) {
            return IdStatus::Doubt(witness(doubt.record));
        }
        let is_passed = |c: &&Claim<'_>| c.is_passed || c.record.kind == RecordKind::Advanced;
        if let Some(passed) = claims.iter().filter(has_landed).find(is_passed) {
            return IdStatus::Passed(witness(passed.record));
        }
        if number > self.grid.number(self.value.value) {
            return IdStatus::NotReserved;
        }
        IdStatus::Unrecorded(self.last_writer(number))
    }

    /// The fate of an id that one generator has reserved.
    fn given(&self, number: i128, owner: &Record) -> IdStatus {
        let tag = Tag::of(owner.attempt);
        let given = self.given.get(&tag).map_or(&[][..], Vec::as_slice);
        let index = given.partition_point(|(given, _)| *given < number);
        match given.get(index) {
            Some((_, until)) => {
                IdStatus::Given { by: witness(owner), until: (*until).max(owner.at) }
            }
            None => IdStatus::Silent(witness(self.latest.get(&tag).unwrap_or(&owner))),
        }
    }

    /// Who has written the row that lay beyond this id, if that left no record: the next one names it.
    fn last_writer(&self, number: i128) -> Option<RecordAuthor> {
        let index = self.before.partition_point(|(before, _)| *before < number);
        let node = self.before.get(index).map_or(self.value.node, |(_, node)| *node);
        self.latest.get(&Tag::of(node)).map(|record| witness(record))
    }
}

//! Claims in the watermark store of a store that has declared it (S29).
//!
//! A claim's condition tests one watermark: that of the row's *lineage*, which is its identity in
//! one instance of the store. It cannot exclude a client that uses a recreated sequence or
//! recreated tables, or an operator who is dropping the sequence. So each of them first writes, and
//! then reads what the others write. Of two that overlap, at least one therefore sees the other,
//! and a client that does so burns its range.
//!
//! An *instance* is one set of the store's tables, and a *scope* is the name under which a group of
//! watermarks or journal entries is kept. To *burn* a range is to leave it unused.
//! `evidence/mod.rs` defines the other terms.

use std::time::Duration;

use tokio::time::Instant;

use crate::evidence::journal::{Entry, Kind};
use crate::evidence::location::Location;
use crate::evidence::registration::wrong_store;
use crate::evidence::{
    Decisions, Instances, Locations, WatermarkKind, WatermarkReport, WatermarkState,
};
use crate::runtime::boxed;
use crate::store::watermark::Claim;
use crate::store::{DurableWatermark, Row, StoreError, StoreIdentity, Upkeep};
use crate::values::SequenceName;

/// How long others wait for the claim of a confirmed write. Overtaking it would leave a gap.
pub(crate) const CLAIM_WAIT: Duration = Duration::from_secs(2);

/// Whether a client may issue a range that it has won in the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub(crate) enum Ownership {
    /// No other client can issue these IDs.
    Owned,
    /// That is not certain, so this client never issues them.
    Burned,
}

/// What one of the reads after a claim looks for.
#[derive(Clone, Copy)]
enum Subject {
    /// A journal entry that can stop the sequence.
    Decision(Kind),
    /// The watermarks of the sequence or, for a key, of its parent row.
    Sequence,
    /// The watermarks of the key in another store instance.
    KeyElsewhere,
}

/// The reads that follow the commit of a claim.
#[derive(Default)]
struct Reads<'a> {
    /// The scopes and names, in the form of [`Claim::reads`].
    requests: Vec<(String, &'a SequenceName)>,
    /// The subject of each request.
    subjects: Vec<Subject>,
}

impl<'a> Reads<'a> {
    /// Lists what a client must read after its claim, because the claim's condition cannot test it:
    /// whether the sequence was dropped or stopped, and how far it has got in other *instances* of
    /// the store, such as the tables from before a restore.
    fn plan(
        location: &Location,
        state: &'a WatermarkState,
        identity: &StoreIdentity,
        instances: &Instances,
    ) -> Self {
        let parent = state.parent_name();
        let sequence = parent.unwrap_or(&state.name);
        let stores = || instances.related.iter().map(|instance| identity.with_instance(*instance));
        let mut reads = Self::default();

        for store in stores() {
            // A margin entry stops the sequence until a recovery has moved its row.
            for kind in [Kind::Drop, Kind::Margin] {
                if let Some(scope) = kind.scope(WatermarkKind::Independent, &store) {
                    reads.add(Subject::Decision(kind), scope, sequence);
                }
            }
        }

        // One read returns a sequence's watermarks of all instances. Those of a key are stored
        // separately for each instance, and the claim itself covers the current one.
        reads.add(Subject::Sequence, location.scope(identity, None), sequence);
        if parent.is_some() {
            for other in stores().filter(|store| store != identity) {
                reads.add(Subject::KeyElsewhere, location.scope(&other, parent), &state.name);
            }
        }
        reads
    }

    fn add(&mut self, subject: Subject, scope: String, name: &'a SequenceName) {
        self.requests.push((scope, name));
        self.subjects.push(subject);
    }
}

/// The results of the [`Reads`], by subject.
#[derive(Default)]
struct Findings {
    decisions: Vec<(Kind, Entry)>,
    sequence: Vec<DurableWatermark>,
    key_elsewhere: Vec<DurableWatermark>,
}

impl Findings {
    fn new(subjects: &[Subject], responses: Vec<Vec<DurableWatermark>>) -> Self {
        let mut findings = Self::default();
        for (subject, found) in subjects.iter().zip(responses) {
            match *subject {
                Subject::Decision(kind) => {
                    let entries = found.iter().map(|stored| (kind, Entry::decode(kind, stored)));
                    findings.decisions.extend(entries);
                }
                Subject::Sequence => findings.sequence.extend(found),
                Subject::KeyElsewhere => findings.key_elsewhere.extend(found),
            }
        }
        findings
    }

    /// Returns whether the sequence may have been dropped or stopped since `known` was read.
    fn has_new_decision(&self, known: &Decisions) -> bool {
        self.decisions.iter().any(|(kind, entry)| known.precede(*kind, *entry))
    }

    /// Returns whether the sequence is used in a store instance that the reads have not covered.
    fn has_new_instance(&self, known: &Instances) -> bool {
        self.sequence.iter().any(|watermark| !known.related.contains(&watermark.instance))
    }

    /// Returns whether the watermark is missing by which clients in other instances learn of this
    /// one. They would not find the claim of a key without it.
    fn lacks_own_instance(&self, known: &Instances) -> bool {
        self.sequence.iter().all(|watermark| watermark.instance != known.current)
    }
}

impl Locations {
    /// Claims the IDs after `old` and up to `new`: moves the watermark in the watermark store to
    /// `new`, on condition that it has not passed `old`.
    ///
    /// `decisions` are the journal's entries, such as drops, as they were known before the attempt.
    /// A key also needs its `parent_row`.
    #[boxed]
    pub(crate) async fn claim(
        &self,
        state: &WatermarkState,
        old: &Row,
        new: &Row,
        parent_row: Option<Row>,
        decisions: &Decisions,
        deadline: Instant,
    ) -> Result<Ownership, StoreError> {
        let (identity, instances) = &self.instances_of(state, deadline).await?;
        let location = self.prepare(state, parent_row, deadline).await?;
        let parent = state.parent_name();

        let Reads { requests, subjects } = Reads::plan(location, state, identity, instances);
        let claim = Claim {
            scope: &location.scope(identity, parent),
            name: &state.name,
            from: DurableWatermark::new(*old, identity.instance).position(),
            watermark: DurableWatermark::new(*new, identity.instance),
            reads: requests,
        };
        let found = match location.claim(&claim, deadline).await? {
            Some(responses) if responses.len() == subjects.len() => {
                Findings::new(&subjects, responses)
            }
            // The condition has failed, or the response is incomplete.
            _ => return Ok(Ownership::Burned),
        };

        // The claim is committed, but its condition has tested only one *lineage*: this identity of
        // the sequence in these tables. The reads after the commit show whether a client of a
        // recreated sequence or of other tables may have the same IDs, or whether the sequence was
        // dropped or stopped meanwhile.
        let rivals = if parent.is_some() { &found.key_elsewhere } else { &found.sequence };
        let is_taken_in_other_lineage = rivals
            .iter()
            .any(|rival| rival.lineage() != claim.watermark.lineage() && rival.is_beyond(old));
        if is_taken_in_other_lineage
            || found.has_new_decision(decisions)
            || found.has_new_instance(instances)
            || found.lacks_own_instance(instances)
        {
            return Ok(Ownership::Burned);
        }
        Ok(Ownership::Owned)
    }

    /// Returns whether the client that wrote `row` may be about to claim it.
    pub(crate) fn awaits_claim(&self, report: &WatermarkReport, row: &Row) -> bool {
        if !self.claims() || row.timestamp.node.is_nil() {
            return false;
        }

        // Any watermark shows that the claim is over, except one that is written with the row.
        let is_written_with_row =
            self.own().is_some_and(|own| own.upkeep() == Upkeep::Transactional);
        let is_over = report
            .applicable(Some(row))
            .filter(|found| !is_written_with_row || found.origin.kind != WatermarkKind::Store)
            .any(|found| found.watermark.has_reached(row));
        !is_over
    }

    /// Returns whether the watermark store knows `name` as a sequence, rather than as a key.
    #[boxed]
    pub(crate) async fn has_sequence(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        // A client that lacks the watermark store is refused by the check of its settings.
        let Some(location) = self.independent() else { return Ok(false) };
        let scope = location.scope(&self.identity(deadline).await?, None);
        Ok(location.read(&scope, name, deadline).await?.iter().any(|found| !found.row.is_key()))
    }

    /// Raises only the watermark store to `row`.
    #[boxed]
    pub(crate) async fn raise_independent(
        &self,
        state: &WatermarkState,
        row: &Row,
        parent_row: Option<Row>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let identity = self.identity_of(state, deadline).await?;
        let location = self.prepare(state, parent_row, deadline).await?;
        let scope = location.scope(&identity, state.parent_name());
        location
            .raise(&scope, &state.name, DurableWatermark::new(*row, identity.instance), deadline)
            .await
    }

    /// Returns the watermark store, once it has the watermark through which a key is found.
    pub(crate) async fn prepare(
        &self,
        state: &WatermarkState,
        parent_row: Option<Row>,
        deadline: Instant,
    ) -> Result<&Location, StoreError> {
        if let Some(parent) = &state.parent {
            let identity = self.identity_of(state, deadline).await?;
            self.raise_parent(&identity, parent, parent_row, deadline).await?;
        }
        self.independent().ok_or_else(wrong_store)
    }
}

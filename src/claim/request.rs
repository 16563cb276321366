//! Claims in the watermark store of a store that has declared it (S29).
//!
//! A claim's condition tests one watermark: that of the row's identity in the current store
//! instance. It cannot exclude a client that uses a recreated sequence or recreated tables, or an
//! operator who is dropping the sequence. So each of them first writes, and then reads what the
//! others write. Of two that overlap, at least one therefore sees the other, and a client that does
//! so burns its range.

use std::time::Duration;

use tokio::time::Instant;

use crate::evidence::journal::{Entry, Kind};
use crate::evidence::location::Location;
use crate::evidence::{Decisions, Instances, Locations, WatermarkKind, WatermarkState};
use crate::protocol::protection::Ownership;
use crate::runtime::boxed;
use crate::store::watermark::Claim;
use crate::store::{DurableWatermark, Row, StoreError, StoreIdentity};
use crate::values::SequenceName;

/// How long others wait for the claim of a confirmed write. Overtaking it would leave a gap.
pub(super) const CLAIM_WAIT: Duration = Duration::from_secs(2);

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
    /// whether the sequence was dropped or stopped, and how far it has got in other instances of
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

/// Claims the IDs after `old` and up to `new`: moves the watermark in the watermark store to
/// `new`, on condition that it has not passed `old`.
///
/// `decisions` are the journal's entries, such as drops, as they were known before the attempt.
/// A key also needs its `parent_row`.
#[boxed]
pub(super) async fn claim(
    locations: &Locations,
    state: &WatermarkState,
    old: &Row,
    new: &Row,
    parent_row: Option<Row>,
    decisions: &Decisions,
    deadline: Instant,
) -> Result<Ownership, StoreError> {
    let (identity, instances) = &locations.instances_of(state, deadline).await?;
    let location = locations.prepare(state, parent_row, deadline).await?;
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
        Some(responses) if responses.len() == subjects.len() => Findings::new(&subjects, responses),
        // The condition has failed, or the response is incomplete.
        _ => return Ok(Ownership::Burned),
    };

    // The claim is committed, but its condition has tested only the watermark for this identity of
    // the sequence in these tables. The reads after the commit show whether a client of a recreated
    // sequence or of other tables may have the same IDs, or whether the sequence was dropped or
    // stopped meanwhile.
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

//! Moves a row that has lost writes up to the independent store, so that its clients continue (S30).
//!
//! Claims keep IDs unique whatever the row shows, so any client may do this at any time. Where a
//! repair returns `None`, the caller goes on to the checks that stop the sequence.

use tokio::time::Instant;
use uuid::Uuid;

use crate::error::Error;
use crate::evidence::{Kind, Urgency, Verdict, WatermarkKind, WatermarkReport};
use crate::handle::SequenceState;
use crate::protocol::{Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Change, DurableWatermark, Row};
use crate::values::{Definition, LamportTimestamp};

/// A repair takes up to three writes. A row that ignores many more was written without a condition.
const MAX_WRITES: u32 = 12;

/// The next write of a repair.
enum Step {
    WriteCreation(Uuid),
    Insert(Row),
    Change(Row, Change),
}

impl Protocol {
    /// Returns whether this client repairs rows. An operator's recovery of keys has its own plan.
    pub(in crate::protocol) fn repairs(&self) -> bool {
        self.locations.claims() && self.parent.as_ref().is_none_or(|parent| parent.is_checked)
    }

    /// Repairs the row if a read that was `sent` with a known row has `found` an earlier one.
    pub(in crate::protocol) async fn repair_if_lost(
        &self,
        sent: Option<&Row>,
        found: Option<&Row>,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        if SequenceState::shows_loss(sent, found) { self.repair(deadline).await } else { Ok(None) }
    }

    /// Returns `row`, or its repaired form, if the verdict lets the sequence continue.
    pub(in crate::protocol) async fn repair_or_stop(
        &self,
        evidence: &WatermarkReport,
        row: Row,
        deadline: Instant,
    ) -> Result<Row, Error> {
        if matches!(evidence.verdict(Some(&row)), Verdict::Behind(_))
            && let Some(repaired) = self.repair(deadline).await?
        {
            return Ok(repaired);
        }
        self.check_evidence(evidence, Some(&row)).map(|()| row)
    }

    /// Returns the row once it is behind neither a watermark nor the last known position. Returns
    /// `None` unless ranges are claimed and the sequence is in service.
    #[boxed]
    pub(crate) async fn repair(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let (mut retry, mut writes, mut written) = (Retry::until(deadline), 0, None);
        while self.repairs() && writes < MAX_WRITES {
            let known = self.state.row();
            let (found, evidence) = self.read_position(deadline).await?;
            if !self.is_repairable(found.as_ref(), &evidence, deadline).await? {
                break;
            }
            let mut seen: Vec<_> =
                evidence.applicable(found.as_ref()).map(|it| it.watermark).collect();
            let creation = match self.parent {
                Some(_) => found.and_then(|row| row.created),
                None => self.read_creation(deadline).await?,
            };
            if seen.is_empty() && creation.is_none() {
                break;
            }
            seen.extend(known.map(|row| DurableWatermark::new(row, evidence.instance)));
            let Some(step) = self.next_step(found, creation, &seen)? else {
                // Raising the watermarks to another client's write would burn its claim.
                if let Some(row) = found.filter(|row| Some(row.timestamp) == written) {
                    self.raise_at(Urgency::Immediate, &row, deadline).await?;
                }
                return Ok(self.finish_repair(known, found, writes > 0));
            };
            if let Step::Insert(Row { timestamp: to, .. }) | Step::Change(_, Change::Move { to }) =
                step
            {
                written = Some(to);
            }
            if self.take_step(step, creation, &mut retry).await? {
                writes += 1;
            } else {
                retry.conflicts += 1;
                retry.wait(&self.rng, &self.state).await?;
            }
        }
        Ok(None)
    }

    /// Gives a row that has only a timestamp its identity and definition back. A write that is
    /// committed after a `TRUNCATE` leaves such a row. Returns `false` if it is an adopted row.
    #[boxed]
    pub(in crate::protocol) async fn complete(
        &self,
        row: Row,
        retry: &mut Retry,
    ) -> Result<bool, Error> {
        let whole = match (&self.parent, self.state.row()) {
            _ if row.retired => None,
            (_, Some(known)) => Some(known),
            (Some(parent), None) => {
                let is_key = self.read_creation(retry.deadline).await?.is_none();
                is_key.then(|| Row::absent_key(parent.definition()))
            }
            (None, None) => {
                if self.read_creation(retry.deadline).await?.is_none() {
                    self.check_not_key(retry).await?;
                }
                let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
                let watermarks = evidence.applicable(None).map(|it| it.watermark);
                watermarks.max_by_key(DurableWatermark::position).map(|it| it.row)
            }
        };
        let Some(Row { created: Some(created), definition, .. }) = whole else { return Ok(false) };
        let change = Change::Revive { to: row.timestamp, created };
        self.take_step(Step::Change(Row { definition, ..row }, change), None, retry).await?;
        Ok(true)
    }

    /// Returns whether the sequence is in service, and one of the two databases has everything that
    /// this host knows. If neither has, other hosts may know more, so it stops for an operator.
    async fn is_repairable(
        &self,
        row: Option<&Row>,
        evidence: &WatermarkReport,
        deadline: Instant,
    ) -> Result<bool, Error> {
        let is_in_service = matches!(evidence.verdict(row), Verdict::Continue | Verdict::Behind(_));
        if !is_in_service
            || evidence.decisions.is_in_doubt()
            || row.is_some_and(|row| row.validate().is_err())
        {
            return Ok(false);
        }
        // The store's own table proves nothing: release 0.1.4 publishes burned ranges there (S19).
        let hosts = evidence.applicable(row).filter(|it| it.origin.kind == WatermarkKind::Host);
        let lost =
            hosts.map(|it| it.watermark).filter(|it| row.is_none_or(|row| it.is_beyond(row)));
        let Some(lost) = lost.max_by_key(DurableWatermark::position) else { return Ok(true) };
        // The independent store is raised first, so it must be read last.
        let read = || self.locations.is_recorded(&self.state.watermarks, &lost.row, deadline);
        let is_recorded: bool = self.retry_locations(&mut Retry::until(deadline), read).await?;
        if !is_recorded {
            self.root().decide(Kind::Margin, true, Uuid::nil(), deadline).await?;
        }
        Ok(is_recorded)
    }

    /// Returns the write that brings the row and its creation record closer to what was `seen`.
    fn next_step(
        &self,
        found: Option<Row>,
        creation: Option<Uuid>,
        seen: &[DurableWatermark],
    ) -> Result<Option<Step>, Error> {
        let ahead = seen.iter().filter(|it| it.contradicts(found.as_ref()));
        let ahead = ahead.max_by_key(|it| it.position()).map(|it| it.row);
        let Some(row) = found.or(ahead) else { return Ok(None) };
        let created = match found.and_then(|row| row.created).or(creation).or(row.created) {
            Some(created) => created,
            None => self.rng.creation()?,
        };
        if creation != Some(created) {
            return Ok(Some(Step::WriteCreation(created)));
        }
        // Only the same sequence can prove a widening. Adjacent IDs may belong to another one.
        let own = seen
            .iter()
            .filter(|it| it.row.created == row.created)
            .filter_map(|it| it.row.definition);
        let definition =
            own.fold(row.definition(), |old, new| if old.widens_to(&new) { new } else { old });
        let to = ahead.map(|ahead| self.timestamp_after(&ahead, definition)).transpose()?;
        Ok(match (found.filter(|row| !row.is_absent_key()), to) {
            (None, Some(timestamp)) => Some(Step::Insert(Row {
                timestamp,
                created: Some(created),
                definition: Some(definition),
                ..row
            })),
            (Some(row), _) if definition != row.definition() && !row.is_key() => {
                Some(Step::Change(row, Change::Widen { definition }))
            }
            (Some(row), Some(to)) if to.value != row.timestamp.value => {
                Some(Step::Change(row, Change::Move { to }))
            }
            _ => None,
        })
    }

    /// Returns the first timestamp that `lost` does not contradict. Only keys are compared by value
    /// alone (S17), so other sequences skip one ID.
    fn timestamp_after(
        &self,
        lost: &Row,
        definition: Definition,
    ) -> Result<LamportTimestamp, Error> {
        let LamportTimestamp { value, node } = lost.timestamp;
        Ok(match definition.ids_after(value, 1) {
            _ if lost.is_key() => LamportTimestamp::new(value, self.rng.attempt()?),
            Some(next) if !node.is_nil() => {
                LamportTimestamp::new(next.first(), self.rng.attempt()?)
            }
            _ => lost.timestamp,
        })
    }

    /// Returns whether the write was applied.
    async fn take_step(
        &self,
        step: Step,
        creation: Option<Uuid>,
        retry: &mut Retry,
    ) -> Result<bool, Error> {
        self.write(retry, |p, until| match &step {
            Step::WriteCreation(created) => {
                p.store.write_birth(p.name(), *created, creation, until)
            }
            Step::Insert(row) => p.store.insert(p.name(), row, until),
            Step::Change(row, change) => p.store.swap(p.name(), row, *change, until),
        })
        .await
    }

    fn finish_repair(
        &self,
        known: Option<Row>,
        found: Option<Row>,
        has_written: bool,
    ) -> Option<Row> {
        // S10: a generator cannot continue under another definition.
        let is_same_kind = |row: &Row| {
            known.is_none_or(|known| {
                let old = known.definition();
                known.is_per_key() == row.is_per_key()
                    && row.definition().widens_to(&old.widest(&row.definition()))
            })
        };
        let row = found.filter(is_same_kind)?;
        self.state.continue_from(row);
        if has_written {
            self.handle.recoveries().add_recovered(self.root().name(), 0);
            tracing::warn!(sequence = %self.name(), "the store had lost writes, and was repaired from the independent store");
        }
        Some(row)
    }
}

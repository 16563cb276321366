//! One operator's call about one sequence, over the protocol.

use tokio::time::Instant;
use uuid::Uuid;

use super::info::{Advance, Advanced, SequenceInfo};
use crate::error::{Error, StopCause, invalid};
use crate::protocol::{Plan, Protocol, Retry, soon};
use crate::recording::MaybeRecorder;
use crate::store::{Change, RecordFields, RecordKind, Row};
use crate::values::{Definition, LamportTimestamp};

/// One call about one sequence.
pub(super) struct Call {
    pub(super) protocol: Protocol,
    pub(super) deadline: Instant,
    pub(super) recorder: MaybeRecorder,
}

impl Call {
    /// Records what this call does to the sequence, as an incarnation that gives no ids.
    pub(super) fn record(&mut self, found: &Row) {
        self.protocol.record(&self.recorder, found, self.recorder.now());
    }

    pub(super) fn exists(&self) -> Error {
        let watermark = &self.protocol.watermark;
        let (sequence, location) = (watermark.sequence.clone(), watermark.location.clone());
        Error::AlreadyExists { sequence, location }
    }

    /// The sequence's row, and whether this call has made it.
    pub(super) async fn create(&self, definition: Definition) -> Result<(Row, bool), Error> {
        // S6: one that is there is found by a majority. That there is none, every replica has to say.
        if self.protocol.read_creation(self.deadline).await?.is_none()
            && let Some(row) = self.protocol.create(definition, self.deadline).await?
        {
            return Ok((row, true));
        }
        Ok((self.existing().await?, false))
    }

    pub(super) async fn existing(&self) -> Result<Row, Error> {
        self.protocol.find(self.deadline).await?.ok_or_else(|| self.protocol.not_found())
    }

    /// Row and creation record as they are, without judgement: what an operator needs to see of a sequence that has
    /// stopped.
    async fn raw(&self) -> Result<(Option<Row>, Option<Uuid>), Error> {
        let mut retry = Retry::until(self.deadline);
        let row = self.protocol.ask(&mut retry, |p, until| p.store.read(p.name(), until)).await?;
        Ok((row, self.protocol.read_creation(self.deadline).await?))
    }

    pub(super) async fn info(&self) -> Result<SequenceInfo, Error> {
        match self.raw().await? {
            (Some(row), Some(_)) => match row.checked() {
                Ok(row) => Ok(SequenceInfo::new(self.protocol.name().clone(), &row)),
                Err(problem) => Err(self.stopped(StopCause::Corrupt(problem))),
            },
            (Some(_), None) => Err(self.protocol.not_adopted()),
            (None, Some(_)) => Err(self.stopped(StopCause::Missing)),
            (None, None) => Err(self.protocol.not_found()),
        }
    }

    fn stopped(&self, cause: StopCause) -> Error {
        self.protocol.watermark.describe(cause).into()
    }

    pub(super) async fn advance(&self, advance: Advance) -> Result<Advanced, Error> {
        let plan = |row: &Row| {
            let (definition, before) = (row.definition(), row.timestamp.value);
            let after = self.target(&definition, before, advance)?;
            let gives = (Advanced::new(Some(before), after, &definition), *row);
            // S4: an advance that would change nothing writes nothing.
            if advance.dry_run || after == before {
                return Ok(Plan::Keep(gives));
            }
            // `after` lies beyond `before`, so there is an id between them.
            let first = definition.ids_after(before, 1).map_or(after, |ids| ids.first());
            let note = RecordFields { kind: RecordKind::Advanced, first, given: before };
            Ok(Plan::Move { value: after, gives, note })
        };
        let ((advanced, row), _) = self.protocol.propose(plan, self.deadline).await?;
        if !advance.dry_run {
            // S14: generators on this handle give nothing lower any more, buffered or not.
            self.protocol.watermark.raise_floor(advance.above, &row);
            self.protocol.recording.advanced(advance.above);
        }
        Ok(advanced)
    }

    /// The value to move to, never behind `before` (S4), with consent if it is far (S12).
    fn target(&self, definition: &Definition, before: i64, advance: Advance) -> Result<i64, Error> {
        let (above, end) = (advance.above, definition.end());
        if definition.is_beyond(above, end) {
            let message = format!("cannot advance beyond {above}: the sequence ends at {end}");
            return Err(invalid(message));
        }
        let after = definition.align(definition.furthest(before, above)).unwrap_or(before);
        let after = definition.furthest(before, after);
        let ids = definition.remaining(before).saturating_sub(definition.remaining(after));
        self.protocol.watermark.check_jump(definition, before, ids, advance.max_jump)?;
        Ok(after)
    }

    /// Brings back what was dropped, lost its row (S6) or is not known at all; `None` if there is nothing to bring back.
    pub(super) async fn recreate(
        &self,
        advance: Advance,
        lost: Definition,
    ) -> Result<Option<Advanced>, Error> {
        let mut retry = Retry::until(self.deadline);
        let patience = soon(self.deadline);
        loop {
            let (row, record) = self.raw().await?;
            let Some(record) = record else {
                if row.is_some() {
                    return Ok(None);
                }
                if let Some(advanced) = self.create_beyond(advance, lost).await? {
                    return Ok(Some(advanced));
                }
                self.lost(&mut retry).await?;
                continue;
            };
            let alive = row.filter(|row| !row.retired);
            if alive.is_some_and(|row| row.created.is_none_or(|own| own == record)) {
                return Ok(None);
            }
            // Another operator who brings it back right now makes the two agree.
            if (alive.is_none() || Instant::now() >= patience)
                && let Some(advanced) = self.try_recreate(advance, lost, row, record).await?
            {
                return Ok(Some(advanced));
            }
            self.lost(&mut retry).await?;
        }
    }

    /// Creates a sequence with the ids that `advance` leaves it; `None` if another client was first.
    async fn create_beyond(
        &self,
        advance: Advance,
        definition: Definition,
    ) -> Result<Option<Advanced>, Error> {
        let after = self.target(&definition, definition.initial_value(), advance)?;
        let advanced = Advanced { recreated: true, ..Advanced::new(None, after, &definition) };
        if advance.dry_run {
            return Ok(Some(advanced));
        }
        let to = LamportTimestamp::new(after, self.protocol.rng.attempt()?);
        let created = self.protocol.create_at(to, definition, self.deadline).await?;
        Ok(created.map(|_| advanced))
    }

    /// Brings back exactly this row and this creation record; `None` if another operator was first.
    async fn try_recreate(
        &self,
        advance: Advance,
        lost: Definition,
        row: Option<Row>,
        record: Uuid,
    ) -> Result<Option<Advanced>, Error> {
        let definition = row.map_or(lost, |row| row.definition());
        let before = row.map(|row| row.timestamp.value);
        let from = before.unwrap_or_else(|| definition.initial_value());
        let after = self.target(&definition, from, advance)?;
        let advanced = Advanced { recreated: true, ..Advanced::new(before, after, &definition) };
        if advance.dry_run {
            return Ok(Some(advanced));
        }
        let created = self.protocol.rng.creation()?;
        let to = LamportTimestamp::new(after, self.protocol.rng.attempt()?);
        // S6: the creation record first, so that no client takes the new row for the old sequence's.
        let recorded = self.protocol.record_creation(created, Some(record), self.deadline).await?;
        let won = recorded
            && match row {
                Some(row) => self.try_change(&row, Change::Revive { to, created }).await?,
                None => {
                    let row = Row { timestamp: to, ..Row::unused(definition, created) };
                    match self.protocol.insert(&row, self.deadline).await {
                        Ok(()) => true,
                        // Another operator was first.
                        Err(Error::Stopped(_)) => false,
                        Err(error) => return Err(error),
                    }
                }
            };
        self.settle().await?;
        Ok(won.then_some(advanced))
    }

    /// Makes the creation record agree with the row. If several operators bring a sequence back at once, each may have
    /// written a record, and one of them the row.
    async fn settle(&self) -> Result<(), Error> {
        let mut retry = Retry::until(self.deadline);
        loop {
            let (row, record) = self.raw().await?;
            let created = row.filter(|row| !row.retired).and_then(|row| row.created);
            match (created, record) {
                (Some(created), Some(record)) if created != record => {
                    self.protocol.record_creation(created, Some(record), self.deadline).await?;
                }
                _ => return Ok(()),
            }
            self.lost(&mut retry).await?;
        }
    }

    pub(super) async fn alter(
        &self,
        min: Option<i64>,
        max: Option<i64>,
    ) -> Result<Definition, Error> {
        let mut retry = Retry::until(self.deadline);
        loop {
            let row = self.existing().await?;
            let found = row.definition();
            let bounds = (min.unwrap_or(found.min_value()), max.unwrap_or(found.max_value()));
            let wanted = found.with_bounds(bounds.0, bounds.1)?;
            if !found.widens_to(&wanted) {
                return Err(Error::NotWider { sequence: self.protocol.name().clone(), found });
            }
            if wanted == found {
                return Ok(found);
            }
            self.recorder.alter(self.protocol.name(), &wanted);
            if self.try_change(&row, Change::Widen { definition: wanted }).await? {
                return Ok(wanted);
            }
            self.lost(&mut retry).await?;
        }
    }

    pub(super) async fn retire(&self) -> Result<SequenceInfo, Error> {
        let mut retry = Retry::until(self.deadline);
        loop {
            let row = self.existing().await?;
            if self.try_change(&row, Change::Retire).await? {
                let retired = row.changed(Change::Retire);
                return Ok(SequenceInfo::new(self.protocol.name().clone(), &retired));
            }
            self.lost(&mut retry).await?;
        }
    }

    /// Another client was first: waits before the next try (S13).
    async fn lost(&self, retry: &mut Retry) -> Result<(), Error> {
        retry.conflicts = retry.conflicts.saturating_add(1);
        retry.wait(&self.protocol.rng, &self.protocol.watermark).await
    }

    /// Applies `change` to exactly this row. `false`: another client has changed it. These changes say the same
    /// however often they are made, so the row itself tells what became of one in doubt.
    async fn try_change(&self, row: &Row, change: Change) -> Result<bool, Error> {
        let (protocol, mut retry) = (&self.protocol, Retry::until(self.deadline));
        let write =
            protocol.write(&mut retry, |p, until| p.store.swap(p.name(), row, change, until));
        let is_applied = write.await?;
        if is_applied || retry.doubt.is_none() {
            return Ok(is_applied);
        }
        // S3: an earlier try may have been applied.
        let (found, _) = self.raw().await?;
        Ok(found.is_some_and(|found| shows(&found, row, change)))
    }
}

/// Whether `found` shows that `change` was applied to `row`.
fn shows(found: &Row, row: &Row, change: Change) -> bool {
    match change {
        Change::Revive { created, .. } => found.created == Some(created),
        Change::Retire => found.retired,
        Change::Widen { definition } => found.definition == Some(definition),
        Change::Move { to } => found.timestamp == to && found.created == row.created,
    }
}

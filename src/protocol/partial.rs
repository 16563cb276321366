//! Tells an adopted row from a partial one (S10).
//!
//! Both have a timestamp, but no identity or definition. An adopted row increments by one. A
//! partial row has lost its other columns: Paxos gives a new replica only those of the last commit,
//! and so does a commit that follows a `TRUNCATE`. Taken for an adopted row, it would make a
//! descending sequence run back through its IDs.

use super::{Answer, IfDown, Protocol, Retry};
use crate::error::{Error, StopCause, Suggestion};
use crate::evidence::{RepairWrite, Urgency};
use crate::runtime::boxed;
use crate::store::{Change, DurableWatermark, Row};

/// What the evidence says about a row without an identity.
enum Origin {
    /// The row never had one.
    Adopted,
    /// The row had the identity and the definition of this earlier state.
    Partial(Row),
    Unknown,
}

/// Which replicas are known to lack a row's identity.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Quorum,
    All,
}

/// The outcome of [`Protocol::complete`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Completion {
    /// The row has all the columns that it ever had.
    NotNeeded,
    /// The row may have changed, and must be read again.
    ReadAgain(Reach),
}

impl Protocol {
    /// Takes the next step toward giving a `row` without an identity its other columns back, from
    /// the other replicas or else from the evidence.
    #[boxed]
    pub(super) async fn complete(
        &self,
        row: Row,
        reach: Reach,
        retry: &mut Retry,
    ) -> Result<Completion, Error> {
        let origin = self.origin_of(&row, retry).await?;
        let needs_replicas = match origin {
            Origin::Adopted => false,
            Origin::Partial(_) => self.asks_all_replicas(),
            Origin::Unknown => self.store.replicas().is_some(),
        };
        if needs_replicas && reach == Reach::Quorum {
            let reach = match self.ask_all_replicas(IfDown::Wait, retry).await? {
                Answer::Found(Row { created: Some(_), .. }) => Reach::Quorum,
                _ => Reach::All,
            };
            return Ok(Completion::ReadAgain(reach));
        }

        // If no replica and no watermark has a definition, the row was adopted before it had
        // watermarks. It is used only if it also has a creation record (S6).
        let Origin::Partial(Row { created: Some(created), definition, .. }) = origin else {
            return Ok(Completion::NotNeeded);
        };
        if row.retired {
            // The write below would undo the drop.
            let problem = "it is dropped, and has lost its definition".to_owned();
            return Err(self.state.stop(StopCause::Corrupt(problem)).into());
        }

        let change = Change::Revive { to: row.timestamp, created };
        self.send_repair(RepairWrite::Change(Row { definition, ..row }, change), retry).await?;

        // A widening does not move the row, so no watermark has it until the next reservation.
        if let Some(definition) = definition.filter(|_| self.parent.is_none()) {
            let name = self.name().as_str();
            let widen = Suggestion::Widen { name, is_ascending: definition.increment_by() > 0 };
            tracing::warn!(
                target: "lamport_seq::watermarks", sequence = name, %definition,
                hint = format!("if you had widened its bounds further, repeat that with {widen}"),
                "the row had lost its definition, and now has the last one that was recorded"
            );
        }
        Ok(Completion::ReadAgain(reach))
    }

    /// Returns a row from a listing with the columns that it has lost, if the replicas that respond
    /// or the evidence have them. Unlike [`complete`](Self::complete), this sends no write.
    #[boxed]
    pub(crate) async fn complete_listed(
        &self,
        mut listed: Result<Row, String>,
        retry: &mut Retry,
    ) -> Result<Result<Row, String>, Error> {
        if listed.as_ref().map_or(true, Row::may_be_partial)
            && let Answer::Found(row) = self.ask_all_replicas(IfDown::Continue, retry).await?
        {
            listed = Ok(row);
        }

        let Some(row) = listed.clone().ok().filter(Row::may_be_partial) else { return Ok(listed) };
        match self.origin_of(&row, retry).await {
            Ok(Origin::Partial(Row { created, definition, .. })) => {
                Ok(Ok(Row { created, definition, ..row }))
            }
            Ok(_) | Err(Error::IsKey { .. } | Error::Stopped(_)) => Ok(listed),
            Err(error) => Err(error),
        }
    }

    async fn origin_of(&self, row: &Row, retry: &mut Retry) -> Result<Origin, Error> {
        Ok(match self.earlier_row(row, retry).await? {
            Some(earlier) if earlier.created.is_some() => Origin::Partial(earlier),
            None if row.may_be_partial() => Origin::Unknown,
            // Either the row had no identity before, or another program has written it last.
            _ => Origin::Adopted,
        })
    }

    /// Returns an earlier state of `row`, from memory, a key's parent or the watermarks.
    async fn earlier_row(&self, row: &Row, retry: &mut Retry) -> Result<Option<Row>, Error> {
        if let Some(known) = self.state.row().filter(|known| !known.is_absent_key()) {
            return Ok(Some(known));
        }

        // Keys have no creation records (S21).
        let creation = self.read_creation(retry.deadline).await?;
        let may_be_key = creation.is_none() && row.may_be_partial();
        if let Some(parent) = &self.parent {
            return Ok(may_be_key.then(|| Row::absent_key(parent.definition())));
        }
        if may_be_key {
            self.check_not_key(retry).await?;
        }

        // A watermark with the recorded identity outweighs one without, which an older client may
        // have written after it had mistaken this very row for an adopted one.
        let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
        let is_recorded =
            |seen: &DurableWatermark| creation.is_some() && seen.row.created == creation;
        let watermarks = evidence.applicable(Some(&Row { created: creation, ..*row }));
        let best = watermarks
            .map(|found| found.watermark)
            .max_by_key(|seen| (is_recorded(seen), seen.position()));
        Ok(best.map(|watermark| watermark.row))
    }
}

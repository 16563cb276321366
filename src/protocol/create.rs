//! Sequence creation and lookup (S6).
//!
//! A creation takes two writes: first the creation record, so that a lost row is not mistaken for a
//! new sequence, and then the row. Both hold the sequence's identity.

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::checks::Opened;
use super::handle::StoreHandleExt as _;
use super::replicas::soon;
use super::retry::Retry;
use super::{Answer, IfDown, Protocol, headroom};
use crate::error::{Error, StopCause, Suggestion};
use crate::evidence::{Declaration, Subject, Urgency, Verdict, refused};
use crate::runtime::{Backoff, boxed, halfway_to};
use crate::store::{Hearing, Partition, Reply, Row, Signs, StoreError, Swapped};
use crate::values::{Definition, Headroom};

/// The longest wait for another client's second creation write. A long timeout must not delay the
/// report of a lost row.
const MAX_CREATION_TIME: Duration = Duration::from_secs(5);

/// Who has won the race to write a creation record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Creator {
    ThisCall,
    Other,
}

impl Protocol {
    /// Returns the sequence's row, or `None` if it was never created.
    ///
    /// S6: a creation record without a row means the row was lost, and mismatched identities mean
    /// the sequence was recreated. Both are first retried, in case another client is between its
    /// two creation writes.
    #[boxed]
    pub(crate) async fn find(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let mut backoff = Backoff::default();
        let missing_row_deadline = halfway_to(deadline).min(Instant::now() + MAX_CREATION_TIME);
        let creation_grace = creation_grace(deadline);
        let mut may_lag = self.asks_all_replicas();

        loop {
            let row = self.read_optional(deadline).await?;
            let creation = self.read_creation(deadline).await?;

            let is_whole = row.is_some_and(|row| row.matches_creation(creation));
            if !is_whole && std::mem::take(&mut may_lag) {
                // Other replicas may have what is missing (S37). But a name without any trace is
                // normally just unknown, and looking it up must work while a replica is down.
                let has_trace = row.is_some() || creation.is_some();
                let if_down = if has_trace { IfDown::Wait } else { IfDown::Continue };
                let answer = self.ask_all_replicas(if_down, &mut Retry::until(deadline)).await?;
                if !has_trace && !matches!(answer, Answer::Found(_)) {
                    return Ok(None);
                }
                continue;
            }

            match (row, creation) {
                (None, None) => return Ok(None),
                (Some(row), Some(created)) => {
                    // A row that was created manually and then adopted may have no identity.
                    let identities_match = row.created.is_none_or(|own| own == created);
                    if identities_match || !backoff.wait(&self.rng, creation_grace).await {
                        return self.check_identity(row, created).map(Some);
                    }
                }
                // Either the row was lost, or its creator has yet to insert it.
                (None, Some(_)) => {
                    if !backoff.wait(&self.rng, missing_row_deadline).await {
                        return Err(self.state.describe(StopCause::Missing).into());
                    }
                }
                // The row was created manually, unless this client has read only from new replicas.
                // A retry may reach other ones.
                (Some(_), None) => {
                    if !backoff.wait(&self.rng, creation_grace).await {
                        return Err(self.not_adopted());
                    }
                }
            }
        }
    }

    /// Returns `row` if its identity matches the creation record, and stops the sequence otherwise.
    fn check_identity(&self, row: Row, creation: Uuid) -> Result<Row, Error> {
        // S6: an adopted row has no identity of its own. Its creation record is enough.
        match row.created {
            Some(created) if created != creation => {
                let cause = StopCause::Recreated { seen: Some(creation), found: row.created };
                Err(self.state.stop(cause).into())
            }
            _ => Ok(row),
        }
    }

    /// Returns the row of a new ordinary sequence, with a new identity.
    pub(crate) fn new_row(&self, definition: Definition) -> Result<Row, Error> {
        Ok(Row::unused(definition, self.rng.creation()?))
    }

    /// Creates a sequence that had no creation record when last read. Returns its row, or `None` if
    /// it now exists.
    pub(crate) async fn create(&self, row: Row, deadline: Instant) -> Result<Option<Row>, Error> {
        self.check_store_not_moved(deadline).await?;

        // S32: the sequence may be missing because the store has just been truncated.
        let journal = self.locations.journal(deadline);
        let retry = &mut Retry::until(deadline);
        self.retry_locations(retry, || Box::pin(journal.check_declared_now())).await?;

        // S17: a watermark means that the sequence was either lost or created concurrently.
        let evidence = self.read_evidence(Urgency::Immediate, &mut Retry::until(deadline)).await?;
        let mut evidence = self.attribute(evidence, Some(&row), Opened::NotYet, deadline).await?;
        evidence.decisions = self.read_decisions(deadline).await?;
        if evidence.verdict(None) != Verdict::Continue
            && self.find_checked(deadline).await?.is_some()
        {
            return Ok(None);
        }

        self.check_not_former(&row, deadline).await?;
        self.check_not_restored(&row, deadline).await?;
        self.create_unchecked(row, deadline).await
    }

    /// Fails if `row` would repeat IDs that this host has issued from dropped tables on the same
    /// nodes, unless the user has chosen its start. A store without a protection is a throwaway
    /// one.
    #[boxed]
    async fn check_not_former(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        let definition = row.definition();
        if definition.has_explicit_start() || self.handle.declaration() == Declaration::Off {
            return Ok(());
        }

        let read = || Box::pin(self.locations.former_rows(self.name(), deadline)) as _;
        let former: Vec<Row> = self.retry_locations(&mut Retry::until(deadline), read).await?;
        // The row of a per-key sequence does not show whether its keys were used.
        let was_used =
            |old: &Row| old.is_per_key() || old.timestamp.value != old.definition().initial_value();
        if !former.iter().any(was_used) {
            return Ok(());
        }

        let message = format!(
            "this host has used `{}` in tables that were dropped, so it was not created again",
            self.name()
        );
        let hint = "if its IDs are still in use, the store was lost, so follow \
                    docs/guides/recovery.md. Otherwise choose its first ID, and pass that to \
                    `lseq create` with --start, or to `start_value` in Rust";
        Err(self.state.refusal(refused(message, hint)))
    }

    /// Fails if the store was restored from a backup, which may lack this sequence, unless the user
    /// has chosen its start (S43).
    #[boxed]
    async fn check_not_restored(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        if row.definition().has_explicit_start() {
            return Ok(());
        }
        let journal = self.locations.journal(deadline);
        let read = || Box::pin(journal.signs_of_restored_store()) as _;
        let signs: Option<Signs> = self.retry_locations(&mut Retry::until(deadline), read).await?;
        if signs.is_none() {
            return Ok(());
        }

        let message = format!(
            "the store's tables were truncated or created again, as in a restore, and may have \
             lost `{}`, so it was not created",
            self.name()
        );
        let hint = format!(
            "run {} and follow docs/guides/recovery.md. If the sequence is new, you can instead \
             pass its first ID to `lseq create` with --start, or to `start_value` in Rust",
            Suggestion::Recover
        );
        Err(self.state.refusal(refused(message, hint)))
    }

    /// Like [`create`](Self::create), but durable watermarks are not checked, so that an operator
    /// can restore a lost sequence.
    #[boxed]
    pub(crate) async fn create_unchecked(
        &self,
        row: Row,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        self.name().check_new()?;
        self.check_not_key(&mut Retry::until(deadline)).await?;

        if !self.is_absent_everywhere(deadline).await? {
            // The data may belong to a concurrent creation.
            return match self.find(deadline).await? {
                Some(_) => Ok(None),
                None => Err(self.state.describe(StopCause::Missing).into()),
            };
        }

        // The first ceiling must obey the choice, and any client may raise it once the row exists.
        if let headroom @ Headroom::Ids(_) = row.definition().initial_headroom() {
            self.write_headroom(&row, headroom, deadline).await?;
        }
        self.record_signs(deadline).await?;
        if self.write_new(&row, deadline).await? == Creator::Other {
            return Ok(None);
        }
        self.raise_watermarks(&row, deadline).await?;
        Ok(Some(row))
    }

    /// Records the cluster's signs with a sequence that is about to be created (S43).
    #[boxed]
    async fn record_signs(&self, deadline: Instant) -> Result<(), Error> {
        let journal = self.locations.journal(deadline);
        let record = || async move {
            let Some(signs) = journal.watched_signs().await? else { return Ok(()) };
            journal.record_signs(Subject::Sequence(self.name()), &signs).await
        };
        self.retry_locations(&mut Retry::until(deadline), || Box::pin(record())).await
    }

    /// Records the user's choice of a headroom for `row`, unless it does not suit that sequence.
    pub(crate) async fn write_headroom(
        &self,
        row: &Row,
        headroom: Headroom,
        deadline: Instant,
    ) -> Result<(), Error> {
        headroom::check_choice(self.name(), row, headroom)?;
        let journal = self.locations.journal(deadline);
        let write = || Box::pin(journal.write_headroom(self.name(), headroom)) as _;
        self.retry_locations(&mut Retry::until(deadline), write).await
    }

    /// Returns whether no replica has the sequence. Serial reads reach only a majority, and a
    /// sequence that any replica knows must not start again (S6).
    async fn is_absent_everywhere(&self, deadline: Instant) -> Result<bool, Error> {
        // Claims keep its IDs unique even then, so they can do without a replica that is down.
        if self.protection().has_complete_evidence() {
            match self.store.confirm_absent(self.name(), creation_grace(deadline)).await {
                Ok(is_absent) => return Ok(is_absent),
                Err(error) if error.is_transient() => {
                    return Ok(self.find(deadline).await?.is_none());
                }
                // The read below reports a permanent failure.
                Err(_) => {}
            }
        }

        let mut retry = Retry::until(deadline);
        self.retry_read(&mut retry, |p, until| Box::pin(p.confirm_absent(until))).await
    }

    /// Asks every replica for the sequence, or all others if exactly one is down (S42).
    async fn confirm_absent(&self, deadline: Instant) -> Result<bool, StoreError> {
        let name = self.name();
        // A replica that has just died lets this read time out.
        let error = match self.store.confirm_absent(name, halfway_to(deadline)).await {
            Err(error) if error.is_transient() => error,
            answer => return answer,
        };

        let Some(replicas) = self.store.replicas() else { return Err(error) };
        let Ok(nodes) = self.handle.poll_nodes(soon(deadline)).await else { return Err(error) };
        let holders = nodes.replicas_of(Partition::Row, name);
        let silent = &holders & &nodes.silent_ids();
        if silent.len() != 1 {
            return Err(error);
        }

        // One quorum is enough only if it needs all of the other replicas.
        let is_quorum_enough = holders.len() - 1 == holders.len() / 2 + 1;
        for partition in [Partition::Creation, Partition::Row] {
            let mut hearing = Hearing::new(partition, &holders, &silent);
            if is_quorum_enough {
                hearing = hearing.or_quorum_without(&silent);
            }
            let replies = hearing.send(replicas, name, deadline).await?;
            if replies.iter().any(|reply| *reply != Reply::Absent) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Writes the creation record and row, atomically if the store supports that.
    async fn write_new(&self, row: &Row, deadline: Instant) -> Result<Creator, Error> {
        let mut retry = Retry::until(deadline);
        while let Some(creating) = self.store.create_at_once(self.name(), row, deadline) {
            match creating.await {
                Ok(swapped) => return self.creator(swapped, row.created, deadline).await,
                Err(error) => retry.write_failed(error, &self.state)?,
            }
            retry.wait(&self.rng, &self.state).await?;
        }

        let creator = self.write_creation(row.created.unwrap_or_default(), None, deadline).await?;
        if creator == Creator::ThisCall {
            self.insert(row, deadline).await?;
        }
        Ok(creator)
    }

    /// Writes the creation record, unless a conflicting one exists.
    pub(crate) async fn write_creation(
        &self,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> Result<Creator, Error> {
        let mut retry = Retry::until(deadline);
        let swapped = self
            .write(&mut retry, |p, until| p.store.write_birth(p.name(), created, replaces, until))
            .await?;
        self.creator(swapped, Some(created), deadline).await
    }

    /// Interprets the outcome of the last attempt to write a creation record with `identity`.
    async fn creator(
        &self,
        swapped: Swapped,
        identity: Option<Uuid>,
        deadline: Instant,
    ) -> Result<Creator, Error> {
        // The conflicting record may be that of an earlier attempt whose response was lost (S3).
        if swapped == Swapped::Applied || self.read_creation(deadline).await? == identity {
            Ok(Creator::ThisCall)
        } else {
            Ok(Creator::Other)
        }
    }

    /// Inserts the row for a creation record that this client wrote.
    ///
    /// Retries until the deadline. The row's identity makes the insert idempotent.
    pub(crate) async fn insert(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        let mut retry = Retry::until(deadline);
        let insert = self.write(&mut retry, |p, until| p.store.insert(p.name(), row, until));
        if insert.await? == Swapped::Applied {
            return Ok(());
        }

        // The existing row may be that of an earlier attempt whose response was lost.
        let found = self.read_optional(deadline).await?.and_then(|found| found.created);
        if found == row.created {
            return Ok(());
        }
        Err(self.state.describe(StopCause::Recreated { seen: row.created, found }).into())
    }

    /// Reads the identity in the creation record.
    #[boxed]
    pub(crate) async fn read_creation(&self, deadline: Instant) -> Result<Option<Uuid>, Error> {
        let mut retry = Retry::until(deadline);
        let read = self.retry_read(&mut retry, |p, until| p.store.read_birth(p.name(), until));
        Ok(read.await?.inspect(|id| self.state.set_per_key(Row::is_per_key_identity(*id))))
    }

    pub(crate) fn not_found(&self) -> Error {
        Error::NotFound { sequence: self.name().clone(), location: self.state.location.clone() }
    }

    pub(crate) fn not_adopted(&self) -> Error {
        Error::NotAdopted { sequence: self.name().clone(), location: self.state.location.clone() }
    }
}

/// Returns the deadline for a concurrent creator to finish its second write. A long timeout
/// suggests a slow store, so it extends this wait too.
pub(crate) fn creation_grace(deadline: Instant) -> Instant {
    let left = deadline.saturating_duration_since(Instant::now());
    Instant::now() + Duration::from_millis(500).max(left / 20).min(left / 2).min(MAX_CREATION_TIME)
}

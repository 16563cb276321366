//! Makes every client of a store that declares skipping take part in it (S25, S32).

use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::{Instant, timeout};

use super::{CONCURRENT_READS, Catalog};
use crate::error::Error;
use crate::evidence::Ticket;
use crate::runtime;
use crate::store::{Row, StoreError, StoreErrorKind};
use crate::values::SequenceName;

impl Catalog {
    /// Waits until no skip is due, if the store declares skipping. Returns how long a skip has
    /// delayed the call, which does not count toward the timeout.
    #[doc(hidden)]
    pub async fn await_skip(&self) -> Result<Duration, Error> {
        Ok(self.enter().await?.map_or(Duration::ZERO, |(_, delay)| delay))
    }

    /// Waits for the skip of one sequence, and briefly for the others. A command that exits before
    /// they have skipped leaves them to the next client.
    #[doc(hidden)]
    pub async fn await_skip_of(&self, name: &SequenceName) -> Result<(), Error> {
        if let Some((_, delay)) = self.enter_for(Some(name)).await? {
            let all = async {
                while self.store.guard().may_skip_soon() {
                    self.store.guard().changed().await;
                }
            };
            drop(timeout(delay / 4, all).await);
        }
        Ok(())
    }

    /// Like [`await_skip`](Self::await_skip), but also returns a ticket if the store skips.
    pub(crate) async fn enter(&self) -> Result<Option<(Ticket, Duration)>, Error> {
        self.enter_for(None).await
    }

    /// Like [`enter`](Self::enter), but with a `name`, waits only for the skip of that sequence.
    pub(crate) async fn enter_for(
        &self,
        name: Option<&SequenceName>,
    ) -> Result<Option<(Ticket, Duration)>, Error> {
        let (store, guard, began) = (&self.store, self.store.guard(), Instant::now());
        if guard.has_nodes() {
            self.retry(|until| Box::pin(store.check_independent_store(until))).await?;
        }
        let mut skip_began = None::<Instant>;
        while guard.is_declared() {
            let error = match store.active_guard(&self.entropy).admit(name) {
                Ok(ticket) => {
                    return Ok(
                        ticket.zip(Some(skip_began.map_or(Duration::ZERO, |it| it.elapsed())))
                    );
                }
                Err(error) => error,
            };
            if skip_began.is_none() && guard.losses().is_some_and(|losses| losses.count > 0) {
                skip_began = Some(Instant::now());
                tracing::warn!(
                    target: "lamport_seq::watermarks",
                    "the cluster may have lost writes in a restart; waiting until its sequences \
                     have skipped ahead, and that is on disk"
                );
            }
            let limit = self.timeout + skip_began.map_or(Duration::ZERO, |_| 2 * guard.max_wait());
            if !error.is_transient() || began.elapsed() >= limit {
                return Err(Error::from_read_error(store.location_arc().clone(), limit, error));
            }
            guard.changed().await;
        }
        Ok(None)
    }

    /// Like [`enter`](Self::enter), for an operation that works without a registered independent
    /// store.
    pub(crate) async fn enter_if_declared(&self) -> Result<Option<(Ticket, Duration)>, Error> {
        match self.enter().await {
            Err(Error::Refused { .. }) if !self.store.guard().is_declared() => Ok(None),
            entered => entered,
        }
    }

    /// S33: waits until the changes since [`enter`](Self::enter) are on disk, if the store skips.
    /// The clients of `names` then need not wait again.
    pub(crate) async fn leave(
        &self,
        entered: Option<(Ticket, Duration)>,
        names: Vec<SequenceName>,
    ) -> Result<(), Error> {
        match entered.filter(|_| !self.store.guard().max_wait().is_zero()) {
            Some((ticket, _)) => self.await_disk(ticket, names).await.map_err(Error::after_change),
            None => Ok(()),
        }
    }

    /// S33: waits until a skip would find the sequence, and pass the value that it has now.
    pub(super) async fn cover(
        &self,
        entered: Option<(Ticket, Duration)>,
        name: &SequenceName,
    ) -> Result<(), Error> {
        let Some((ticket, _)) = entered else { return Ok(()) };
        let row = self.retry(|until| self.store.store().read(name, until)).await;
        let row = row.map_err(Error::after_change)?.ok_or_else(|| self.not_on_disk())?;
        self.await_creation(ticket, name, row).await?;
        let guard = self.store.guard();
        let is_covered = guard.cover(ticket, name, &row).await && !guard.is_outdated(ticket);
        if is_covered { Ok(()) } else { Err(self.not_on_disk()) }
    }

    /// S33: waits until the creation or revival of `row` is on disk. The wait has a task of its own,
    /// so that callers with a shorter timeout do not start it over forever.
    pub(crate) async fn await_creation(
        &self,
        ticket: Ticket,
        name: &SequenceName,
        row: Row,
    ) -> Result<(), Error> {
        let (catalog, name) = (self.clone(), name.clone());
        let deadline = Instant::now() + self.timeout + self.store.guard().max_wait();
        let wait = async move {
            let is_on_disk = catalog.store.guard().await_creation(ticket, &name, &row).await;
            if is_on_disk { Ok(()) } else { Err(catalog.not_on_disk()) }
        };
        runtime::detached(self.store.location_arc(), deadline, wait).await
    }

    /// Waits until the writes so far are on disk, and records that for these sequences (S33).
    pub(crate) async fn await_disk(
        &self,
        ticket: Ticket,
        mut names: Vec<SequenceName>,
    ) -> Result<(), Error> {
        let guard = self.store.guard();
        if guard.max_wait().is_zero() {
            names.clear();
        }
        let reads = stream::iter(names).map(|name| async move {
            match self.retry(|until| self.store.store().read(&name, until)).await {
                Err(error) if error.is_retryable() => Err(error),
                // A row that cannot be used needs no checkpoint.
                row => Ok(row.ok().flatten().map(|row| (name, row))),
            }
        });
        let rows: Vec<_> = reads.buffered(CONCURRENT_READS).try_collect().await?;
        let rows: Vec<_> = rows.into_iter().flatten().collect();
        if guard.await_disk(ticket, &rows).await { Ok(()) } else { Err(self.not_on_disk()) }
    }

    pub(crate) fn not_on_disk(&self) -> Error {
        let reason = "the cluster may have crashed before the change reached its disks";
        let source = StoreError::new(StoreErrorKind::Unknown, reason);
        Error::Unknown { location: self.store.location_arc().clone(), source }
    }
}

//! Chooses one client to reconcile the databases after a possible loss that several have noticed.
//!
//! A client may rely only on a reconciliation that starts at least `MIN_RESTART` after it noticed
//! the loss (S31). One entry in the store proves that order without a shared clock. The elected
//! client announces its reconciliation there, later marks it as running, and only then waits for
//! that time. A client that has read the announcement has therefore noticed its loss early enough.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use crate::claim::heartbeat::{INTERVAL, TIMEOUT};
use crate::evidence::{Entry, Journal};
use crate::protocol::handle::StoreHandle;
use crate::store::StoreError;

/// Simultaneous announcements have all arrived after this time, and the store has kept one of them.
const SETTLE_TIME: Duration = Duration::from_millis(500);
/// How long an announcement stays. The other clients notice the same loss at their next heartbeat.
const ANNOUNCE_FOR: Duration = Duration::from_secs(2);
/// The elected client is gone once its entry has not changed for this many reads.
const ABANDONED_AFTER: u32 = 4;

/// How far a reconciliation has come. The numbers are stored.
#[derive(Clone, Copy)]
enum Stage {
    Announced = 1,
    Running = 2,
    Complete = 3,
}

/// One reconciliation, as this client has last seen or written its entry.
pub(super) struct Comparison<'a> {
    store: &'a StoreHandle,
    id: u64,
    entry: Entry,
}

/// The result of an election.
pub(super) enum Elected<'a> {
    /// This client must wait for `MIN_RESTART`, and then reconcile.
    ThisClient(Comparison<'a>),
    /// The reconciliation covers every loss that this client had noticed before the election.
    OtherClient(Comparison<'a>),
    /// This client's announcement was replaced by a reconciliation that it can no longer join.
    Nobody,
}

/// Joins the reconciliation that is announced, unless it was `abandoned`. Otherwise announces one
/// with the random `id`. That replaces the entry of a running one, which may have begun before the
/// loss.
pub(super) async fn elect(
    store: &StoreHandle,
    id: u64,
    abandoned: Option<u64>,
) -> Result<Elected<'_>, StoreError> {
    let found = Comparison::read(store).await?;
    if found.is(Stage::Announced) && Some(found.id) != abandoned {
        return Ok(Elected::OtherClient(found));
    }

    Comparison { id, ..found }.write(Stage::Announced).await?;
    sleep(SETTLE_TIME).await;

    let mut winner = Comparison::read(store).await?;
    if !winner.is(Stage::Announced) {
        return Ok(Elected::Nobody);
    }
    if winner.id != id {
        return Ok(Elected::OtherClient(winner));
    }

    sleep(ANNOUNCE_FOR.saturating_sub(SETTLE_TIME)).await;
    winner.write(Stage::Running).await?;
    Ok(Elected::ThisClient(winner))
}

impl<'a> Comparison<'a> {
    pub(super) fn id(&self) -> u64 {
        self.id
    }

    /// Waits for another client's reconciliation, and returns whether it was seen to complete.
    pub(super) async fn completes(mut self) -> bool {
        let mut unchanged = 0;
        while unchanged < ABANDONED_AFTER {
            sleep(INTERVAL).await;
            let latest = Self::read(self.store).await.ok().filter(|latest| latest.id == self.id);
            let Some(latest) = latest else { break };
            if latest.is(Stage::Complete) {
                return true;
            }

            unchanged = if latest.entry == self.entry { unchanged + 1 } else { 0 };
            self = latest;
        }
        false
    }

    /// Renews the entry of this client's reconciliation until `completed` receives its success, and
    /// then marks it as complete. After any problem, the other clients hold a new election.
    pub(super) async fn publish(
        mut self,
        mut completed: oneshot::Receiver<()>,
    ) -> Result<(), StoreError> {
        while !self.is(Stage::Complete) {
            let stage = match timeout(INTERVAL, &mut completed).await {
                Ok(Ok(())) => Stage::Complete,
                Err(_) if self.store.outage().is_none() => Stage::Running,
                // The reconciliation has failed, or waits for a database that others may still
                // reach.
                _ => break,
            };

            // A newer announcement must stay. And if the store has gone back to this
            // reconciliation's own announcement, a client may have joined it too late.
            if Self::read(self.store).await?.entry != self.entry {
                break;
            }
            self.write(stage).await?;
        }
        Ok(())
    }

    fn is(&self, stage: Stage) -> bool {
        self.entry.tag == self.tag(stage)
    }

    fn tag(&self, stage: Stage) -> Uuid {
        Uuid::from_u64_pair(stage as u64, self.id)
    }

    async fn read(store: &'a StoreHandle) -> Result<Self, StoreError> {
        let entry = journal(store).read_election().await?;
        let (_, id) = entry.tag.as_u64_pair();
        Ok(Self { store, id, entry })
    }

    async fn write(&mut self, stage: Stage) -> Result<(), StoreError> {
        let time = self.entry.time.saturating_add(1);
        self.entry = Entry { time, is_open: false, tag: self.tag(stage) };
        journal(self.store).write_election(self.entry).await
    }
}

fn journal(store: &StoreHandle) -> Journal<'_> {
    store.locations().journal(Instant::now() + TIMEOUT)
}

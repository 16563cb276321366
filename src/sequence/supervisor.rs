//! Keeps the sequences of a [`Client`](crate::Client) working after a recovery.
//!
//! A stopped generator never issues another ID (S5). Once the follower has accepted the recovery
//! (S20), the supervisor opens a new one, and links it to the old one as its successor. All clones
//! of the sequence then find it. A per-key sequence replaces its parent instead, at its next call.

use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::generator::Generator;
use super::{Sequence, SequenceBuilder};
use crate::error::{Error, Stop, parent_of};
use crate::protocol::handle::{SequenceState, StoreHandle};
use crate::protocol::{Follower, Parent, Protocol};
use crate::runtime::concurrent::join_all;
use crate::runtime::lock;
use crate::values::SequenceName;

/// How often a caller looks for a successor that is being opened.
const PAUSE: Duration = Duration::from_millis(5);

/// Shared by a client and all of its sequences.
#[derive(Debug)]
pub(crate) struct Supervisor {
    /// Where reservations run. `None` means the caller's runtime.
    pub(super) runtime: Option<Handle>,
    /// The generators of ordinary sequences. `None` after a shutdown.
    generators: Mutex<Option<Vec<Weak<Generator>>>>,
    /// Dropping this ends the client's background work.
    running: Mutex<Option<oneshot::Sender<()>>>,
}

/// How a generator is replaced, and its replacement.
pub(super) struct Successor {
    builder: SequenceBuilder,
    next: OnceLock<Arc<Generator>>,
    /// The permanent error of the last attempt to open the replacement.
    refusal: Mutex<Option<Error>>,
}

impl Supervisor {
    /// Also returns a receiver that completes at shutdown, or when the supervisor is dropped.
    pub(crate) fn new(runtime: Option<Handle>) -> (Arc<Self>, oneshot::Receiver<()>) {
        let (running, ended) = oneshot::channel();
        let supervisor = Self {
            runtime,
            generators: Mutex::new(Some(Vec::new())),
            running: Mutex::new(Some(running)),
        };
        (Arc::new(supervisor), ended)
    }

    /// Fails after a shutdown.
    pub(super) fn check_open(&self, name: &SequenceName) -> Result<(), Error> {
        if lock(&self.generators).is_none() {
            return Err(Error::Closed { sequence: name.clone() });
        }
        Ok(())
    }

    /// Looks after `generator` from now on, or fails after a shutdown.
    pub(super) fn add(&self, generator: &Arc<Generator>) -> Result<(), Error> {
        let mut generators = lock(&self.generators);
        let closed = || Error::Closed { sequence: generator.protocol.name().clone() };
        generators.as_mut().ok_or_else(closed)?.push(Arc::downgrade(generator));
        Ok(())
    }

    /// Reopens sequences as soon as they are recovered, and tries again after a failure.
    pub(crate) async fn run(supervisor: Weak<Self>, store: StoreHandle) {
        loop {
            drop(timeout(Follower::INTERVAL, store.recoveries().resumed.notified()).await);
            let Some(supervisor) = supervisor.upgrade() else { return };
            supervisor.resume().await;
        }
    }

    /// Opens a successor for each generator whose sequence has been recovered.
    async fn resume(&self) {
        let mut recovered = Vec::new();
        if let Some(generators) = lock(&self.generators).as_mut() {
            generators.retain(|generator| generator.strong_count() > 0);
            recovered.extend(generators.iter().filter_map(Weak::upgrade));
        }

        recovered.retain(|old| old.protocol.state.is_superseded() && !old.is_closed());
        join_all(recovered.iter().map(|generator| generator.open_successor())).await;
    }

    /// Refuses new generators, ends the background work, and returns the open sequences.
    pub(crate) fn shut_down(&self) -> Vec<Sequence> {
        lock(&self.running).take();
        let generators = lock(&self.generators).take().unwrap_or_default();
        let current = generators
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|generator| generator.replaced().is_none());
        current.map(|generator| Sequence { generator }).collect()
    }
}

impl Successor {
    pub(super) fn new(builder: SequenceBuilder) -> Self {
        Self { builder, next: OnceLock::new(), refusal: Mutex::default() }
    }
}

impl std::fmt::Debug for Successor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Successor").field("next", &self.next).finish_non_exhaustive()
    }
}

impl Generator {
    fn replaced(&self) -> Option<&Arc<Self>> {
        self.successor.as_ref()?.next.get()
    }

    /// Returns the generator that now serves this one's callers.
    pub(super) fn current(self: &Arc<Self>) -> &Arc<Self> {
        let mut current = self;
        while let Some(next) = current.replaced() {
            current = next;
        }
        current
    }

    /// Like [`current`](Self::current), but waits for a successor that is being opened. Fails if
    /// this process has inherited the generator.
    pub(super) async fn ready(self: &Arc<Self>) -> Result<&Arc<Self>, Error> {
        self.creator.check()?;

        let mut deadline = None;
        while self.current().awaits_successor() {
            // Most calls never get here, and need not read the clock.
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + self.policy.timeout);
            if Instant::now() >= deadline {
                break;
            }
            sleep(PAUSE).await;
        }
        Ok(self.current())
    }

    fn awaits_successor(&self) -> bool {
        self.protocol.state.is_superseded()
            && !self.is_closed()
            && self.successor.as_ref().is_some_and(|successor| lock(&successor.refusal).is_none())
    }

    /// Like [`next`](Self::next), for a generator that may have been replaced. The successor is
    /// tried only on a miss, so that it costs nothing until there is one.
    #[inline]
    pub(super) fn next_of_current(self: &Arc<Self>) -> Option<i64> {
        self.next().or_else(|| self.next_of_successor())
    }

    #[cold]
    fn next_of_successor(&self) -> Option<i64> {
        self.replaced()?.current().next()
    }

    /// Returns the successor if it has yet to be opened.
    fn unopened_successor(&self) -> Option<&Successor> {
        self.successor.as_deref().filter(|successor| successor.next.get().is_none())
    }

    /// Opens the generator that replaces this one. After a failure, the supervisor tries again.
    async fn open_successor(&self) {
        let Some(successor) = self.unopened_successor() else { return };
        let next = match successor.builder.clone().await {
            Ok(sequence) => sequence.generator,
            Err(error) => {
                let is_permanent = !error.is_retryable() && !error.is_unknown();
                *lock(&successor.refusal) = is_permanent.then_some(error);
                return;
            }
        };

        // IDs must stay beyond all that this generator has issued or observed, even if the
        // recovered row is behind them (S14).
        let last = self.peek().last();
        let row = next.known_row();
        if row.definition().is_beyond(last.value, row.timestamp.value)
            && next.observe(last, next.protocol.recording.now()).is_err()
        {
            return;
        }

        self.metrics.report(self.statistics(), next.remaining());
        let next = successor.next.get_or_init(|| next);

        // If the sequence is closed concurrently, the successor must not stay open. Closing takes
        // the buffer's lock, so take it briefly here too. Then either the check below sees that
        // this generator is closed, or the closing caller comes later and finds the successor.
        drop(self.peek());
        if self.is_closed() {
            next.close();
        }
    }

    /// Closes this generator and its successors.
    pub(super) fn close_all(&self) {
        let mut next = Some(self);
        while let Some(generator) = next {
            generator.close();
            next = generator.replaced().map(Arc::as_ref);
        }
    }

    /// Like [`explain`](Self::explain), for the error of a caller who needs IDs.
    pub(super) fn classify(&self, error: Error) -> Error {
        prioritize(&self.protocol.handle, self.protocol.root().name(), &error);
        self.explain(error)
    }

    /// Replaces a stop that will end without an operator with a retryable error.
    pub(super) fn explain(&self, error: Error) -> Error {
        let Some(stop) = error.stop().filter(|_| self.policy.supervisor.is_some()) else {
            return error;
        };

        if let Some(successor) = self.unopened_successor()
            && let Some(refusal) = lock(&successor.refusal).clone()
        {
            return refusal;
        }
        recovering(&self.protocol.handle, &self.protocol.root().state, stop).unwrap_or(error)
    }
}

/// Returns the replacement for a parent whose sequence has been recovered. Sends no request.
pub(super) fn reopen_parent(store: &StoreHandle, parent: &Parent) -> Option<Arc<Parent>> {
    let old = &parent.protocol;
    if !old.state.is_superseded() {
        return None;
    }

    let protocol = Protocol::new(store, old.name(), old.rng.clone());
    // If the name now belongs to an ordinary sequence, this one stays stopped.
    Parent::from_state(protocol).ok().map(Arc::new)
}

/// Has a sequence recovered before the others, if a caller's `error` is a stop.
pub(super) fn prioritize(store: &StoreHandle, name: &SequenceName, error: &Error) {
    if error.stop().is_some()
        && let Some(recovery) = store.protection().crash_recovery()
    {
        recovery.prioritize(name);
    }
}

/// Returns a retryable error if `stop`, which a sequence with this `state` has met, is being
/// recovered or has been.
pub(super) fn recovering(store: &StoreHandle, state: &SequenceState, stop: &Stop) -> Option<Error> {
    let names = [&stop.sequence, &parent_of(&stop.sequence)];
    // In this order, because a recovery supersedes the state before it leaves the queue.
    let is_queued = names.iter().any(|name| store.recoveries().is_recovering(name));
    // A drop is queued too, but only to be repeated.
    let is_recovering = (is_queued && stop.cause.is_loss()) || state.is_superseded();
    is_recovering.then(|| Error::Recovering { sequence: state.sequence.clone() })
}

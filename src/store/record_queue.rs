//! The records of one store handle on their way to the store. A task writes them, one after the other, and nobody waits
//! for it: what it can't write is dropped and counted.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};

use super::{Record, RecordKind, Store, StoreError, StoreErrorKind};
use crate::runtime::{Clock, Tag};
use crate::values::SequenceName;

/// How many records may wait.
const MOST: usize = 256;
/// What a generator reserves within this time is one record, where one can say it all.
const PACE: Duration = Duration::from_secs(1);
/// How long writing one may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// How long nothing is written after the store has refused a record: it has no table for them, or this user no right.
const REFUSED: Duration = Duration::from_secs(60);

/// The records that wait to be written.
pub(crate) struct RecordQueue {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    /// Wakes the task that writes.
    hurry: Notify,
    /// Tells that it has ended.
    ended: Notify,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Waiting>,
    /// The generators whose records were written within the last second, and when.
    written: VecDeque<(Tag, Instant)>,
    is_writing: bool,
    refused_until: Option<Instant>,
    /// Records that were dropped, and how many of them were told.
    lost: u64,
    told: u64,
    has_logged: bool,
}

struct Waiting {
    name: SequenceName,
    record: Record,
    /// When it is written. Until then the next one may continue it.
    due: Instant,
}

/// What the task does next.
enum Step {
    Write(SequenceName, Record),
    WaitUntil(Instant),
    End,
}

impl State {
    /// Adds a record, or continues the one before it.
    fn add(&mut self, name: &SequenceName, record: Record, increment: i64) {
        let (now, tag) = (Instant::now(), Tag::of(record.attempt));
        let last = self.waiting.iter_mut().rfind(|last| Tag::of(last.record.attempt) == tag);
        if let Some(last) = last {
            if continues(&last.record, &record, increment) {
                let Record { last: end, attempt, given, .. } = record;
                last.record = Record { last: end, attempt, given, ..last.record.clone() };
                return;
            }
            last.due = now;
        }
        if self.waiting.len() >= MOST || self.refused_until > Some(now) {
            self.lost += 1;
            return;
        }
        while self.written.front().is_some_and(|(_, at)| at.elapsed() >= PACE) {
            self.written.pop_front();
        }
        let before = self.written.iter().rfind(|(written, _)| *written == tag);
        let due = match before {
            Some((_, at)) if can_grow(record.kind) => *at + PACE,
            _ => now,
        };
        self.waiting.push_back(Waiting { name: name.clone(), record, due });
    }

    fn step(&mut self) -> Step {
        let now = Instant::now();
        if let Some(index) = self.waiting.iter().position(|waiting| waiting.due <= now)
            && let Some(Waiting { name, record, .. }) = self.waiting.remove(index)
        {
            self.written.push_back((Tag::of(record.attempt), now));
            return Step::Write(name, record);
        }
        let next = self.waiting.iter().map(|waiting| waiting.due).min();
        self.is_writing = next.is_some();
        next.map_or(Step::End, Step::WaitUntil)
    }
}

fn can_grow(kind: RecordKind) -> bool {
    matches!(kind, RecordKind::Reserved | RecordKind::Among)
}

/// Whether one record can say what these two do.
fn continues(last: &Record, next: &Record, increment: i64) -> bool {
    let is_adjacent = (next.before.value, next.before.node) == (last.last, last.attempt)
        && next.first.checked_sub(last.last) == Some(increment);
    last.kind == next.kind
        && (last.kind == RecordKind::Among || last.kind == RecordKind::Reserved && is_adjacent)
}

impl RecordQueue {
    pub(crate) fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> Self {
        let (state, hurry, ended) = (Mutex::default(), Notify::new(), Notify::new());
        Self { store, clock, state, hurry, ended }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the store keeps records at all.
    pub(crate) fn is_on(&self) -> bool {
        self.store.records().is_some()
    }

    /// The time of day, for a record.
    pub(crate) fn now(&self) -> Duration {
        self.clock.time_of_day()
    }

    /// Adds a record. Never waits, and logs nothing: callers may hold a lock.
    pub(crate) fn push(self: &Arc<Self>, name: &SequenceName, record: Record, increment: i64) {
        self.lock().add(name, record, increment);
        self.start();
    }

    /// Starts the task that writes, on the caller's runtime. Where there is none, the records wait for the next caller.
    fn start(self: &Arc<Self>) {
        let Ok(runtime) = Handle::try_current() else { return };
        if !std::mem::replace(&mut self.lock().is_writing, true) {
            let task = Task { queue: self.clone(), has_ended: false };
            runtime.spawn(task.run());
        }
    }

    /// Writes all that waits, without a pause, for at most `patience`. Whether no record was ever lost.
    pub(crate) async fn flush(self: &Arc<Self>, patience: Duration) -> bool {
        let now = Instant::now();
        self.lock().waiting.iter_mut().for_each(|waiting| waiting.due = now);
        self.hurry.notify_one();
        self.start();
        let all = async {
            loop {
                let ended = self.ended.notified();
                if !self.lock().is_writing {
                    return;
                }
                ended.await;
            }
        };
        timeout(patience, all).await.is_ok() && self.lock().lost == 0
    }

    async fn write(&self, name: &SequenceName, record: &Record) {
        let Some(records) = self.store.records() else { return };
        let deadline = Instant::now() + PATIENCE;
        let written = timeout_at(deadline, records.write_record(name, record, deadline)).await;
        let late = || StoreError::new(StoreErrorKind::Unknown, "no answer in time");
        let Err(error) = written.unwrap_or_else(|_| Err(late())) else { return };
        // An outage is told by those who wait for the store.
        let is_refused = !error.is_transient();
        let is_first = {
            let mut state = self.lock();
            state.lost += 1;
            if is_refused {
                state.refused_until = Some(Instant::now() + REFUSED);
                state.lost += state.waiting.len() as u64;
                state.waiting.clear();
            }
            is_refused && !std::mem::replace(&mut state.has_logged, true)
        };
        if is_first {
            let location = self.store.location();
            let hint = error.hint().unwrap_or_default();
            tracing::warn!(
                %location, hint,
                "a record of reserved ids can't be written, so `lseq explain` will not know them; ids are given all the \
                 same: {error}"
            );
        }
    }

    /// Counts what was dropped.
    fn tell_losses(&self) {
        let lost = {
            let mut state = self.lock();
            let lost = state.lost - state.told;
            state.told = state.lost;
            lost
        };
        if lost > 0 {
            count(lost);
        }
    }
}

#[cfg(feature = "metrics")]
fn count(lost: u64) {
    metrics::counter!("lamport_seq_unrecorded_total").increment(lost);
}

#[cfg(not(feature = "metrics"))]
fn count(_lost: u64) {}

/// The task that writes.
struct Task {
    queue: Arc<RecordQueue>,
    has_ended: bool,
}

impl Task {
    async fn run(mut self) {
        let queue = self.queue.clone();
        loop {
            let step = queue.lock().step();
            queue.tell_losses();
            match step {
                Step::Write(name, record) => queue.write(&name, &record).await,
                Step::WaitUntil(due) => drop(timeout_at(due, queue.hurry.notified()).await),
                Step::End => break,
            }
        }
        self.has_ended = true;
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        // Its runtime has ended before it: another task can start.
        if !self.has_ended {
            self.queue.lock().is_writing = false;
        }
        self.queue.ended.notify_waiters();
    }
}

impl fmt::Debug for RecordQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordQueue").finish_non_exhaustive()
    }
}

//! Writes a store handle's reservation records in the background, one at a time. Records that
//! cannot be written are dropped and counted.
//!
//! `lseq explain` reads these records.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};

use crate::runtime::{Clock, Start, Tag, Tasks, lock, spawn};
use crate::store::{Record, RecordKind, Store, StoreError, StoreErrorKind};
use crate::values::SequenceName;

const MAX_QUEUED: usize = 256;
/// A generator's reservations within this interval are merged into one record where possible.
const MERGE_WINDOW: Duration = Duration::from_secs(1);
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to stop writing after a permanent error, such as a missing table or privilege.
const PAUSE_AFTER_REJECTION: Duration = Duration::from_secs(60);

pub(crate) struct RecordQueue {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    tasks: Tasks,
    state: Mutex<State>,
    flush_requested: Notify,
    writer_exited: Notify,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<QueuedRecord>,
    /// The generators whose records were written within the last second, and when.
    written: VecDeque<(Tag, Instant)>,
    is_writing: bool,
    refused_until: Option<Instant>,
    /// The number of dropped records.
    lost: u64,
    #[cfg(feature = "metrics")]
    lost_reported: u64,
    has_logged: bool,
}

struct QueuedRecord {
    name: SequenceName,
    record: Record,
    /// When to write the record. Until then, later records can be merged into it.
    due: Instant,
}

/// What the writer task does next.
enum Action {
    Write(SequenceName, Record),
    WaitUntil(Instant),
    End,
}

impl State {
    /// Queues a reservation record, or merges it into the waiting one of the same generator.
    /// Records are only informational, so it is dropped if the queue is full or the store has
    /// recently refused one.
    fn add(&mut self, name: &SequenceName, record: Record, increment: i64) {
        let now = Instant::now();

        // The tag in an attempt's UUID identifies the generator.
        let tag = Tag::of(record.attempt);

        let previous =
            self.waiting.iter_mut().rfind(|queued| Tag::of(queued.record.attempt) == tag);
        if let Some(previous) = previous {
            if can_merge(&previous.record, &record, increment) {
                let Record { last, attempt, given, .. } = record;
                previous.record = Record { last, attempt, given, ..previous.record.clone() };
                return;
            }
            // Nothing more can be merged into it, so it need not wait.
            previous.due = now;
        }

        if self.waiting.len() >= MAX_QUEUED || self.refused_until > Some(now) {
            self.lost += 1;
            return;
        }

        // If this generator has just had a record written, wait for others to merge into this one.
        while self.written.front().is_some_and(|(_, at)| at.elapsed() >= MERGE_WINDOW) {
            self.written.pop_front();
        }
        let last_written = self.written.iter().rfind(|(written, _)| *written == tag);
        let due = match last_written {
            Some((_, at)) if is_mergeable(record.kind) => *at + MERGE_WINDOW,
            _ => now,
        };
        self.waiting.push_back(QueuedRecord { name: name.clone(), record, due });
    }

    fn next_action(&mut self) -> Action {
        let now = Instant::now();
        if let Some(index) = self.waiting.iter().position(|waiting| waiting.due <= now)
            && let Some(QueuedRecord { name, record, .. }) = self.waiting.remove(index)
        {
            self.written.push_back((Tag::of(record.attempt), now));
            return Action::Write(name, record);
        }

        let next = self.waiting.iter().map(|waiting| waiting.due).min();
        self.is_writing = next.is_some();
        next.map_or(Action::End, Action::WaitUntil)
    }
}

fn is_mergeable(kind: RecordKind) -> bool {
    matches!(kind, RecordKind::Reserved | RecordKind::Among)
}

fn can_merge(last: &Record, next: &Record, increment: i64) -> bool {
    if last.kind != next.kind {
        return false;
    }
    let follows_directly = next.before.value == last.last && next.before.node == last.attempt;
    let is_adjacent = follows_directly && next.first.checked_sub(last.last) == Some(increment);
    last.kind == RecordKind::Among || (last.kind == RecordKind::Reserved && is_adjacent)
}

impl RecordQueue {
    pub(crate) fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>, tasks: Tasks) -> Self {
        Self {
            store,
            clock,
            tasks,
            state: Mutex::default(),
            flush_requested: Notify::new(),
            writer_exited: Notify::new(),
        }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.store.records().is_some()
    }

    /// Returns the current Unix time.
    pub(crate) fn now(&self) -> Duration {
        self.clock.time_of_day()
    }

    /// Adds a record. Never waits, and logs nothing: callers may hold a lock.
    pub(crate) fn push(self: &Arc<Self>, name: &SequenceName, record: Record, increment: i64) {
        lock(&self.state).add(name, record, increment);
        self.start();
    }

    /// Starts the writer task on the current runtime. Without a runtime, records stay queued until
    /// the next call.
    fn start(self: &Arc<Self>) {
        if Handle::try_current().is_ok()
            && !std::mem::replace(&mut lock(&self.state).is_writing, true)
        {
            let task = WriterTask { queue: self.clone(), has_ended: false };
            spawn(task.run());
        }
    }

    /// Writes all queued records now. Returns whether that finished in time and no record was ever
    /// dropped.
    pub(crate) async fn flush(self: &Arc<Self>, max_wait: Duration) -> bool {
        let now = Instant::now();
        lock(&self.state).waiting.iter_mut().for_each(|waiting| waiting.due = now);
        self.flush_requested.notify_one();
        self.start();

        let all = async {
            loop {
                let writer_exited = self.writer_exited.notified();
                if !lock(&self.state).is_writing {
                    return;
                }
                writer_exited.await;
            }
        };
        timeout(max_wait, all).await.is_ok() && lock(&self.state).lost == 0
    }

    /// Writes records until none is queued.
    async fn write_all(&self, start: Start) {
        if start == Start::AfterPanic {
            // The record that was being written has left the queue.
            lock(&self.state).lost += 1;
        }

        loop {
            let action = lock(&self.state).next_action();
            #[cfg(feature = "metrics")]
            report_losses(&self.state);
            match action {
                Action::Write(name, record) => self.write(&name, &record).await,
                Action::WaitUntil(due) => {
                    drop(timeout_at(due, self.flush_requested.notified()).await);
                }
                Action::End => return,
            }
        }
    }

    /// Writes one reservation record, and counts it as lost if that fails. After a permanent
    /// failure, the other records would fail too, so it discards them and accepts none for a while.
    async fn write(&self, name: &SequenceName, record: &Record) {
        let Some(records) = self.store.records() else { return };
        let deadline = Instant::now() + WRITE_TIMEOUT;
        let written = timeout_at(deadline, records.write_record(name, record, deadline)).await;
        let late = || StoreError::new(StoreErrorKind::Unknown, "the request timed out");
        let Err(error) = written.unwrap_or_else(|_| Err(late())) else { return };

        let is_refused = !error.is_transient();
        let is_first_refusal = {
            let mut state = lock(&self.state);
            state.lost += 1;
            if is_refused {
                state.refused_until = Some(Instant::now() + PAUSE_AFTER_REJECTION);
                state.lost += state.waiting.len() as u64;
                state.waiting.clear();
            }
            is_refused && !std::mem::replace(&mut state.has_logged, true)
        };

        // Transient failures are not logged here, since reservations already report outages.
        if is_first_refusal {
            let location = self.store.location();
            let hint = error.hint().unwrap_or_default();
            tracing::warn!(
                %location, hint,
                "cannot write reservation records; IDs are still issued, but `lseq explain` cannot \
                 trace them: {error}"
            );
        }
    }
}

#[cfg(feature = "metrics")]
fn report_losses(state: &Mutex<State>) {
    let mut state = lock(state);
    let lost = state.lost - state.lost_reported;
    state.lost_reported = state.lost;
    drop(state);
    if lost > 0 {
        metrics::counter!("lamport_seq_unrecorded_total").increment(lost);
    }
}

struct WriterTask {
    queue: Arc<RecordQueue>,
    has_ended: bool,
}

impl WriterTask {
    async fn run(mut self) {
        self.queue.tasks.supervise("record writer", |start| self.queue.write_all(start)).await;
        self.has_ended = true;
    }
}

impl Drop for WriterTask {
    fn drop(&mut self) {
        // The runtime shut down first. Allow another writer task to start.
        if !self.has_ended {
            lock(&self.queue.state).is_writing = false;
        }
        self.queue.writer_exited.notify_waiters();
    }
}

impl fmt::Debug for RecordQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordQueue").finish_non_exhaustive()
    }
}

//! Operator actions and fault injection for the sequence simulation.
//!
//! A *disaster* restores, overwrites, deletes or drops a sequence's row. Rates are per mille, so
//! `happens(300)` is true 30% of the time. The run is *healed* once its faults have ended.

use std::sync::Arc;

use lamport_seq::__private::history::{Fault, Operation, Recorder};
use lamport_seq::store::Row;
use lamport_seq::{Advance, Catalog, Error, LamportTimestamp, SequenceName, StoreHandle};
use tokio::time::Instant;

use super::context::Simulation;
use super::store::Faults;

/// An event that disrupts a row. Uniqueness is not guaranteed across a restore or plain write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disaster {
    Restore,
    PlainWrite,
    Deletion,
    Drop,
}

const DISASTERS: [Disaster; 4] =
    [Disaster::Restore, Disaster::PlainWrite, Disaster::Deletion, Disaster::Drop];

pub(super) struct Operator {
    sim: Arc<Simulation>,
    recorder: Recorder,
    catalog: Catalog,
}

impl Operator {
    pub(super) fn new(sim: Arc<Simulation>, recorder: Recorder) -> Self {
        let catalog = catalog(&sim, &recorder);
        Self { sim, recorder, catalog }
    }

    /// Returns a catalog on a new store handle, since a stop is permanent for its handle.
    fn fresh_catalog(&self) -> Catalog {
        catalog(&self.sim, &self.recorder)
    }

    /// Creates all sequences. Runs before fault injection starts.
    pub(super) async fn create(&self) -> Result<(), Error> {
        for (name, definition) in &self.sim.sequences {
            self.catalog.create(name.clone(), *definition).await?;
        }
        Ok(())
    }

    /// Advances, widens or disrupts sequences at random intervals until faults end.
    pub(super) async fn work(self) {
        let sim = self.sim.clone();
        let rng = &sim.rng;
        // Half of the runs have no disasters, so that no client has a reason to stop.
        let mut disasters = [0, 0, 0, 1, 1, 2][usize::try_from(rng.number(0..=5)).unwrap_or(0)];
        let mut deleted = false;

        loop {
            tokio::time::sleep(rng.millis(500..=8000)).await;
            if sim.is_healed() {
                return;
            }

            let Some((name, _)) = rng.choose(&sim.sequences) else { return };
            if disasters > 0 && rng.happens(400) {
                disasters -= 1;
                let Some(disaster) = rng.choose(&DISASTERS) else { return };

                // Delete at most once. A delayed insert from recreation could undo a second
                // deletion, which is a known limitation of S6.
                let is_deletion = *disaster == Disaster::Deletion;
                if !(is_deletion && deleted) {
                    deleted |= is_deletion;
                    self.inject(*disaster, name).await;
                }
            } else if rng.happens(700) {
                self.advance(name).await;
            } else {
                self.widen(name).await;
            }
        }
    }

    fn fault(&self, fault: &Fault<'_>, name: &SequenceName) -> Operation {
        self.recorder.nemesis(fault, Some(name.as_str()), None)
    }

    /// Inflicts `disaster` on a sequence, and records it in the history so that the checker can
    /// account for its effects. A deleted or dropped sequence is usually recreated afterward.
    async fn inject(&self, disaster: Disaster, name: &SequenceName) {
        let store = &self.sim.store;
        let past = store.past(name);
        let Some(last) = past.last() else { return };

        match disaster {
            Disaster::Restore => {
                let Some(row) = self.sim.rng.choose(&past) else { return };
                let fault = self.fault(&Fault::Restore, name);
                store.restore(name, *row);
                fault.ok();
            }
            Disaster::PlainWrite => {
                // This write has a future timestamp, so it hides all later writes to the row.
                let fault = self.fault(&Fault::PlainWrite, name);
                store.write_plainly(name, self.perturb(last));
                fault.ok();
            }
            Disaster::Deletion => {
                let fault = self.fault(&Fault::RowDeleted, name);
                store.delete(name);
                fault.ok();
                self.recreate(name, &past).await;
            }
            Disaster::Drop => {
                let fault = self.fault(&Fault::Drop, name);
                match self.fresh_catalog().drop(name.clone()).await {
                    Ok(_) => fault.ok(),
                    // The drop may still be applied.
                    Err(_) => fault.info("no response"),
                }
                self.recreate(name, &past).await;
            }
        }
    }

    /// Returns `row` with a new node and a slightly lower, equal or higher value.
    fn perturb(&self, row: &Row) -> Row {
        let moved = row.timestamp.value
            + [-7, 0, 9][usize::try_from(self.sim.rng.number(0..=2)).unwrap_or(0)];
        Row { timestamp: LamportTimestamp::new(moved, self.sim.rng.uuid()), ..*row }
    }

    /// With 70% probability, recreates the sequence beyond every ID that was ever reserved.
    async fn recreate(&self, name: &SequenceName, past: &[Row]) {
        tokio::time::sleep(self.sim.rng.millis(0..=10_000)).await;
        let Some(latest) = past.last() else { return };
        let definition = latest.definition();
        let values = self.sim.store.past(name).into_iter().map(|row| row.timestamp.value);
        let furthest = if definition.increment_by() > 0 { i64::max } else { i64::min };
        let reserved = values.fold(latest.timestamp.value, furthest);
        if self.sim.rng.happens(300) || definition.remaining(reserved) < 2 {
            return;
        }

        let advance = Advance::above(reserved).recreate(definition).max_jump(u64::MAX);
        for _ in 0..5 {
            let fault = self.fault(&Fault::Recreate, name);
            match self.fresh_catalog().advance(name.clone(), advance).await {
                Ok(_) => return fault.ok(),
                Err(_) => fault.info("no response"),
            }
        }
    }

    async fn advance(&self, name: &SequenceName) {
        let Some(row) = self.sim.store.past(name).last().copied() else { return };
        let definition = row.definition();
        let ids = self.sim.rng.number(1..=40).min(definition.remaining(row.timestamp.value));
        if ids == 0 {
            return;
        }
        let above = row.timestamp.value + ids.cast_signed() * definition.increment_by();
        let advance = Advance::above(above).max_jump(u64::MAX);
        // Failures are expected under faults; the history records the outcome.
        drop(self.catalog.advance(name.clone(), advance).await);
    }

    async fn widen(&self, name: &SequenceName) {
        let Some(row) = self.sim.store.past(name).last().copied() else { return };
        let definition = row.definition();
        let min = definition.min_value().saturating_sub(50);
        let max = definition.max_value().saturating_add(50);
        drop(self.catalog.alter(name.clone(), Some(min), Some(max)).await);
    }
}

fn catalog(sim: &Simulation, recorder: &Recorder) -> Catalog {
    let handle = StoreHandle::new(sim.store.connect());
    Catalog::new(&handle).record(recorder).entropy(Arc::new(sim.rng.clone()))
}

/// Varies the rates of lost, delayed and rejected calls until faults end.
pub(super) async fn inject_network_faults(sim: Arc<Simulation>) {
    let rng = &sim.rng;
    loop {
        let rate = u32::try_from(rng.number(5..=200)).unwrap_or_default();
        let none = Faults::default();
        let faults = match rng.number(0..=6) {
            0 => none,
            1 => Faults { request_lost: rate, ..none },
            2 => Faults { answer_lost: rate, ..none },
            3 => Faults { late: rate, answer_lost: rate, ..none },
            4 => Faults { slow: rate * 2, ..none },
            5 => Faults { refused: rate * 2, ..none },
            _ => Faults {
                request_lost: rate / 4,
                answer_lost: rate / 4,
                late: rate / 4,
                slow: rate / 4,
                refused: rate / 4,
            },
        };
        sim.store.set_faults(faults);

        if rng.happens(150) {
            sim.store.go_away(Instant::now() + rng.millis(100..=15_000));
        }

        let until = Instant::now() + rng.millis(200..=6000);
        tokio::time::sleep_until(until.min(sim.heals_at)).await;
        if sim.is_healed() {
            sim.store.heal();
            return;
        }
    }
}

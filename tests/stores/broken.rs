//! Checks that each conformance case detects a deliberately broken store.

use std::collections::{BTreeSet, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

use lamport_seq::__private::conformance;
use lamport_seq::store::{
    Change, Listed, Row, Store, StoreError, StoreErrorKind, StoreFuture, Swapped,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Definition, LamportTimestamp, SequenceName};
use test_support::{Intercepted, Interceptor, StoreResult};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Bug {
    #[default]
    None,
    AlwaysSaysApplied,
    AppliesLateAndDeniesIt,
    AbsenceIgnoresRows,
    BlindlyRetires,
    BlindlyWidens,
    ChangesOrder,
    ComparesDefinitions,
    CreatesMissing,
    DeniesAbsence,
    FailsCheck,
    FoldsCase,
    AbsenceIgnoresCreations,
    ForgetsCreated,
    ForgetsNode,
    ForgetsStrict,
    HangsWhenLate,
    HintsAtExpected,
    IgnoresLimit,
    InsertWritesCreation,
    KeepsFloats,
    KeepsIdentity,
    LosesName,
    NeverApplies,
    NeverReplacesCreation,
    OverwritesCreation,
    OverwritesRow,
    PagesInclusively,
    ReadsStale,
    ReplacesAnyCreation,
    ReplacesMissingCreation,
    RetiresNode,
    NonAtomicCreations,
    NonAtomicInserts,
    NonAtomicSwaps,
    WidensWholeRow,
    WritesInHalves,
    FabricatesPeeks,
    FabricatesRows,
}

/// Each bug, with the conformance case that must detect it.
const CAUGHT: &[(Bug, &str)] = &[
    (Bug::FailsCheck, "a_sound_store_passes_its_check"),
    (Bug::FabricatesRows, "an_absent_name_has_nothing"),
    (Bug::DeniesAbsence, "absence_is_confirmed"),
    (Bug::AbsenceIgnoresCreations, "a_birth_denies_absence"),
    (Bug::AbsenceIgnoresRows, "a_register_denies_absence"),
    (Bug::OverwritesCreation, "the_first_birth_stays"),
    (Bug::NeverReplacesCreation, "a_birth_is_replaced_by_who_knows_it"),
    (Bug::ReplacesAnyCreation, "a_birth_is_not_replaced_by_who_knows_another"),
    (Bug::ReplacesMissingCreation, "a_missing_birth_is_not_replaced"),
    (Bug::InsertWritesCreation, "births_and_registers_are_written_apart"),
    (Bug::ForgetsStrict, "an_inserted_register_is_read_back"),
    (Bug::OverwritesRow, "the_first_register_stays"),
    (Bug::NeverApplies, "a_move_is_applied"),
    (Bug::KeepsFloats, "a_move_reaches_both_ends"),
    (Bug::AlwaysSaysApplied, "a_move_from_another_value_is_not_applied"),
    (Bug::ForgetsCreated, "a_move_under_another_identity_is_not_applied"),
    (Bug::ForgetsNode, "a_move_from_another_node_is_not_applied"),
    (Bug::ComparesDefinitions, "a_move_does_not_compare_the_definition"),
    (Bug::CreatesMissing, "a_swap_of_a_missing_register_creates_nothing"),
    (Bug::HintsAtExpected, "a_hint_is_the_current_timestamp"),
    (Bug::FabricatesPeeks, "a_peek_shows_what_was_there"),
    (Bug::WidensWholeRow, "a_widening_changes_the_definition_only"),
    (Bug::BlindlyWidens, "a_widening_of_another_definition_is_not_applied"),
    (Bug::ForgetsCreated, "a_widening_under_another_identity_is_not_applied"),
    (Bug::RetiresNode, "a_retirement_leaves_the_timestamp"),
    (Bug::BlindlyRetires, "a_retirement_from_another_value_is_not_applied"),
    (Bug::KeepsIdentity, "a_revival_changes_the_identity"),
    (Bug::ForgetsCreated, "a_revival_under_another_identity_is_not_applied"),
    (Bug::FoldsCase, "names_are_registers_of_their_own"),
    (Bug::NonAtomicSwaps, "of_racing_swaps_one_is_applied"),
    (Bug::NonAtomicCreations, "of_racing_births_one_is_applied"),
    (Bug::NonAtomicInserts, "of_racing_insertions_one_is_applied"),
    (Bug::NonAtomicSwaps, "no_applied_swap_is_lost"),
    (Bug::ReadsStale, "an_applied_swap_is_seen_at_once"),
    (Bug::LosesName, "a_listing_shows_every_register"),
    (Bug::ChangesOrder, "a_listing_keeps_its_order"),
    (Bug::PagesInclusively, "a_page_follows_the_one_before"),
    (Bug::IgnoresLimit, "a_page_keeps_its_limit"),
    (Bug::AppliesLateAndDeniesIt, "a_passed_deadline_changes_nothing_unsaid"),
    (Bug::HangsWhenLate, "a_read_ends_by_its_deadline"),
    (Bug::WritesInHalves, "a_dropped_swap_happens_or_does_not"),
];

/// Asserts that every case passes with the default (no bug) and fails with its bugs in `caught`.
pub(crate) fn assert_detected<B: Copy + std::fmt::Debug + Default, I: Interceptor>(
    cases: &[conformance::Clause],
    caught: &[(B, &str)],
    broken: fn(B) -> I,
) {
    let all: BTreeSet<_> = cases.iter().map(|case| case.name).collect();
    assert_eq!(caught.iter().map(|(_, name)| *name).collect::<BTreeSet<_>>(), all);
    for &case in cases {
        let run = |bug| {
            let make = async || ((), Intercepted(broken(bug)));
            conformance::run(make, async move |store: &dyn Store| case.check(store).await);
        };
        run(B::default());
        for (bug, name) in caught.iter().filter(|(_, name)| *name == case.name) {
            let result = catch_unwind(AssertUnwindSafe(|| run(*bug)));
            assert!(result.is_err(), "{bug:?} was not detected by {name}");
        }
    }
}

#[test]
fn each_conformance_case_detects_a_bug() {
    assert_detected(conformance::CLAUSES, CAUGHT, |bug| Broken { bug, ..Broken::default() });
}

/// Makes the first two writers of a store overlap, however their threads are scheduled.
#[derive(Default)]
pub(crate) struct Race {
    writers: watch::Sender<u32>,
}

impl Race {
    /// Holds a writer that has read the row, until another writer has read it too.
    pub(crate) async fn wait_for_a_rival(&self, deadline: Instant) {
        self.writers.send_modify(|writers| *writers += 1);

        // A case that starts no second writer must not detect the bug, so a timeout is no error.
        let mut writers = self.writers.subscribe();
        drop(timeout_at(deadline, writers.wait_for(|writers| *writers >= 2)).await);
    }
}

/// A memory store with one injected bug.
#[derive(Default)]
struct Broken {
    bug: Bug,
    store: MemoryStore,
    /// Each row before its last swap, returned by [`Bug::ReadsStale`].
    before: Mutex<HashMap<SequenceName, Row>>,
    write_lock: tokio::sync::Mutex<()>,
    race: Race,
}

impl Broken {
    fn has(&self, bug: Bug) -> bool {
        self.bug == bug
    }

    fn key(&self, name: &SequenceName) -> SequenceName {
        if self.has(Bug::FoldsCase) {
            name.as_str().to_lowercase().parse().unwrap()
        } else {
            name.clone()
        }
    }

    fn stored(&self, mut row: Row) -> Row {
        if self.has(Bug::KeepsFloats) {
            #[expect(
                clippy::cast_precision_loss,
                clippy::cast_possible_truncation,
                reason = "losing precision is the injected bug"
            )]
            let rounded = row.timestamp.value as f64 as i64;
            row.timestamp.value = rounded;
        }
        if self.has(Bug::ForgetsStrict) {
            row.definition = row.definition.map(|known| {
                let builder = Definition::builder()
                    .start_value(known.start_value())
                    .increment_by(known.increment_by());
                builder.min_value(known.min_value()).max_value(known.max_value()).build().unwrap()
            });
        }
        row
    }

    fn changed(&self, row: Row, expected: &Row, change: Change) -> Row {
        let changed = row.changed(change);
        match (self.bug, change) {
            (Bug::RetiresNode, Change::Retire) => Row {
                timestamp: LamportTimestamp::new(row.timestamp.value, Uuid::nil()),
                ..changed
            },
            (Bug::WidensWholeRow, Change::Widen { .. }) => expected.changed(change),
            (Bug::KeepsIdentity, Change::Revive { .. }) => Row { created: row.created, ..changed },
            _ => changed,
        }
    }

    fn admits(&self, row: &Row, expected: &Row, change: Change) -> bool {
        let mut expected = *expected;
        match (self.bug, change) {
            (Bug::BlindlyRetires, Change::Retire) | (Bug::BlindlyWidens, Change::Widen { .. }) => {
                return true;
            }
            (Bug::ComparesDefinitions, _) if row.definition != expected.definition => return false,
            (Bug::ForgetsCreated, _) => expected.created = row.created,
            (Bug::ForgetsNode, _) => expected.timestamp.node = row.timestamp.node,
            _ => {}
        }
        row.admits(change, &expected)
    }

    /// Serializes writers, unless the bug is a lack of atomicity.
    async fn write_lock(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        match self.bug {
            Bug::NonAtomicCreations | Bug::NonAtomicInserts | Bug::NonAtomicSwaps => None,
            _ => Some(self.write_lock.lock().await),
        }
    }

    /// With `bug`, lets another writer in between the caller's read and its write.
    async fn race_with(&self, bug: Bug, deadline: Instant) {
        if self.has(bug) {
            self.race.wait_for_a_rival(deadline).await;
        }
    }

    /// Fails if the deadline has passed.
    async fn check_deadline(&self, deadline: Instant) -> StoreResult<()> {
        if Instant::now() < deadline {
            return Ok(());
        }
        if self.has(Bug::HangsWhenLate) {
            std::future::pending::<()>().await;
        }
        Err(StoreError::new(StoreErrorKind::NotApplied, "too late"))
    }

    async fn write(
        &self,
        write: impl Future<Output = StoreResult<Swapped>>,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        match self.check_deadline(deadline).await {
            Err(late) if !self.has(Bug::AppliesLateAndDeniesIt) => Err(late),
            checked => {
                let _guard = self.write_lock().await;
                checked.and(write.await)
            }
        }
    }

    async fn swap_now(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let missing = self.has(Bug::CreatesMissing).then_some(*expected);
        let Some(row) = self.store.read(name, deadline).await?.or(missing) else {
            return Ok(Swapped::NotApplied { found: None });
        };
        self.race_with(Bug::NonAtomicSwaps, deadline).await;
        if self.has(Bug::NeverApplies) || !self.admits(&row, expected, change) {
            let hint = if self.has(Bug::HintsAtExpected) { expected } else { &row };
            let found = Some(hint.timestamp);
            return Ok(if self.has(Bug::AlwaysSaysApplied) {
                Swapped::Applied
            } else {
                Swapped::NotApplied { found }
            });
        }
        let changed = self.stored(self.changed(row, expected, change));
        if self.has(Bug::WritesInHalves) {
            let half = LamportTimestamp::new(changed.timestamp.value, row.timestamp.node);
            self.store.tamper(name, Some(Row { timestamp: half, ..changed }));
            tokio::task::yield_now().await;
        }
        self.before.lock().unwrap().insert(name.clone(), row);
        self.store.tamper(name, Some(changed));
        Ok(Swapped::Applied)
    }

    async fn insert_now(
        &self,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let found = self.store.read(name, deadline).await?;
        self.race_with(Bug::NonAtomicInserts, deadline).await;
        if let Some(found) = found.filter(|_| !self.has(Bug::OverwritesRow)) {
            return Ok(Swapped::NotApplied { found: Some(found.timestamp) });
        }
        if self.has(Bug::InsertWritesCreation) {
            self.store.write_birth(name, row.created.unwrap(), None, deadline).await?;
        }
        self.store.tamper(name, Some(self.stored(*row)));
        Ok(Swapped::Applied)
    }

    async fn write_creation_now(
        &self,
        name: &SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let found = self.store.read_birth(name, deadline).await?;
        self.race_with(Bug::NonAtomicCreations, deadline).await;
        let applies = match (found, replaces) {
            (None, None) => true,
            (Some(_), None) => self.has(Bug::OverwritesCreation),
            (None, Some(_)) => self.has(Bug::ReplacesMissingCreation),
            (Some(found), Some(replaces)) => {
                self.has(Bug::ReplacesAnyCreation)
                    || found == replaces && !self.has(Bug::NeverReplacesCreation)
            }
        };
        if !applies {
            return Ok(Swapped::NotApplied { found: None });
        }
        // Overwrite any concurrent write.
        loop {
            let now = self.store.read_birth(name, deadline).await?;
            if self.store.write_birth(name, created, now, deadline).await? == Swapped::Applied {
                return Ok(Swapped::Applied);
            }
        }
    }
}

impl Interceptor for Broken {
    fn inner(&self) -> &dyn Store {
        &self.store
    }

    async fn check(&self, deadline: Instant) -> StoreResult<()> {
        if self.has(Bug::FailsCheck) {
            return Err(StoreError::new(StoreErrorKind::Refused, "injected failure"));
        }
        self.store.check(deadline).await
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        self.check_deadline(deadline).await?;
        let row = self.store.read(&self.key(name), deadline).await?;
        let before = self.before.lock().unwrap().get(name).copied();
        Ok(match self.bug {
            Bug::ReadsStale => before.or(row),
            Bug::FabricatesRows => row.or(Some(Row::unused(Definition::default(), Uuid::nil()))),
            _ => row,
        })
    }

    fn peek<'a>(
        &'a self,
        _: &'a SequenceName,
        _: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        let made_up = Some(LamportTimestamp::new(42, Uuid::max()));
        self.has(Bug::FabricatesPeeks)
            .then(|| Box::pin(async move { Ok(made_up) }) as StoreFuture<'a, _>)
    }

    async fn read_birth(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<Uuid>> {
        self.store.read_birth(&self.key(name), deadline).await
    }

    async fn confirm_absent(&self, name: &SequenceName, deadline: Instant) -> StoreResult<bool> {
        let no_row = self.store.read(name, deadline).await?.is_none();
        let no_creation = self.store.read_birth(name, deadline).await?.is_none();
        Ok(match self.bug {
            Bug::DeniesAbsence => false,
            Bug::AbsenceIgnoresCreations => no_row,
            Bug::AbsenceIgnoresRows => no_creation,
            _ => no_row && no_creation,
        })
    }

    async fn write_birth(
        &self,
        name: &SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let name = self.key(name);
        self.write(self.write_creation_now(&name, created, replaces, deadline), deadline).await
    }

    async fn insert(
        &self,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let name = self.key(name);
        self.write(self.insert_now(&name, row, deadline), deadline).await
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let name = self.key(name);
        self.write(self.swap_now(&name, expected, change, deadline), deadline).await
    }

    async fn list(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreResult<Vec<Listed>> {
        let asked = if self.has(Bug::IgnoresLimit) { u32::MAX } else { limit };
        let mut page = self.store.list(after, asked, deadline).await?;
        match self.bug {
            Bug::LosesName if page.len() > 2 => {
                page.remove(1);
            }
            Bug::ChangesOrder if limit == 2 && page.len() == 2 => page.swap(0, 1),
            Bug::PagesInclusively => {
                if let Some(name) = after
                    && let Some(row) = self.store.read(name, deadline).await?
                {
                    page.insert(0, Listed { name: name.clone(), row: Ok(row) });
                    page.truncate(limit as usize);
                }
            }
            _ => {}
        }
        Ok(page)
    }
}

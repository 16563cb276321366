//! Planning and carrying out recoveries.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::recovery::{
    Concern, Input, Plan, RecoveryRun, apply_plan, plan_recovery, read_inventory,
};
use lamport_seq::__private::{ColumnType, ScannedColumn, open_sequence};
use lamport_seq::recovery::{Action, RecoveryOptions, SavedSequence, Source};
use lamport_seq::store::{
    DurableWatermark, RecordKind, Row, StoreError, StoreErrorKind, WatermarkOptions,
    WatermarkStore as _,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Definition, Error, LamportTimestamp, SequenceName, StoreHandle,
};
use test_support::faulty::{Fault, FaultyStore, Recorded, orders, stored, tens};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A store with the sequence `orders`, and an independent watermark location.
struct Fixture {
    store: FaultyStore,
    independent: MemoryStore,
}

impl Fixture {
    async fn new(definition: Definition) -> Self {
        let store = FaultyStore::new().recording(Recorded::Kept);
        let fixture = Self { store, independent: MemoryStore::new() };
        fixture.catalog().create("orders", definition).await.unwrap();
        fixture
    }

    /// Creates a sequence that has lost its first block of ten IDs.
    async fn rolled_back(definition: Definition) -> Self {
        let fixture = Self::new(definition).await;
        let backup = stored(&fixture.store).await;
        fixture.next_id().await.unwrap();
        fixture.set_row(Some(backup));
        fixture
    }

    fn handle(&self) -> StoreHandle {
        let options = WatermarkOptions::default().independent(Arc::new(self.independent.clone()));
        self.store.handle().with_watermarks(options.scope("shop"))
    }

    fn catalog(&self) -> Catalog {
        Catalog::new(&self.handle())
    }

    fn set_row(&self, row: Option<Row>) {
        self.store.memory.tamper(&orders(), row);
    }

    /// Reserves a block as a new client and returns its first ID.
    async fn next_id(&self) -> Result<i64, Error> {
        let handle = self.handle();
        let id = open_sequence(&handle, "orders").await?.reserve(10).await?.first();
        handle.flush_records(TIMEOUT).await;
        Ok(id)
    }

    async fn plan(&self, options: RecoveryOptions) -> Plan {
        plan_recovery(&self.catalog(), "orders", &options).await.unwrap()
    }

    /// Recovers the sequence, and checks that a second run leaves its row alone.
    async fn recover(&self, options: RecoveryOptions) -> Plan {
        let plan = self.plan(options.clone()).await;
        apply_plan(&self.catalog(), &plan).await.unwrap();
        let row = stored(&self.store).await;
        assert_eq!(row.timestamp.value, plan.target.unwrap().value);
        let repeat = self.plan(options).await;
        apply_plan(&self.catalog(), &repeat).await.unwrap();
        assert_eq!((repeat.action, stored(&self.store).await), (Action::Keep, row));
        plan
    }
}

fn options() -> RecoveryOptions {
    RecoveryOptions::default()
}

fn ids(concerns: &[Concern]) -> Vec<&str> {
    concerns.iter().map(Concern::id).collect()
}

#[tokio::test(start_paused = true)]
async fn recovery_respects_direction_increment_and_bounds() {
    let new = Definition::builder;
    for (builder, next) in [
        (new(), 1_000_011),
        (new().increment_by(-3), -3_000_031),
        (new().max_value(1010).strict(true), 21),
        (new().start_value(i64::MAX - 20), i64::MAX - 9),
        (new().start_value(i64::MIN + 20).increment_by(-1), i64::MIN + 9),
    ] {
        let definition = builder.build().unwrap();
        for action in [Action::Advance, Action::Restore] {
            let mut fixture = Fixture::rolled_back(definition).await;
            if action == Action::Restore {
                fixture.store = FaultyStore::new();
            }
            assert!(fixture.next_id().await.unwrap_err().stop().is_some());
            assert_eq!(fixture.recover(options()).await.action, action);
            assert_eq!(stored(&fixture.store).await.definition, Some(definition));
            assert_eq!(fixture.next_id().await.unwrap(), next, "{definition}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s17_concurrent_reservations_are_not_a_rollback() {
    let fixture = Fixture::new(Definition::default()).await;
    let sequence = tens(&StoreHandle::new(fixture.store.memory.clone())).await.unwrap();
    fixture.store.delay_reads(2000);
    let traffic = async {
        for _ in 0..100 {
            sequence.reserve(10).await.unwrap();
            sleep(Duration::from_millis(100)).await;
        }
    };
    let (plan, ()) = tokio::join!(fixture.plan(options()), traffic);
    assert_eq!((plan.action, plan.evidence.record.is_some()), (Action::Keep, true));
}

#[tokio::test(start_paused = true)]
async fn s17_same_value_from_another_attempt_is_passed_even_without_a_margin() {
    let fixture = Fixture::rolled_back(Definition::default()).await;
    let timestamp = LamportTimestamp::new(10, Uuid::from_u128(1));
    fixture.set_row(Some(Row { timestamp, ..stored(&fixture.store).await }));
    fixture.recover(options().margin(0)).await;
    assert_eq!(fixture.next_id().await.unwrap(), 12);
}

#[tokio::test(start_paused = true)]
async fn s3_only_confirmed_records_are_evidence() {
    let fixture = Fixture::rolled_back(Definition::default()).await;
    fixture.independent.clear_watermarks();
    fixture.store.memory.clear_watermarks();
    fixture.store.memory.tamper_records(|records| {
        let mut doubt = records[0].clone();
        (doubt.1.kind, doubt.1.last) = (RecordKind::Doubt, 500);
        records.extend(vec![doubt; 100]);
    });
    let plan = fixture.recover(options().margin(5)).await;
    assert!(plan.evidence.may_be_incomplete());
    assert_eq!(fixture.next_id().await.unwrap(), 16);
}

#[tokio::test(start_paused = true)]
async fn default_margin_grows_with_the_block_size() {
    let fixture = Fixture::rolled_back(Definition::default()).await;
    fixture.store.memory.tamper_records(|records| records[0].1.last = 50_000_000);
    assert_eq!(fixture.recover(options()).await.target.unwrap().value, 5_050_000_000);
}

#[tokio::test(start_paused = true)]
async fn interrupted_advance_adds_the_margin_once() {
    for fault in [Fault::Hang, Fault::Forbidden, Fault::ResponseLost, Fault::Late] {
        let fixture = Fixture::rolled_back(Definition::default()).await;
        let plan = fixture.plan(options()).await;
        fixture.store.next_swaps([fault]);
        drop(timeout(Duration::from_millis(1), apply_plan(&fixture.catalog(), &plan)).await);
        fixture.recover(options()).await;
        assert_eq!(fixture.next_id().await.unwrap(), 1_000_011, "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn interrupted_restore_can_be_repeated() {
    let mut fixture = Fixture::rolled_back(Definition::default()).await;
    fixture.set_row(None);
    fixture.store.fail_insertions(StoreErrorKind::Refused);
    apply_plan(&fixture.catalog(), &fixture.plan(options()).await).await.unwrap_err();
    fixture.store.memory = std::mem::take(&mut fixture.store).memory;
    fixture.recover(options()).await;
    assert_eq!(fixture.next_id().await.unwrap(), 1_000_011);
}

#[tokio::test(start_paused = true)]
async fn stale_plan_neither_moves_back_nor_undoes_a_drop() {
    let fixture = Fixture::rolled_back(Definition::default()).await;
    fixture.set_row(None);
    let plan = fixture.recover(options()).await;
    fixture.next_id().await.unwrap();
    apply_plan(&fixture.catalog(), &plan).await.unwrap();
    assert_eq!(fixture.next_id().await.unwrap(), 1_000_021);
    fixture.catalog().drop("orders").await.unwrap();
    apply_plan(&fixture.catalog(), &plan).await.unwrap_err();
    assert!(stored(&fixture.store).await.retired);
}

#[tokio::test(start_paused = true)]
async fn s6_dropped_sequence_is_revived_only_on_request() {
    let fixture = Fixture::rolled_back(Definition::default()).await;
    let listed = options().saved("list", SavedSequence::new(10, Definition::default(), true));
    assert_eq!(ids(&fixture.plan(listed).await.blockers), ["dropped-in-list"]);
    fixture.catalog().drop("orders").await.unwrap();
    apply_plan(&fixture.catalog(), &fixture.plan(options()).await).await.unwrap();
    assert!(stored(&fixture.store).await.retired);
    assert_eq!(fixture.recover(options().revive(true)).await.action, Action::Revive);
    assert_eq!(fixture.next_id().await.unwrap(), 1_000_011);
}

#[tokio::test(start_paused = true)]
async fn s31_revival_continues_beyond_a_row_that_was_repaired_since_its_plan() {
    for is_missing in [false, true] {
        let fixture = Fixture::new(Definition::default()).await;
        fixture.catalog().drop("orders").await.unwrap();
        let dropped = stored(&fixture.store).await;
        fixture.set_row((!is_missing).then_some(dropped));
        let plan = fixture.plan(options().revive(true)).await;
        let timestamp = LamportTimestamp::new(5_000_000, Uuid::new_v4());
        fixture.set_row(Some(Row { timestamp, ..dropped }));
        apply_plan(&fixture.catalog(), &plan).await.unwrap();
        assert_eq!(fixture.next_id().await.unwrap(), 5_000_001);

        fixture.catalog().drop("orders").await.unwrap();
        apply_plan(&fixture.catalog(), &plan).await.unwrap_err();
        assert!(stored(&fixture.store).await.retired);
    }
}

#[tokio::test(start_paused = true)]
async fn s10_lost_widening_is_restored() {
    for retired in [false, true] {
        let fixture = Fixture::new(Definition::builder().max_value(5).build().unwrap()).await;
        let backup = stored(&fixture.store).await;
        fixture.catalog().alter("orders", None, Some(1010)).await.unwrap();
        fixture.next_id().await.unwrap();
        fixture.set_row(Some(Row { retired, ..backup }));
        fixture.recover(options().revive(retired)).await;
        assert_eq!(fixture.next_id().await.unwrap(), 21);
    }
}

#[tokio::test(start_paused = true)]
async fn s12_implausible_input_blocks_the_recovery() {
    let int = Definition::builder().int();
    let fixture = Fixture::new(int.clone().build().unwrap()).await;
    let descending = SavedSequence::new(-5, int.increment_by(-1).build().unwrap(), false);
    for (options, blocker) in [
        (options().observed(Source::Operator, 1 << 30), "large-jump"),
        (options().observed(Source::Operator, 1).margin(u64::MAX), "large-jump"),
        (options().observed(Source::Operator, i64::MAX), "out-of-bounds"),
        (options().saved("list", descending), "other-definition"),
    ] {
        let plan = fixture.plan(options).await;
        assert_eq!(ids(&plan.blockers), [blocker]);
        let error = apply_plan(&fixture.catalog(), &plan).await.unwrap_err();
        assert!(matches!(error, Error::RecoveryBlocked { .. }), "{error}");
    }
    assert_eq!(fixture.next_id().await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn s12_jump_proven_by_a_watermark_needs_no_confirmation() {
    let fixture = Fixture::new(Definition::builder().int().build().unwrap()).await;
    let backup = stored(&fixture.store).await;
    let to_the_end = Advance::above(i32::MAX.into()).max_jump(u64::MAX);
    fixture.catalog().advance("orders", to_the_end).await.unwrap();
    fixture.set_row(Some(backup));
    assert_eq!(ids(&fixture.recover(options()).await.warnings), ["exhausted"]);
}

#[tokio::test(start_paused = true)]
async fn other_instances_count_only_if_they_held_a_current_sequence() {
    let fixture = Fixture::new(Definition::default()).await;
    let lost = Row::unused(Definition::default(), Uuid::from_u128(9));
    for (name, row, instance) in
        [("orders", stored(&fixture.store).await, 1), ("lost", lost, 1), ("unrelated", lost, 2)]
    {
        let watermark = DurableWatermark::new(row, Uuid::from_u128(instance));
        let (name, deadline) = (name.parse().unwrap(), Instant::now() + TIMEOUT);
        fixture.independent.raise_watermark("shop", &name, watermark, deadline).await.unwrap();
    }
    let inventory = read_inventory(&fixture.catalog()).await.unwrap();
    assert_eq!(inventory.names.len(), 3);
    for (name, all, action) in [
        ("lost", false, Action::Restore),
        ("unrelated", false, Action::Blocked),
        ("unrelated", true, Action::Restore),
    ] {
        let options = options().instances(inventory.instances.clone()).all_watermarks(all);
        assert_eq!(plan_recovery(&fixture.catalog(), name, &options).await.unwrap().action, action);
    }
}

#[tokio::test(start_paused = true)]
async fn whole_recovery_protects_a_sequence_that_has_no_evidence() {
    let store = MemoryStore::new();
    let handle = || StoreHandle::new(store.clone());
    let catalog = Catalog::new(&handle());
    for name in ["orders", "refunds"] {
        catalog.create(name, Definition::default()).await.unwrap();
    }
    let mut recovery =
        RecoveryRun::new(&catalog, options().observed(Source::Operator, 500)).only([orders()]);
    // Spawning shows that the future can move between threads.
    let run = tokio::spawn(async move { recovery.execute().await.map(|()| recovery) });
    let recovery = run.await.unwrap().unwrap();
    assert!(recovery.plans().all(|(_, plan)| plan.unwrap().action == Action::Advance));
    let refunds = open_sequence(&handle(), "refunds").await.unwrap();
    assert_eq!(refunds.next_id().await.unwrap(), 1_000_000_001);
}

/// An `int` column whose largest ID is 500.
struct IntColumn;

impl Input for IntColumn {
    fn data(
        &mut self,
        _: &SequenceName,
        _: Option<Definition>,
    ) -> Vec<Result<ScannedColumn, (Source, StoreError)>> {
        let name = "shop.orders.id".to_owned();
        vec![Ok(ScannedColumn { name, column_type: ColumnType::Int, furthest: Some(500) })]
    }
}

#[tokio::test(start_paused = true)]
async fn a_scan_does_not_rule_out_a_restore() {
    let catalog = Catalog::new(&StoreHandle::new(MemoryStore::new()));
    let definition = Definition::builder().start_value(501).build().unwrap();
    catalog.create("orders", definition).await.unwrap();

    // The row agrees with the table, as it does if both were restored.
    let mut recovery = RecoveryRun::with_input(&catalog, options(), IntColumn);
    recovery.execute().await.unwrap_err();
    assert_eq!(ids(&recovery.plans().next().unwrap().1.unwrap().blockers), ["unanswered"]);

    RecoveryRun::with_input(&catalog, options().complete(true), IntColumn).execute().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn continuing_a_table_needs_an_answer_if_another_sequence_shows_a_loss() {
    let store = MemoryStore::new();
    let handle = || StoreHandle::new(store.clone());
    let catalog = Catalog::new(&handle());
    for name in ["orders", "refunds"] {
        catalog.create(name, Definition::default()).await.unwrap();
    }
    // Both are behind the column, but only `refunds` has issued an ID.
    open_sequence(&handle(), "refunds").await.unwrap().next_id().await.unwrap();
    let recover = |options| RecoveryRun::with_input(&catalog, options, IntColumn).only([orders()]);

    let mut unanswered = recover(options());
    unanswered.execute().await.unwrap_err();
    assert!(unanswered.is_unanswered());
    assert!(unanswered.plans().all(|(_, plan)| plan.unwrap().action == Action::Blocked));

    let mut answered = recover(options().complete(false));
    answered.execute().await.unwrap();
    assert!(answered.plans().all(|(_, plan)| plan.unwrap().action == Action::Advance));
}

/// Plans to start the sequence `orders` for a table. It has no row, so 90 days of records are read.
async fn plan_for_table(store: &FaultyStore, options: RecoveryOptions) -> Plan {
    let catalog = Catalog::new(&store.handle());
    let mut recovery = RecoveryRun::with_input(&catalog, options, IntColumn).only([orders()]);
    recovery.plan().await.unwrap();
    recovery.plans().next().unwrap().1.unwrap().clone()
}

#[tokio::test(start_paused = true)]
async fn a_failed_read_of_the_records_is_repeated() {
    let store = FaultyStore::new().recording(Recorded::Kept);
    store.fail_record_reads(2);

    let plan = plan_for_table(&store, options()).await;
    assert_eq!(ids(&plan.blockers), [""; 0]);
    assert_eq!(plan.target.unwrap().next_id(), Some(1_000_501));
}

#[tokio::test(start_paused = true)]
async fn a_search_of_the_records_may_last_longer_than_one_timeout() {
    let store = FaultyStore::new().recording(Recorded::Kept);
    store.delay_record_reads(TIMEOUT / 2);

    let started = Instant::now();
    let plan = plan_for_table(&store, options()).await;
    assert_eq!(ids(&plan.blockers), [""; 0]);
    assert!(started.elapsed() > TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn unreadable_records_block_a_new_sequence_with_that_reason() {
    let store = FaultyStore::new().recording(Recorded::Kept);
    store.fail_record_reads(u32::MAX);

    let plan = plan_for_table(&store, options()).await;
    assert_eq!((plan.action, ids(&plan.blockers)), (Action::Blocked, vec!["unreadable"]));
    assert_eq!(plan.evidence.unreadable[0].source, Source::Records);

    // The records could be those of a lost sequence, whose definition only the operator knows.
    let plan = plan_for_table(&store, options().ignore_unreadable(true)).await;
    assert_eq!((plan.action, ids(&plan.blockers)), (Action::Blocked, vec!["no-definition"]));
    assert_eq!(ids(&plan.warnings), ["unreadable"]);
}

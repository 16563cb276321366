//! Names every public path, function, variant and field of the first release, so that removing one
//! fails to compile.
//!
//! Never remove an entry. Items added in later releases are optional.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use lamport_seq::history::{self, event};
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::{
    Change, Connect as SameConnect, Listed, Row, Store, StoreError, StoreErrorKind, StoreFuture,
    StoreHandle as SameStoreHandle, Swapped, WriteTimes, cql, sqlite,
};
use lamport_seq::testing::{Entropy, MemoryStore, OsEntropy, conformance, simulation};
use lamport_seq::{
    Adaptive, Advance, Advanced, BlockPolicy, Catalog, Connect, CorruptSequence, Definition,
    DefinitionBuilder, Error, IdRange, Ids, InvalidDefinition, InvalidName, LamportTimestamp,
    LocalSequence, ParseTimestampError, Sequence, SequenceBuilder, SequenceInfo, SequenceName,
    State, Statistics, Stop, StopCause, StoreHandle, TryNextError, Usage, Verify,
};
use tokio::time::Instant;
use uuid::Uuid;

fn used<T>(_: T) {}

/// Types that are not named elsewhere in this file.
#[expect(dead_code, reason = "compile-time check")]
struct Types(
    Ids,
    ParseTimestampError,
    WriteTimes,
    SameConnect,
    SameStoreHandle,
    Box<dyn BlockPolicy>,
    cql::Replication,
    Session,
    OsEntropy,
    &'static [conformance::Clause],
);

#[test]
#[rustfmt::skip] // One statement per type.
fn released_functions_exist() {
    used((history::check, event::FORMAT, conformance::CLAUSES, simulation::run));
    used((SequenceBuilder::block_size, SequenceBuilder::block_sizes, SequenceBuilder::prefetch,
        SequenceBuilder::timeout, SequenceBuilder::verify, SequenceBuilder::max_jump,
        SequenceBuilder::not_below, SequenceBuilder::expect, SequenceBuilder::create_if_missing,
        SequenceBuilder::record, SequenceBuilder::label_metrics, SequenceBuilder::entropy,
        SequenceBuilder::tag, SequenceBuilder::open_blocking));
    used((SequenceInfo::remaining, SequenceInfo::used_percent));
    used((Advance::above, Advance::max_jump, Advance::dry_run, Advance::recreate));
    used((Catalog::new, Catalog::timeout, Catalog::record, Catalog::entropy, Catalog::list));
    used((SequenceName::as_str, SequenceName::shell_argument));
    used((Definition::builder, Definition::start_value, Definition::increment_by,
        Definition::min_value, Definition::max_value, Definition::is_strict, Definition::end,
        Definition::remaining, Definition::capacity));
    used((DefinitionBuilder::start_value, DefinitionBuilder::increment_by,
        DefinitionBuilder::min_value, DefinitionBuilder::max_value, DefinitionBuilder::int,
        DefinitionBuilder::javascript_safe, DefinitionBuilder::strict, DefinitionBuilder::build));
    used((Error::is_retryable, Error::is_unknown, Error::is_exhausted, Error::stop, Error::hint));
    used((history::Options::allow_unexplained_stops, history::Options::progress));
    used(history::Report::is_clean);
    used((event::Event::time,));
    used((history::Fault::into_owned, history::Fault::begins_epoch, history::Fault::explains));
    used((history::Incarnation::now, history::Incarnation::reserve, history::Incarnation::give,
        history::Incarnation::give_locally, history::Incarnation::give_ranges,
        history::Incarnation::observe, history::Incarnation::advance, history::Incarnation::stop,
        history::Incarnation::close));
    used(history::Source::name);
    used((history::Recorder::now, history::Recorder::failure, history::Recorder::handle,
        history::Recorder::open, history::Recorder::nemesis, history::Recorder::alter));
    used((history::Operation::ok, history::Operation::fail, history::Operation::info));
    used((LocalSequence::next_id, LocalSequence::try_next_id));
    used((IdRange::new, IdRange::first, IdRange::last, IdRange::increment, IdRange::len,
        IdRange::contains, IdRange::split));
    used((Sequence::next_id, Sequence::try_next_id, Sequence::local, Sequence::next_ids,
        Sequence::reserve, Sequence::blocking_next_id, Sequence::timestamp, Sequence::remaining,
        Sequence::buffered, Sequence::burned, Sequence::statistics, Sequence::name,
        Sequence::definition, Sequence::state, Sequence::warm_up, Sequence::close,
        Sequence::consent));
    used((Stop::hint,));
    used((Connect::timeout, Connect::create, Connect::connect_blocking));
    used((cql::CqlStore::connect, cql::CqlStore::from_session, cql::CqlStore::with_prefix,
        cql::CqlStore::with_request_timeout, cql::CqlStore::session));
    used((cql::CqlOptions::new, cql::CqlOptions::from_url, cql::CqlOptions::prefix,
        cql::CqlOptions::map_address, cql::CqlOptions::request_timeout,
        cql::CqlOptions::connect_timeout, cql::CqlOptions::location));
    used((cql::SchemaPlan::statements, cql::SchemaPlan::warnings, cql::SchemaPlan::notes));
    used((cql::Schema::inspect, cql::Schema::datacenters, cql::Schema::plan));
    used((StoreHandle::from_arc, StoreHandle::location, StoreHandle::store));
    used((Row::unused, Row::definition, Row::changed, Row::admits));
    used((StoreError::kind, StoreError::hint));
    used(sqlite::SqliteStore::path);
    used((sqlite::SqliteStoreBuilder::timeout, sqlite::SqliteStoreBuilder::create,
        sqlite::SqliteStoreBuilder::open));
    used((conformance::Clause::check,));
    used((MemoryStore::new, MemoryStore::tamper));
    used((simulation::Chance::new, simulation::Chance::number, simulation::Chance::happens));
    used(simulation::Run::is_clean);
    // These are hidden, but an earlier release documented them.
    used((simulation::keys::run, simulation::rollbacks::run));
    used((simulation::SimulatedStore::new, simulation::SimulatedStore::connect,
        simulation::SimulatedStore::set_faults, simulation::SimulatedStore::go_away,
        simulation::SimulatedStore::heal, simulation::SimulatedStore::past,
        simulation::SimulatedStore::restore, simulation::SimulatedStore::delete,
        simulation::SimulatedStore::write_plainly, simulation::SimulatedStore::happened));
    used((simulation::SimulatedConnection::panic, simulation::SimulatedConnection::kill,
        simulation::SimulatedConnection::pause));
    used((LamportTimestamp::new, LamportTimestamp::tag));
}

#[test]
#[rustfmt::skip] // One statement per type.
#[expect(clippy::too_many_lines, reason = "a flat list of every released type")]
fn released_variants_and_fields_exist() {
    used(|v: &SequenceInfo| { let SequenceInfo { name: _, timestamp: _, definition: _, defined: _,
        retired: _, .. } = v; });
    used(|v: &CorruptSequence| { let CorruptSequence { name: _, problem: _, .. } = v; });
    used(|v: &Advanced| { let Advanced { before: _, after: _, next: _, recreated: _, .. } = v; });
    used(|v: &InvalidName| matches!(v, InvalidName::Empty | InvalidName::TooLong(_) |
        InvalidName::ControlCharacter(_) | InvalidName::NotNfc(_)));
    used(|v: &InvalidDefinition| matches!(v, InvalidDefinition::ZeroIncrement |
        InvalidDefinition::EmptyBounds { min_value: _, max_value: _ } |
        InvalidDefinition::StartOutOfBounds { start_value: _, min_value: _, max_value: _ } |
        InvalidDefinition::StartTooNearTheEdge { start_value: _, increment_by: _ }));
    used(|v: &Error| matches!(v, Error::InvalidName(_) | Error::InvalidDefinition(_) |
        Error::InvalidOption(_) | Error::NotFound { sequence: _, location: _ } |
        Error::AlreadyExists { sequence: _, location: _ } | Error::NotAdopted { sequence: _,
        location: _ } | Error::DefinitionMismatch { sequence: _, expected: _, found: _ } |
        Error::NotWider { sequence: _, found: _ } | Error::Behind { sequence: _, value: _,
        not_below: _ } | Error::Exhausted { sequence: _, end: _, left: _, wanted: _ } |
        Error::JumpTooFar { sequence: _, ids: _, left: _ } | Error::Strict { sequence: _ } |
        Error::Stopped(_) | Error::Closed { sequence: _ } | Error::NoEntropy(_) | Error::Refused {
        location: _, source: _ } | Error::Contended { sequence: _, conflicts: _, waited: _ } |
        Error::Unavailable { location: _, waited: _, source: _ } | Error::TimedOut { sequence: _,
        waited: _, source: _ } | Error::Unknown { location: _, source: _ }));
    used(|v: &history::Progress| { let history::Progress { bytes: _, total: _, events: _, .. } = v;
        });
    used(|v: &history::Property| matches!(v, history::Property::Unique | history::Property::Ranges |
        history::Property::Attempts | history::Property::Explained | history::Property::Bounds |
        history::Property::Order | history::Property::RealTime | history::Property::Observe |
        history::Property::Marks | history::Property::Stop | history::Property::Cause));
    used(|v: &history::Violation| { let history::Violation { property: _, sequence: _, problem: _,
        operations: _, .. } = v; });
    used(|v: &history::Shown| { let history::Shown { operation: _, client: _, generator: _, file: _,
        line: _, .. } = v; });
    used(|v: &history::Report| { let history::Report { violations: _, found: _, torn: _,
        unlocated: _, summary: _, .. } = v; });
    used(|v: &history::Torn| { let history::Torn { file: _, line: _, .. } = v; });
    used(|v: &history::Unlocated| { let history::Unlocated { file: _, why: _, .. } = v; });
    used(|v: &history::Summary| { let history::Summary { events: _, processes: _, generators: _,
        sequences: _, gives: _, ids: _, reserved: _, reserved_ids: _, failed: _, unknown: _,
        observed: _, stops: _, faults: _, unplaced: _, .. } = v; });
    used(|v: &event::Event| matches!(v, event::Event::Process(_) | event::Event::Open(_) |
        event::Event::Reserve(_) | event::Event::Ok(_) | event::Event::Fail(_) |
        event::Event::Info(_) | event::Event::Give(_) | event::Event::Observe(_) |
        event::Event::Advance(_) | event::Event::Stop(_) | event::Event::Close(_) |
        event::Event::Alter(_) | event::Event::Nemesis(_)));
    used(|v: &event::Process| { let event::Process { format: _, client: _, run: _, boot_id: _,
        time_namespace: _ } = v; });
    used(|v: &event::Open| { let event::Open { generator: _, handle: _, sequence: _, definition: _,
        value: _, duration: _, time: _ } = v; });
    used(|v: &event::Shape| { let event::Shape { start_value: _, increment_by: _, min_value: _,
        max_value: _, strict: _ } = v; });
    used(|v: &event::Reserve| { let event::Reserve { generator: _, operation: _, attempt: _, old: _,
        value: _, time: _ } = v; });
    used(|v: &event::End| { let event::End { operation: _, why: _, time: _ } = v; });
    used(|v: &event::Give| { let event::Give { generator: _, local: _, id: _, to: _, how: _,
        duration: _, time: _ } = v; });
    used(|v: &event::How| matches!(v, event::How::NextId | event::How::NextIds |
        event::How::Reserve));
    used(|v: &event::Observe| { let event::Observe { generator: _, id: _, attempt: _, duration: _,
        time: _ } = v; });
    used(|v: &event::Advance| { let event::Advance { generator: _, id: _, time: _ } = v; });
    used(|v: &event::Stop| { let event::Stop { generator: _, cause: _, time: _ } = v; });
    used(|v: &event::Close| { let event::Close { generator: _, time: _ } = v; });
    used(|v: &event::Alter| { let event::Alter { sequence: _, min_value: _, max_value: _, time: _ }
        = v; });
    used(|v: &event::Nemesis| { let event::Nemesis { operation: _, fault: _, sequence: _, target: _,
        time: _ } = v; });
    used(|v: &history::Fault| matches!(v, history::Fault::Restore | history::Fault::PlainWrite |
        history::Fault::RowDeleted | history::Fault::Drop | history::Fault::Recreate |
        history::Fault::Other(_)));
    used(|v: &history::Cause| matches!(v, history::Cause::Missing | history::Cause::Regressed |
        history::Cause::Recreated | history::Cause::Retired | history::Cause::Shadowed |
        history::Cause::PlainWrite | history::Cause::Redefined | history::Cause::Corrupt |
        history::Cause::Gone));
    used(|v: &history::HistoryError| matches!(v, history::HistoryError::Unreadable { file: _,
        source: _ } | history::HistoryError::Malformed { file: _, line: _, problem: _ } |
        history::HistoryError::Twice { file: _, line: _, other: _ }));
    used(|v: &Usage| { let Usage { last_block: _, ids_per_second: _, conflicts: _, left: _, .. } =
        v; });
    used(|v: &Adaptive| { let Adaptive { sizes: _, lasts: _ } = v; });
    used(|v: &Verify| matches!(v, Verify::Always | Verify::OnDoubt));
    used(|v: &Statistics| { let Statistics { given: _, reserved: _, burned: _, buffered: _,
        reservations: _, conflicts: _, unknown: _, block_size: _, .. } = v; });
    used(|v: &TryNextError| matches!(v, TryNextError::Empty | TryNextError::Exhausted |
        TryNextError::Stopped(_) | TryNextError::Closed));
    used(|v: &State| matches!(v, State::Ready | State::Refilling | State::Degraded { since: _,
        cause: _ } | State::Stopped { cause: _ } | State::Closed));
    used(|v: &Stop| { let Stop { sequence: _, location: _, cause: _, .. } = v; });
    used(|v: &StopCause| matches!(v, StopCause::Missing | StopCause::Regressed { seen: _, found: _ }
        | StopCause::Recreated { seen: _, found: _ } | StopCause::Retired | StopCause::Shadowed {
        written: _, found: _ } | StopCause::PlainWrite(_) | StopCause::Redefined { seen: _, found: _
        } | StopCause::Corrupt(_) | StopCause::Gone(_)));
    used(|v: &cql::Replication| matches!(v, cql::Replication::Everywhere(_) |
        cql::Replication::PerDatacenter(_)));
    used(|v: &Row| { let Row { timestamp: _, created: _, definition: _, retired: _, written: _ } =
        v; });
    used(|v: &WriteTimes| { let WriteTimes { value_us: _, node_us: _ } = v; });
    used(|v: &Change| matches!(v, Change::Move { to: _ } | Change::Widen { definition: _ } |
        Change::Retire | Change::Revive { to: _, created: _ }));
    used(|v: &Swapped| matches!(v, Swapped::Applied | Swapped::NotApplied { found: _ }));
    used(|v: &Listed| { let Listed { name: _, row: _ } = v; });
    used(|v: &StoreErrorKind| matches!(v, StoreErrorKind::NotApplied | StoreErrorKind::Unknown |
        StoreErrorKind::Refused | StoreErrorKind::Corrupt | StoreErrorKind::Gone));
    used(|v: &conformance::Clause| { let conformance::Clause { name: _, .. } = v; });
    used(|v: &simulation::Run| { let simulation::Run { seed: _, histories: _, report: _, stuck: _,
        happened: _, .. } = v; });
    used(|v: &simulation::Faults| { let simulation::Faults { request_lost: _, answer_lost: _,
        late: _, slow: _, refused: _ } = v; });
    used(|v: &LamportTimestamp| { let LamportTimestamp { value: _, node: _ } = v; });
}

/// Checks the argument types that generic functions accept.
#[expect(dead_code, reason = "compile-time check")]
async fn conversions(
    store: StoreHandle,
    builder: SequenceBuilder,
    policy: Adaptive,
    entropy: Arc<dyn Entropy>,
) -> Result<(), Box<dyn std::error::Error>> {
    let name = SequenceName::new("orders")?;
    let catalog = Catalog::new(&store).entropy(entropy);
    catalog.create("orders", Definition::default()).await?;
    catalog.create_if_missing(&name, Definition::default()).await?;
    catalog.get(name.clone()).await?;
    catalog.advance("orders".to_owned(), Advance::above(1)).await?;
    catalog.alter("orders", None, None).await?;
    catalog.drop("orders").await?;
    let sequence: Sequence = Sequence::open(&store, "orders").await?;
    sequence.observe(7)?;
    sequence.observe(sequence.timestamp())?;
    builder.block_policy(policy).await?;
    StoreHandle::connect("sqlite:ids.db").password("secret").await?;
    StoreHandle::new(MemoryStore::new());
    let options = cql::CqlOptions::new("localhost", "shop")?.user("app").password("secret");
    let options = options.datacenter("berlin").tls("ca.pem").client_certificate("c.pem", "k.pem");
    let cluster = cql::CqlStore::connect(options).await?;
    let timeout = std::time::Duration::from_secs(1);
    let schema = cql::Schema::inspect(&cluster, timeout).await?;
    schema
        .apply(&schema.plan(None, false)?, timeout, |statement: &str| {
            assert!(!statement.is_empty());
        })
        .await?;
    sqlite::SqliteStore::open("ids.db").await?;
    sqlite::SqliteStore::builder("ids.db").create(true).open().await?;
    let error = StoreError::new(StoreErrorKind::Unknown, "lost").with_hint("wait");
    drop(error.with_source(std::io::Error::other("gone")));
    history::Source::file("a.jsonl");
    history::Source::bytes("a.jsonl", *b"");
    history::Recorder::to_file("a.jsonl")?;
    history::Recorder::to_file_as(Path::new("a.jsonl"), event::Process::current("web-1"))?;
    history::Recorder::to_writer(std::io::sink(), event::Process::current("web-1"), || 0)?;
    Ok(())
}

/// A store written for the first release, which implements `bear` instead of `create_at_once`.
struct Old(MemoryStore, Arc<AtomicU32>);

/// Forwards required methods, with their released signatures, to the inner store.
macro_rules! forward {
    ($($method:ident($($argument:ident: $type:ty),*) -> $output:ty;)*) => {$(
        fn $method<'a>(&'a self, $($argument: $type,)* by: Instant) -> StoreFuture<'a, $output> {
            self.0.$method($($argument,)* by)
        }
    )*};
}

impl Store for Old {
    fn location(&self) -> String {
        self.0.location()
    }
    fn check(&self, by: Instant) -> StoreFuture<'_, ()> {
        self.0.check(by)
    }
    forward! {
        read(name: &'a SequenceName) -> Option<Row>;
        read_birth(name: &'a SequenceName) -> Option<Uuid>;
        confirm_absent(name: &'a SequenceName) -> bool;
        write_birth(name: &'a SequenceName, created: Uuid, replaces: Option<Uuid>) -> Swapped;
        insert(name: &'a SequenceName, row: &'a Row) -> Swapped;
        swap(name: &'a SequenceName, expected: &'a Row, change: Change) -> Swapped;
        list(after: Option<&'a SequenceName>, limit: u32) -> Vec<Listed>;
    }
    fn bear<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        by: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        Some(Box::pin(async move {
            self.1.fetch_add(1, Ordering::Relaxed);
            let created = row.created.expect("a new row has an identity");
            self.0.write_birth(name, created, None, by).await?;
            self.0.insert(name, row, by).await
        }))
    }
    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        by: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        self.0.peek(name, by)
    }
}

#[tokio::test]
async fn create_at_once_falls_back_to_its_original_name() {
    let calls = Arc::new(AtomicU32::new(0));
    let store = StoreHandle::new(Old(MemoryStore::new(), calls.clone()));
    let orders = Sequence::open(&store, "orders").create_if_missing(Definition::default());
    assert_eq!(orders.await.unwrap().next_id().await.unwrap(), 1);
    assert_eq!(calls.load(Ordering::Relaxed), 1);
}

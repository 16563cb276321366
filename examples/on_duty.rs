//! Enforces a multi-row invariant: at least two people must stay on duty for an event.
//!
//! One conditional write per row allows write skew. A conditional batch on a versioned partition
//! prevents it.
//!
//! A lease also works, if every write is conditional on its fencing token. The holder must write
//! the token to every row before it reads any, or the previous holder could change a counted row.
//!
//!     CASSANDRA=127.0.0.1 KEYSPACE=shop cargo run --example on_duty

#![expect(clippy::print_stdout, reason = "examples print their results")]

use std::collections::BTreeSet;
use std::error::Error;

use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::scylla::response::query_result::QueryResult;
use lamport_seq::store::cql::scylla::statement::batch::{Batch, BatchType};
use lamport_seq::store::cql::scylla::statement::{Consistency, SerialConsistency, Statement};
use lamport_seq::store::cql::scylla::value::{CqlValue, Row};
use uuid::Uuid;

type BoxError = Box<dyn Error + Send + Sync>;

const MIN_ON_DUTY: usize = 2;

const TABLES: [&str; 2] = [
    "CREATE TABLE IF NOT EXISTS duties (
        event int, person text, on_duty boolean, PRIMARY KEY (event, person))",
    "CREATE TABLE IF NOT EXISTS rosters (
         event int, request uuid, outcome text, version bigint STATIC, on_duty set<text> STATIC,
         PRIMARY KEY (event, request))",
];

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let node = std::env::var("CASSANDRA").unwrap_or_else(|_| "127.0.0.1".to_owned());
    let keyspace = std::env::var("KEYSPACE").unwrap_or_else(|_| "shop".to_owned());
    let session =
        SessionBuilder::new().known_node(node).use_keyspace(keyspace, false).build().await?;
    for table in TABLES {
        session.query_unpaged(table, ()).await?;
    }
    for table in ["duties", "rosters"] {
        first_transaction(&session, table).await?;
    }

    println!(
        "one write per row: 3 on duty, 2 leave, {} left",
        one_write_per_row(&session, 41).await?
    );

    let event = 42;
    open(&session, event, &["a", "b", "c", "d"]).await?;
    let [a, b, c] = [Uuid::new_v4(), Uuid::new_v4(), Uuid::new_v4()];
    let (first, second, third) = tokio::try_join!(
        leave(&session, event, "a", a),
        leave(&session, event, "b", b),
        leave(&session, event, "c", c),
    )?;

    let mut outcomes = [&first, &second, &third];
    outcomes.sort();
    println!(
        "one partition: 4 on duty, 3 want to leave: {outcomes:?}, {} left",
        roster(&session, event).await?.1.len()
    );

    // Repeat a request, as a client would after a lost response.
    let again = leave(&session, event, "a", a).await?;
    println!("retry: {} outcome", if again == first { "same" } else { "DIFFERENT" });
    Ok(())
}

/// Makes a table's first transaction, which can time out while ScyllaDB creates its Paxos table.
async fn first_transaction(session: &Session, table: &str) -> Result<(), BoxError> {
    let select = serial(&format!("SELECT event FROM {table} WHERE event = 0"));
    for _ in 0..20 {
        if session.query_unpaged(select.clone(), ()).await.is_ok() {
            return Ok(());
        }
    }
    session.query_unpaged(select, ()).await?;
    Ok(())
}

/// Demonstrates write skew. Two people count before either leaves, then each updates a different
/// row, so both conditions hold.
async fn one_write_per_row(session: &Session, event: i32) -> Result<usize, BoxError> {
    for person in ["a", "b", "c"] {
        let insert = "INSERT INTO duties (event, person, on_duty) VALUES (?, ?, true)";
        session.query_unpaged(insert, (event, person)).await?;
    }

    let counted = [count(session, event).await?, count(session, event).await?];
    for (person, counted) in ["a", "b"].into_iter().zip(counted) {
        if counted > MIN_ON_DUTY {
            let leave = "UPDATE duties SET on_duty = false WHERE event = ? AND person = ? IF \
                         on_duty = true";
            is_applied(session.query_unpaged(serial(leave), (event, person)).await?)?;
        }
    }
    count(session, event).await
}

async fn count(session: &Session, event: i32) -> Result<usize, BoxError> {
    let select = serial("SELECT on_duty FROM duties WHERE event = ?");
    let found = session.query_unpaged(select, (event,)).await?.into_rows_result()?;
    let mut on_duty = 0;
    for row in found.rows::<(bool,)>()? {
        on_duty += usize::from(row?.0);
    }
    Ok(on_duty)
}

/// Creates the event's roster unless it exists.
async fn open(session: &Session, event: i32, people: &[&str]) -> Result<(), BoxError> {
    let insert = "INSERT INTO rosters (event, version, on_duty) VALUES (?, 1, ?) IF NOT EXISTS";
    session.query_unpaged(serial(insert), (event, people)).await?;
    Ok(())
}

/// Removes a person from duty if enough others remain. `request` is an idempotency key: a retry
/// returns the original outcome.
async fn leave(
    session: &Session,
    event: i32,
    person: &str,
    request: Uuid,
) -> Result<String, BoxError> {
    let mut last_error = None;
    for _ in 0..20 {
        match decide(session, event, person, request).await {
            Ok(Some(outcome)) => return Ok(outcome),
            Ok(None) => {}
            // The write may have been applied. The next attempt reads its outcome.
            Err(error) => last_error = Some(error),
        }
    }
    Err(last_error.unwrap_or_else(|| "gave up after 20 conflicts".into()))
}

/// Makes one attempt. Returns `None` on a conflict.
async fn decide(
    session: &Session,
    event: i32,
    person: &str,
    request: Uuid,
) -> Result<Option<String>, BoxError> {
    // Read the roster first. An earlier attempt that is applied after this read changes the
    // version; one that was applied before it is found by the next read.
    let (version, mut people) = roster(session, event).await?;
    if let Some(outcome) = decided(session, event, request).await? {
        return Ok(Some(outcome));
    }

    let outcome = if people.len() > MIN_ON_DUTY { "left" } else { "stays" };
    if outcome == "left" {
        people.remove(person);
    }

    // The outcome and the roster share a partition, so one conditional batch writes both.
    let mut batch = Batch::new(BatchType::Logged);
    batch.set_serial_consistency(Some(SerialConsistency::Serial));
    batch.append_statement(
        "UPDATE rosters SET version = ?, on_duty = ? WHERE event = ? IF version = ?",
    );
    batch.append_statement("INSERT INTO rosters (event, request, outcome) VALUES (?, ?, ?)");
    let values = ((version + 1, people, event, version), (event, request, outcome));
    let applied = is_applied(session.batch(&batch, values).await?)?;
    Ok(applied.then(|| outcome.to_owned()))
}

async fn roster(session: &Session, event: i32) -> Result<(i64, BTreeSet<String>), BoxError> {
    let select = serial("SELECT version, on_duty FROM rosters WHERE event = ? LIMIT 1");
    let found = session.query_unpaged(select, (event,)).await?.into_rows_result()?;
    let (version, people) = found.single_row::<(i64, Option<BTreeSet<String>>)>()?;
    Ok((version, people.unwrap_or_default()))
}

async fn decided(session: &Session, event: i32, request: Uuid) -> Result<Option<String>, BoxError> {
    let select = serial("SELECT outcome FROM rosters WHERE event = ? AND request = ?");
    let found = session.query_unpaged(select, (event, request)).await?.into_rows_result()?;
    Ok(found.maybe_first_row::<(String,)>()?.map(|(outcome,)| outcome))
}

/// Builds a linearizable read or conditional write.
fn serial(text: &str) -> Statement {
    let mut statement = Statement::new(text);
    let reads = text.starts_with("SELECT");
    statement.set_consistency(if reads { Consistency::Serial } else { Consistency::Quorum });
    statement.set_serial_consistency(Some(SerialConsistency::Serial));
    statement
}

/// Reads `[applied]`, the first column of a conditional write's result.
fn is_applied(result: QueryResult) -> Result<bool, BoxError> {
    let row = result.into_rows_result()?.first_row::<Row>()?;
    Ok(row.columns.first() == Some(&Some(CqlValue::Boolean(true))))
}

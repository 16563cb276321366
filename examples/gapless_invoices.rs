//! Numbers invoices without gaps, by writing the counter and the invoice in one conditional batch.
//!
//! A sequence cannot do this, because a client may crash between taking a number and storing it.
//! See `docs/guides/per-key.md`.
//!
//!     CASSANDRA=127.0.0.1 KEYSPACE=shop cargo run --example gapless_invoices

#![expect(clippy::print_stdout, reason = "examples print their results")]

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::scylla::serialize::row::SerializeRow;
use lamport_seq::store::cql::scylla::statement::batch::Batch;
use lamport_seq::store::cql::scylla::statement::{Consistency, SerialConsistency, Statement};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

const TABLE: &str = "CREATE TABLE IF NOT EXISTS gapless_invoices (
    series text, request uuid, number bigint, cents bigint, last_number bigint STATIC,
    PRIMARY KEY (series, request))";
const UPDATE: &str =
    "UPDATE gapless_invoices SET last_number = ? WHERE series = ? IF last_number = ?";
const INSERT: &str = "INSERT INTO gapless_invoices (series, request, number, cents)
    VALUES (?, ?, ?, ?) IF NOT EXISTS";
const READ_LAST: &str = "SELECT last_number FROM gapless_invoices WHERE series = ? LIMIT 1";
const READ_NUMBER: &str = "SELECT number FROM gapless_invoices WHERE series = ? AND request = ?";

const SERIES: &str = "acme:2027";
const TIMEOUT: Duration = Duration::from_secs(60);

struct Database {
    session: Session,
    batch: Batch,
}

struct Invoice {
    /// Identifies the invoice across retries and restarts, like an order ID.
    request: Uuid,
    cents: i64,
}

#[tokio::main]
async fn main() -> Result<()> {
    let node = std::env::var("CASSANDRA").unwrap_or_else(|_| "127.0.0.1".to_owned());
    let keyspace = std::env::var("KEYSPACE").unwrap_or_else(|_| "shop".to_owned());
    let session =
        SessionBuilder::new().known_node(node).use_keyspace(keyspace, false).build().await?;
    session.query_unpaged(TABLE, ()).await?;

    let mut batch = Batch::default();
    batch.append_statement(UPDATE);
    batch.append_statement(INSERT);
    batch.set_consistency(Consistency::Quorum);
    batch.set_serial_consistency(Some(SerialConsistency::Serial));
    let database = Database { batch: session.prepare_batch(&batch).await?, session };

    let mut numbers = try_join_all((0..4).map(|_| writer(&database))).await?.concat();
    numbers.sort_unstable();
    for number in numbers {
        println!("INV-2027-{number:04}");
    }
    Ok(())
}

/// Issues five invoices, each after an attempt with an unknown outcome.
async fn writer(database: &Database) -> Result<Vec<i64>> {
    let mut numbers = Vec::new();
    for cents in [100, 200, 300, 400, 500] {
        let invoice = Invoice { request: Uuid::new_v4(), cents };
        // Abandon a batch in flight. It may be applied now, later or never.
        if let Ok(last) = read(database, READ_LAST, (SERIES,)).await {
            drop(timeout(Duration::from_millis(1), write(database, &invoice, last)).await);
        }
        let number = issue(database, &invoice).await?;
        ensure!(issue(database, &invoice).await? == number, "a retry took a second number");
        numbers.push(number);
    }
    Ok(numbers)
}

/// Stores an invoice at most once and returns its number.
///
/// After an error the invoice may exist, so call this again with the same request ID.
async fn issue(database: &Database, invoice: &Invoice) -> Result<i64> {
    let deadline = Instant::now() + TIMEOUT;
    let mut backoff_ms = 10;
    loop {
        match attempt(database, invoice).await {
            Err(_) if Instant::now() < deadline => {}
            result => return result,
        }
        sleep(Duration::from_millis(fastrand::u64(..backoff_ms))).await;
        backoff_ms = (backoff_ms * 2).min(1000);
    }
}

async fn attempt(database: &Database, invoice: &Invoice) -> Result<i64> {
    let last = read(database, READ_LAST, (SERIES,)).await?;
    write(database, invoice, last).await?;
    // A rejected batch may mean that an earlier attempt was applied, so only the row can tell.
    let number = read(database, READ_NUMBER, (SERIES, invoice.request)).await?;
    number.context("another writer took the number")
}

/// Takes the number after `last` and stores the invoice, or does neither.
async fn write(database: &Database, invoice: &Invoice, last: Option<i64>) -> Result<()> {
    let number = last.unwrap_or(0) + 1;
    let values = ((number, SERIES, last), (SERIES, invoice.request, number, invoice.cents));
    database.session.batch(&database.batch, values).await?;
    Ok(())
}

/// Reads one number at `SERIAL` consistency.
async fn read(database: &Database, cql: &str, values: impl SerializeRow) -> Result<Option<i64>> {
    let mut statement = Statement::new(cql);
    statement.set_consistency(Consistency::Serial);
    let rows = database.session.query_unpaged(statement, values).await?.into_rows_result()?;
    Ok(rows.maybe_first_row::<(Option<i64>,)>()?.and_then(|(number,)| number))
}

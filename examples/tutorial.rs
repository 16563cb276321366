//! The program of docs/guides/tutorial.md: stores one order for each argument.
//!
//!     cargo run --example tutorial -- lamp desk

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "examples print their results")]

use std::time::Duration;

use lamport_seq::store::cql::CqlStore;
use lamport_seq::{Error, Sequence, StoreHandle};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let store = StoreHandle::connect(&std::env::var("LSEQ_STORE")?).await?;
    let orders = Sequence::open(&store, "orders").await?;

    // Reuse the store's driver session for the application's own table.
    let cassandra = store.downcast::<CqlStore>().ok_or("LSEQ_STORE must name a cluster")?;
    let session = cassandra.session();
    let table = format!("{}.orders", cassandra.keyspace());
    let create = format!("CREATE TABLE IF NOT EXISTS {table} (id bigint PRIMARY KEY, item text)");
    session.query_unpaged(create, ()).await?;
    let insert = session.prepare(format!("INSERT INTO {table} (id, item) VALUES (?, ?)")).await?;

    for item in std::env::args().skip(1) {
        let id = next_id(&orders).await?;
        session.execute_unpaged(&insert, (id, &item)).await?;
        println!("order {id}: {item}");
    }

    // Optional: record the unused IDs, so that `lseq explain` can account for the gap.
    orders.close();
    store.flush_records(Duration::from_secs(2)).await;
    Ok(())
}

/// Retries once after a transient failure. A retry can leave a gap, but never a duplicate.
async fn next_id(orders: &Sequence) -> Result<i64, Error> {
    match orders.next_id().await {
        Err(error) if error.is_retryable() || error.is_unknown() => {
            eprintln!("retrying: {error}");
            orders.next_id().await
        }
        result => result,
    }
}

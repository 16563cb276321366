//! The program of docs/guides/tutorial.md: stores one order for each argument.
//!
//!     cargo run --example tutorial -- lamp desk

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "examples print their results")]

use lamport_seq::store::cql::CqlStore;
use lamport_seq::{Client, Error, Sequence};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::from_env().await?;
    let orders = client.sequence("orders").await?;

    // Reuse the client's driver session for the application's own table.
    let cassandra = client.store().downcast::<CqlStore>().ok_or("the store must be a cluster")?;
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

    // Records the unused IDs, so that `lseq explain` can account for the gap.
    client.shutdown().await;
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

//! Issues IDs through an application's existing driver session, without reconfiguring it.
//!
//!     cargo run --example existing_session

#![expect(clippy::print_stdout, reason = "examples print their results")]

use std::sync::Arc;

use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::{Client, Definition};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = std::env::var("CASSANDRA").unwrap_or_else(|_| "127.0.0.1".to_owned());
    let keyspace = std::env::var("KEYSPACE").unwrap_or_else(|_| "shop".to_owned());
    let session = Arc::new(SessionBuilder::new().known_node(node).build().await?);

    // The client sets consistency, timeouts and routing per statement, overriding session defaults.
    let client = Client::from_session(session.clone(), &keyspace).await?;
    let orders = client.sequence("orders").create_if_missing(Definition::default()).await?;
    let id = orders.next_id().await?;

    let create =
        format!("CREATE TABLE IF NOT EXISTS {keyspace}.orders (id bigint PRIMARY KEY, item text)");
    session.query_unpaged(create, ()).await?;
    let insert = format!("INSERT INTO {keyspace}.orders (id, item) VALUES (?, ?)");
    session.query_unpaged(insert, (id, "a table")).await?;
    println!("order {id}");
    Ok(())
}

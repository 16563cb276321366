//! Creates a store and a sequence from code, and prints ten IDs. Uses a local SQLite file unless
//! `LSEQ_STORE` is set. For a first program, see `readme.rs`.
//!
//!     cargo run --example quick_start
//!     LSEQ_STORE=cassandra://127.0.0.1/shop cargo run --example quick_start

#![expect(clippy::print_stdout, reason = "examples print their results")]

use lamport_seq::{Client, Definition};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let url = std::env::var("LSEQ_STORE").unwrap_or_else(|_| "sqlite:orders.db".to_owned());
    let client = Client::connect(url).create(true).await?;

    // The first client creates the sequence. IDs that are still buffered at exit are never issued.
    let orders =
        client.sequence("orders").block_size(100).create_if_missing(Definition::default()).await?;

    for _ in 0..10 {
        // IDs come from memory. The database is only needed once per block of 100.
        let id = orders.next_id().await?;
        println!("order {id}");
    }
    println!("{} buffered, {} left", orders.buffered(), orders.remaining());
    client.shutdown().await;
    Ok(())
}

//! Defines a 32-bit, a JavaScript-safe and a descending sequence in one store.
//!
//!     cargo run --example several_sequences

#![expect(clippy::print_stdout, reason = "examples print their results")]

use lamport_seq::{Advance, Client, Definition};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let url = std::env::var("LSEQ_STORE").unwrap_or_else(|_| "sqlite:several.db".to_owned());
    // One client serves all sequences of a process.
    let client = Client::connect(url).create(true).await?;
    let catalog = client.catalog();

    let definitions = [
        ("customers", Definition::builder().int().start_value(5001).build()?),
        ("tickets", Definition::builder().javascript_safe().increment_by(10).build()?),
        ("refunds", Definition::builder().increment_by(-1).build()?),
    ];
    for (name, definition) in definitions {
        catalog.create_if_missing(name, definition).await?;
    }

    // Skip IDs up to 6000, for example because another system has already issued them.
    catalog.advance("customers", Advance::above(6000)).await?;

    for (name, _) in definitions {
        let sequence = client.sequence(name).block_size(10).await?;
        let ids = [sequence.next_id().await?, sequence.next_id().await?];
        println!("{name}: {ids:?}");
    }
    for info in catalog.list(None, 100).await? {
        let info = info?;
        println!("{}: {} left", info.name, info.remaining());
    }
    client.shutdown().await;
    Ok(())
}

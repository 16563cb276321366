//! Issues numbers that restart each year or day, by making the period part of the key.
//!
//!     cargo run --example daily_numbers

#![expect(clippy::print_stdout, reason = "examples print their results")]

use lamport_seq::{Client, Definition};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let url = std::env::var("LSEQ_STORE").unwrap_or_else(|_| "sqlite:numbers.db".to_owned());
    let client = Client::connect(url).create(true).await?;
    client.catalog().create_per_key_if_missing("documents", Definition::default()).await?;
    let documents = client.per_key("documents").await?;

    // The last order arrives late, and continues the numbers of its own day and year.
    for date in ["2026-12-31", "2027-01-01", "2027-01-02", "2026-12-31"] {
        let year = &date[..4];
        let order = documents.next_id(&format!("order:{date}")).await?;
        let invoice = documents.next_id(&format!("invoice:{year}")).await?;
        println!("ORD-{date}-{order:03} INV-{year}-{invoice:04}");
    }
    client.shutdown().await;
    Ok(())
}

//! Start here. This is the README's program, which takes one ID from the store that `LSEQ_STORE`
//! names.
//!
//!     export LSEQ_STORE=sqlite:ids.db
//!     cargo lseq create orders
//!     cargo run --example readme

#![expect(clippy::print_stdout, reason = "examples print their results")]

#[tokio::main]
async fn main() -> Result<(), lamport_seq::Error> {
    let client = lamport_seq::Client::from_env().await?;
    let orders = client.sequence("orders").await?;
    println!("{}", orders.next_id().await?);
    Ok(())
}

//! Generates Snowflake-style IDs from the wall clock and a leased worker number.
//!
//!     cargo run --example snowflake
//!     LSEQ_STORE=cassandra://127.0.0.1/shop cargo run --example snowflake -- 1000000

#![expect(clippy::print_stdout, reason = "examples print their results")]

use std::error::Error;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use lamport_seq::{Client, WorkerId};

/// The maximum number of concurrent workers.
const WORKERS: u32 = 16;

const WORKER_BITS: u32 = 10;
const COUNTER_BITS: u32 = 12;

/// Each ID consists of the Unix time in milliseconds, a 10-bit worker number and a 12-bit counter.
struct Snowflake {
    worker: i64,
    last: i64,
}

impl Snowflake {
    /// Returns the next ID, or `None` if this millisecond is exhausted or the clock moved backward.
    fn next(&mut self) -> Option<i64> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
        let first = i64::try_from(now.as_millis()).ok()? << (WORKER_BITS + COUNTER_BITS)
            | self.worker << COUNTER_BITS;

        let id = first.max(self.last + 1);
        if id >> COUNTER_BITS != first >> COUNTER_BITS {
            return None;
        }
        self.last = id;
        Some(id)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let count: u32 = std::env::args().nth(1).map_or(Ok(3), |count| count.parse())?;
    let url = std::env::var("LSEQ_STORE").unwrap_or_else(|_| "sqlite:orders.db".to_owned());
    let client = Client::connect(url).create(true).await?;

    // A crashed process's number becomes available again after the TTL.
    let worker =
        WorkerId::acquire(client.store(), "snowflake", WORKERS).ttl(Duration::from_secs(5)).await?;
    let mut ids = Snowflake { worker: worker.number().into(), last: 0 };

    for _ in 0..count {
        let id = loop {
            match ids.next() {
                Some(id) => break id,
                None => tokio::time::sleep(Duration::from_millis(1)).await,
            }
        };

        // Check the lease after generating the ID, which proves that it was held at the ID's time.
        if worker.remaining().is_zero() {
            return Err("lease lost: another process may be using this worker number".into());
        }
        println!("{id}");

        // Stands in for the application's work.
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    worker.into_lease().release().await?;
    Ok(())
}

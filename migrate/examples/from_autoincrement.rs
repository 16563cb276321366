//! Takes a SQLite application from an autoincrement column to a sequence. It needs no server:
//!
//! ```sh
//! cargo run -p lamport-seq-migrate --example from_autoincrement
//! ```

#![expect(clippy::print_stdout, reason = "the example shows its IDs")]

use std::error::Error;
use std::time::Duration;

use lamport_seq::Client;
use lamport_seq_migrate::{
    Change, Cutover, Discover, Plan, Seed, Source, SourceOptions, cutover, discover, fence, seed,
    verify,
};
use rusqlite::Connection;

/// How long a step watches the application's inserts. In production, allow at least 10 seconds.
const MEASURE: Duration = Duration::from_millis(100);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let path = |name| directory.path().join(name);
    let url = |name| format!("sqlite:{}", path(name).display());

    let shop = Connection::open(path("shop.db"))?;
    shop.execute_batch("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)")?;
    println!("the old release inserts order {}", insert(&shop, None)?);

    // The plan sets a boundary for each column. In production, review it and commit it.
    let mut source = Source::connect(&url("shop.db"), SourceOptions::default()).await?;
    let options = Discover { measure: MEASURE, ..Discover::default() };
    discover(&mut source, options).await?.write(&path("plan.toml"))?;
    let mut plan = Plan::read(&path("plan.toml"), Duration::from_secs(10))?;

    // The sequence starts beyond the boundary, and the fence keeps the old release before it.
    let client = Client::connect(url("ids.db")).create(true).await?;
    let store = client.store();
    let options = Seed { execute: true, ..Seed::default() };
    seed(&mut plan, &mut source, store, options).await?.into_result()?;
    let change = Change { execute: true, ..Change::default() };
    fence(&plan, &mut source, store, change, MEASURE).await?.into_result()?;
    verify(&plan, &mut source, store).await?.into_result()?;
    println!("the old release inserts order {}", insert(&shop, None)?);

    // Once the old release has stopped, the table accepts only rows that bring their own ID.
    let options = Cutover { over: MEASURE, ..Cutover::default() };
    let report = cutover(&plan, &mut source, store, change, &options).await?;
    report.map_err(|problems| format!("nothing was closed: {problems:?}"))?.into_result()?;
    assert!(insert(&shop, None).is_err());

    let orders = client.sequence("orders").await?;
    println!("the new release inserts order {}", insert(&shop, Some(orders.next_id().await?))?);
    Ok(())
}

/// Inserts an order and returns its ID. Without `id`, SQLite chooses one.
fn insert(shop: &Connection, id: Option<i64>) -> rusqlite::Result<i64> {
    shop.execute("INSERT INTO orders (id) VALUES (?)", [id])?;
    Ok(shop.last_insert_rowid())
}

#[test]
fn runs_to_the_end() -> Result<(), Box<dyn Error>> {
    main()
}

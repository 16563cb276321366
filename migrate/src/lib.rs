//! Migrates auto-increment columns in PostgreSQL, MySQL, MariaDB or SQLite to [`lamport_seq`]
//! sequences.
//!
//! A [`Plan`] sets a boundary for each ID column. The source database issues IDs up to the
//! boundary, and the target sequence issues those beyond it. Each function below implements one
//! `lseq migrate` step; `docs/guides/moving-to-cassandra.md` has the procedure, and the example
//! `from_autoincrement` follows it.
//!
//! | Step | Source | Store |
//! |---|---|---|
//! | [`discover()`]: finds ID columns and proposes a plan | reads | |
//! | [`extend()`]: adds new ID columns to a plan, as `discover --add-to` does | reads | |
//! | [`seed()`]: creates the sequences, or advances them to the boundary | reads | writes |
//! | [`fence()`]: makes the source enforce the boundary | writes | reads |
//! | [`verify()`]: checks that the plan is complete and prevents duplicates | reads | reads |
//! | [`watch()`]: reports the source's remaining headroom | reads | |
//! | [`add_headroom()`]: gives the source more IDs, as `lseq migrate extend` does | writes | writes |
//! | [`cutover()`]: stops the source from issuing IDs | writes | reads |
//! | [`rollback()`]: resumes the source beyond every reserved ID | writes | writes |
//!
//! [`discover_with()`] takes the [`Decisions`] that the command has as `--rows`, `--counter` and
//! similar options, and [`connect_shards()`] connects to several sources.
//!
//! A step that fails for only some sequences returns a [`Report`], so call [`Report::into_result`].
//! Every step is idempotent, so a deployment program can run it repeatedly:
//!
//! ```no_run
//! use lamport_seq::Client;
//! use lamport_seq_migrate::{Plan, Source, SourceOptions, verify};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect("cassandra://127.0.0.1/shop").await?;
//! let url = "postgres://shop@127.0.0.1/shop";
//! let mut source = Source::connect(url, SourceOptions::default()).await?;
//! let plan = Plan::read("plan.toml".as_ref(), std::time::Duration::from_secs(10))?;
//! verify(&plan, &mut source, client.store()).await?.into_result()?;
//! # Ok(())
//! # }
//! ```

// # Terms
//
// Suppose that the PostgreSQL sequence `orders_id_seq` fills `orders.id`, and has reached 900.
//
// In the source, which is the database being migrated:
//
// - A *counter* generates IDs. It is a sequence object, as here, the `AUTO_INCREMENT` value of a
//   table, or a *counter table*, in which the application keeps its next ID. A *pool* is the IDs
//   that the application takes from a counter at once.
// - A *key* is an ID column. Its *path* is `[schema, table, column]`.
// - A *supply* is a counter with the keys that it feeds: `orders_id_seq` and `orders.id`. Either
//   part can be absent.
// - A *survey* is a scan of the schema. It describes each supply in a `Found`.
// - A *reading* has the value of a supply's counter and its furthest stored ID. The further of the
//   two is the *high-water mark*, 900. *Further* and *beyond* mean greater, or less if IDs descend.
// - A *shard* is one database of the source. Most sources have only one.
//
// In the plan:
//
// - An *entry* (`Planned`) pairs a supply with its *target*, the sequence in the store that
//   replaces it. A *target ID* is one that this sequence issues.
// - The *boundary* (`last_of_source`) is the last ID that the source may issue. If it is 1000, the
//   target starts at 1001, and the source has a *headroom* of 100 IDs.
// - `extend` reserves another *range* for the source from the target, such as 5001 to 6000. The
//   boundary moves to 6000, and the target's IDs from 1001 to 5000 are a *gap*.
// - An entry is *accepted* if the operator has stated why it is safe although the schema cannot
//   prove it.
//
// What the steps do to the source:
//
// - A *fence* enforces the boundary. A *counter fence* only stops the counter there. A *table
//   fence* rejects every row beyond it, including those with target IDs.
// - A counter is *open* until `cutover` *closes* it, after which it issues no IDs. A *seal* keeps
//   it closed even if it is reset. `rollback` *reopens* it beyond the target's IDs.
// - A *limit* (`Limit`) is the state that a step asks for: fenced, extended, closed or reopened. It
//   *holds* if no statement is needed to reach that state.

mod direction;
mod error;
mod plan;
mod rules;
mod sequences;
mod source;
mod steps;
mod supply;

pub use self::error::{Error, ErrorKind};
pub use self::plan::{Plan, Planned, Rows, Scope, Sharding};
pub use self::rules::Decisions;
pub use self::sequences::{Placed, Target, Targeted, verify_targets};
pub use self::source::{Identity, Progress, Source, SourceOptions, connect_shards};
pub use self::steps::{
    Change, Closed, Cutover, Discover, Discovery, Extended, Fenced, Headroom, Measured, Problem,
    Report, Returned, Seed, Seeded, Verified, Watched, add_headroom, cutover, cutover_with,
    discover, discover_with, extend, extend_with, fence, rollback, seed, verify, watch,
};
pub use self::supply::{ColumnPath, CounterPath, Fence, Supply};

/// Items for `lseq`. They are not covered by the compatibility policy.
#[doc(hidden)]
pub mod __private {
    pub use crate::plan::{is_clock, source_ends, stated_rows};
    pub use crate::rules::{assumptions, is_enforced, tables};
    pub use crate::source::locks;
    pub use crate::steps::{extension_warnings, is_low, rollback_warnings, verify_with_warnings};
}

/// Parser entry points for the fuzz targets in `verification/fuzz/`.
#[cfg(fuzzing)]
pub mod fuzzing {
    /// Parses a plan and returns the error, if any.
    pub fn plan(text: &str) -> Option<String> {
        crate::Plan::parse(text).err().map(|error| error.0)
    }

    /// Analyzes a trigger body in every dialect and returns the number of findings.
    pub fn trigger(text: &str) -> usize {
        crate::source::count_findings(text)
    }

    /// Parses the part of a server's URL after the scheme, for each driver.
    pub fn server_url(text: &str) {
        use lamport_seq::__private::sql::ServerUrl;
        use lamport_seq::__private::text::has_password;

        for scheme in ["postgres", "mysql"] {
            let url = format!("{scheme}:{text}");
            drop((has_password(&url), ServerUrl::parse(&url)));
        }
    }

    /// Parses a CSV source and returns the error, if any.
    pub fn list(text: &str) -> Option<String> {
        crate::source::problem_of_list(text)
    }
}

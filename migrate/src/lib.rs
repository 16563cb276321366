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

// `docs/glossary.md` defines the terms of a migration. Others are explained on the type that
// represents them, such as `Supply`, `Survey`, `Reading` and `Limit`. This crate uses "key" as SQL
// does, for a column that identifies the rows of a table.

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

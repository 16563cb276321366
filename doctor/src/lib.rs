//! Checks a [`lamport_seq`] store for risks of duplicate IDs and outages, and suggests fixes.
//!
//! **This crate is internal to `lseq`.** Its API can change in any release.
//!
//! IDs are unique only as long as no replica loses an acknowledged write. [`examine()`] looks for
//! that risk in the node settings, the keyspace and the data on each replica. `lseq doctor` prints
//! the findings, and `docs/reference/doctor.md` explains them. `docs/glossary.md` and
//! `docs/design.md` define the terms.
//!
//! All checks are read-only and independent. A check that cannot read its input never passes. It is
//! reported as [`Level::Unseen`], except that an unread commit log mode or Paxos variant counts as
//! the server's default.
//!
//! ```no_run
//! use lamport_seq::__private::connect_store;
//! use lamport_seq_doctor::{Level, Options, examine};
//!
//! # async fn example() -> Result<(), lamport_seq::Error> {
//! let store = connect_store("cassandra://127.0.0.1/shop").await?;
//! let report = examine(&store, Options::default()).await?;
//! for finding in report.findings.iter().filter(|finding| finding.level == Level::Danger) {
//!     eprintln!("{}: {}\n{}", finding.id, finding.problem, finding.how);
//! }
//! # Ok(())
//! # }
//! ```

mod checks;
mod facts;
mod finding;
mod format;
mod metrics;
pub mod prometheus;
mod read;
mod report;

pub use lamport_seq::__private::spelling;

pub use self::checks::ids;
pub use self::finding::{Finding, Level};
pub use self::metrics::NO_ANSWER;
pub use self::read::examine_configured;
pub use self::read::{Options, before_use, examine, examine_with_data};
pub use self::report::{Report, Usage, Verdict};

//! Measures the throughput, latency and store load of [`lamport_seq`].
//!
//! **This crate is internal to `lseq`.** Its API can change in any release.
//!
//! This crate implements `lseq bench`. `docs/guides/benchmarking.md` explains the results.
//!
//! A [`Plan`] runs one trial per round for each [`Mode`] and client count. Trials run in child
//! processes, usually the same program started with a flag that makes it run a [`Worker`].
//! A [`KeyPlan`] measures per-key sequences.
//!
//! ```no_run
//! use std::process::Command;
//!
//! use lamport_seq::__private::connect_store;
//! use lamport_seq::Catalog;
//! use lamport_seq_bench::{Mode, Plan, Subjects, Target, Worker, table};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let store = connect_store("sqlite:ids.db").await?;
//! if std::env::args_os().any(|argument| argument == "--measure") {
//!     let worker = Worker::new()?;
//!     if let Err(error) = worker.measure(Target::Store(store)).await {
//!         worker.fail(&error.to_string())?;
//!     }
//!     return Ok(());
//! }
//! let plan = Plan { modes: vec![Mode::Reserve, Mode::Buffered], ..Plan::default() };
//! let catalog = Catalog::new(&store);
//! let mut subjects = Subjects::create(&catalog, None, &plan.modes).await?;
//! let program = std::env::current_exe()?;
//! let worker = || {
//!     let mut command = Command::new(&program);
//!     command.arg("--measure");
//!     command
//! };
//! let outcome = plan.run(&mut subjects, &worker, &mut |_| {});
//! subjects.drop(&catalog).await;
//! println!("{}", table(&outcome?.rows));
//! # Ok(())
//! # }
//! ```

mod environment;
mod error;
mod mode;
mod per_key;
mod plan;
mod process;
mod results;
mod subjects;
mod workload;

pub use self::environment::{Fact, cluster, machine};
pub use self::error::Error;
pub use self::mode::Mode;
pub use self::per_key::{KeyOutcome, KeyPlan};
pub use self::plan::{Outcome, Plan, Progress};
pub use self::process::{Target, Worker};
pub use self::results::{Row, page, table};
pub use self::subjects::Subjects;

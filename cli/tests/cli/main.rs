//! The command, through its binary: exit code, standard output and standard error, as a person reads them.
#![expect(clippy::unwrap_used, reason = "tests: a panic is the message")]

mod alloc;
mod bad_input;
#[cfg(feature = "bench")]
mod bench;
mod check;
mod crowd;
mod doctor;
mod env;
mod explain;
mod failures;
mod help;
#[cfg(unix)]
mod lease;
mod live;
#[cfg(feature = "migrate")]
mod migrate;
mod output;
mod outside;
mod readme;
mod released;
mod sequences;
#[cfg(all(unix, feature = "serve"))]
mod serve;
mod settings;
mod version;
#[cfg(feature = "migrate")]
mod write_skew;

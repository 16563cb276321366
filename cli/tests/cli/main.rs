//! The command, through its binary: exit code, standard output and standard error, as a person reads them.
#![expect(clippy::unwrap_used, reason = "tests: a panic is the message")]

mod alloc;
mod bad_input;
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
mod migrate;
mod on_duty;
mod output;
mod outside;
mod readme;
mod released;
mod sequences;
#[cfg(unix)]
mod serve;
mod settings;
mod version;

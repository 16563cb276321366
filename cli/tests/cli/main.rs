//! End-to-end tests of the `lseq` binary: exit codes, standard output and standard error.
#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod alloc;
mod bad_input;
#[cfg(feature = "bench")]
mod bench;
mod check;
mod concurrency;
mod create;
mod doctor;
mod dry_run;
mod env;
mod explain;
mod failures;
#[cfg(all(target_os = "linux", feature = "serve"))]
mod first_block;
mod fixtures;
mod headroom;
mod help;
#[cfg(all(target_os = "linux", feature = "migrate", feature = "serve"))]
mod hints;
mod init;
mod input_normalization;
#[cfg(target_os = "linux")]
mod lease;
#[cfg(unix)]
mod library;
mod live;
#[cfg(feature = "migrate")]
mod migrate;
mod mock;
#[cfg(all(unix, feature = "migrate", feature = "serve"))]
mod operator;
mod output;
mod per_key;
mod readme;
mod recover;
#[cfg(all(unix, feature = "bench", feature = "migrate", feature = "serve", feature = "tls"))]
mod reference;
mod registration;
mod released;
#[cfg(feature = "migrate")]
mod seeds;
mod sequences;
#[cfg(all(unix, feature = "serve"))]
mod serve;
mod servers;
mod settings;
#[cfg(target_os = "linux")]
mod starting_node;
mod status_line;
mod store_status;
#[cfg(unix)]
mod throwaway_node;
mod undamaged;
mod watermarks;
#[cfg(feature = "migrate")]
mod write_skew;
mod wrong_store;

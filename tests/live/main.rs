//! Tests against a real cluster. `cargo xtask test` starts one. To use your own:
//!
//! ```sh
//! export LSEQ_TEST_CASSANDRA=127.0.0.1,127.0.0.2,127.0.0.3
//! cargo test --test live -- --ignored live
//! ```

mod conformance;
mod cql;
mod examples;
mod faults;
mod gapless;
mod lease;
mod naive_client;
mod outages;
mod per_key;
mod protection;
mod proxy;
mod scan;
mod stops;
mod support;
mod waiting_list;
mod watermarks;

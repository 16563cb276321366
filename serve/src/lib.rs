//! Serves [`lamport_seq`] IDs over the Redis, PostgreSQL and HTTP protocols.
//!
//! **This crate is internal to `lseq`.** Its API can change in any release.
//!
//! This crate implements `lseq serve`. See `docs/guides/recipes.md` for client examples.
//!
//! ```no_run
//! use lamport_seq::__private::connect_store;
//! use lamport_seq_serve::{Config, Options, Server};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let store = connect_store("cassandra://127.0.0.1/shop").await?;
//! let options = Options { redis: Some("127.0.0.1:7379".parse()?), ..Options::default() };
//! let config = Config::new(options).password_file("/run/secrets/serve");
//! let server = Server::bind_with(store, config).await?;
//! server.run(std::future::pending()).await;
//! # Ok(())
//! # }
//! ```
//!
//! Internally, `redis`, `postgres` and `http` decode requests and encode responses, `ids`
//! allocates, and `net` manages connections. `docs/glossary.md` and `docs/design.md` define the
//! terms.

mod background;
mod config;
mod credentials;
mod error;
mod http;
mod ids;
mod memory;
mod net;
mod options;
mod pipeline;
mod postgres;
mod random;
mod redis;
mod server;
mod shared;

pub use self::config::Config;
pub use self::credentials::ReloadHandle;
pub use self::error::Error;
pub use self::options::{Answers, Options, TlsFiles, View};
pub use self::server::Server;

/// Parser entry points for the fuzz targets.
#[cfg(fuzzing)]
pub mod fuzzing {
    /// Returns the number of Redis requests in `bytes`.
    pub fn redis(bytes: &[u8]) -> usize {
        crate::redis::count_requests(bytes)
    }

    /// Returns whether any part of an HTTP request is valid.
    pub fn http(path: &str, query: &str, authorization: &[u8]) -> bool {
        crate::http::parse(path, query, authorization)
    }

    /// Returns the number of PostgreSQL messages in `bytes`.
    pub fn postgres(bytes: &[u8]) -> usize {
        crate::postgres::count_messages(bytes)
    }

    /// Decodes and casts a PostgreSQL parameter, and panics if the result is inconsistent.
    pub fn parameter(types: [u8; 2], bytes: &[u8]) {
        crate::postgres::check_parameter(types, bytes);
    }

    /// Parses SQL and returns the error message, if any.
    pub fn sql(text: &str) -> Option<String> {
        crate::postgres::parse_error(text)
    }
}

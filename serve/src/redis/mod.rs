//! The Redis protocol (RESP2 and RESP3).
//!
//! `request` frames input in place, `command` parses it, and `session` replies immediately where it
//! can. `connection` runs the I/O loop and passes each `async_command` to the pipeline.

mod async_command;
mod command;
mod connection;
mod error;
mod reply;
mod request;
mod session;
mod transaction;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::io::AsyncWriteExt as _;

use self::connection::Connection;
use self::session::Session;
use crate::net::{Context, Protocol, Served, Stream, Wire};
use crate::shared::Shared;

/// The Redis protocol handler.
pub(crate) struct Redis {
    shared: Shared,
    clients: AtomicU64,
}

impl Redis {
    pub(crate) fn new(shared: Shared) -> Self {
        Self { shared, clients: AtomicU64::new(1) }
    }
}

impl Protocol for Redis {
    fn name(&self) -> &'static str {
        "redis"
    }

    fn serve_connection(&self, stream: Stream, context: Arc<Context>) -> Served<'_> {
        Box::pin(async move {
            let stream = self.shared.accept_tls(stream).await?;
            let id = self.clients.fetch_add(1, Ordering::Relaxed);
            let session = Session::new(self.shared.clone(), context.clone(), id);
            let mut connection = Connection { wire: Wire::new(stream, context), session };
            let served = connection.serve().await;
            connection.wire.close().await;
            served
        })
    }

    fn serve_overflow(&self, mut stream: Stream, context: Arc<Context>) -> Served<'_> {
        Box::pin(async move {
            context.count_rejection();
            // Some clients retry on this exact message. TLS clients see a failed handshake instead.
            stream.write_all(b"-ERR max number of clients reached\r\n").await
        })
    }
}

/// Parses `bytes` as the server would, and returns the number of requests.
#[cfg(any(test, fuzzing))]
pub(crate) fn count_requests(mut bytes: &[u8]) -> usize {
    let mut count = 0;
    while let Ok(Some((arguments, length))) = request::Arguments::read(bytes) {
        if let Err(error) = command::Command::read(arguments) {
            let mut response = Vec::new();
            reply::error(&mut response, &error);
            assert_eq!(response.iter().position(|byte| *byte == b'\n'), Some(response.len() - 1));
        }
        bytes = &bytes[length..];
        count += 1;
    }
    count
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn word() -> impl Strategy<Value = String> {
        let known = [
            "incr", "INCRBY", "get", "MGET", "ttl", "ping", "HELLO", "3", "auth", "SETNAME",
            "select", "0", "-1", "MULTI", "client", "id", "set", "EXPIRE", "SETNX", "nx", "EX",
        ];
        prop_oneof![prop::sample::select(known.to_vec()).prop_map(str::to_owned), "\\PC{1,20}"]
    }

    proptest! {
        #[test]
        fn error_replies_are_single_lines(words in vec(word(), 0..6)) {
            let strings = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
            let request = format!("*{}\r\n{}", words.len(), strings.collect::<String>());
            prop_assert_eq!(count_requests(request.as_bytes()), 1);
        }
    }
}

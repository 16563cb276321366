//! A server on ports that are free, over a store in memory, as clients see it.
#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod ends;
mod http;
mod postgres;
mod redis;
mod tls;

use std::net::SocketAddr;

use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, StoreHandle};
use lamport_seq_serve::{Answers, Options, Server, View};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// The view that Hibernate asks for blocks of `orders`.
fn orders_seq() -> View {
    let [name, sequence] = ["orders_seq", "orders"].map(|name| name.parse().unwrap());
    View { name, sequence, block: 10, answers: Answers::Last }
}

/// A server that runs until it is stopped or dropped.
struct Running {
    store: StoreHandle,
    redis: SocketAddr,
    postgres: SocketAddr,
    http: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    server: JoinHandle<()>,
}

impl Running {
    /// With the sequence `orders`, and otherwise as `options` say. It does not linger.
    async fn start(options: Options) -> Self {
        Self::over(StoreHandle::new(MemoryStore::new()), options).await
    }

    /// Over a store of the test's own.
    async fn over(store: StoreHandle, options: Options) -> Self {
        Catalog::new(&store).create_if_missing("orders", Definition::default()).await.unwrap();
        let free = "127.0.0.1:0".parse().ok();
        let options = Options {
            redis: options.redis.or(free),
            postgres: options.postgres.or(free),
            http: options.http.or(free),
            linger: std::time::Duration::ZERO,
            ..options
        };
        let server = Server::bind(store.clone(), options).await.unwrap();
        let (redis, postgres, http) = (server.redis(), server.postgres(), server.http());
        let (stop, stopped) = oneshot::channel();
        let server = tokio::spawn(server.run(async {
            let _ = stopped.await;
        }));
        let [redis, postgres, http] = [redis, postgres, http].map(Option::unwrap);
        Self { store, redis, postgres, http, stop: Some(stop), server }
    }

    /// Tells it to stop, and waits until it has.
    async fn stop(mut self) {
        drop(self.stop.take());
        self.server.await.unwrap();
    }
}

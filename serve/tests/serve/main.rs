//! Integration tests that run a server on ephemeral ports with an in-memory store.
#![expect(clippy::unwrap_used, reason = "test helpers panic on failure")]

mod http;
mod keys;
mod lifecycle;
mod pipeline;
mod postgres;
mod redis;
mod reload;
mod slots;
mod tasks;
mod tls;

use std::net::SocketAddr;

use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, DefinitionBuilder, StoreHandle};
use lamport_seq_serve::{Answers, Config, Options, Server, View};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// Returns a Hibernate-style block view of `orders`.
fn orders_seq() -> View {
    let [name, sequence] = ["orders_seq", "orders"].map(|name| name.parse().unwrap());
    View { name, sequence, block: 10, answers: Answers::Last }
}

/// A server that runs until it is stopped or dropped.
struct TestServer {
    store: StoreHandle,
    redis: SocketAddr,
    postgres: SocketAddr,
    http: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    server: JoinHandle<()>,
}

impl TestServer {
    /// Starts a server with the sequence `orders` and no linger period.
    async fn start(options: Options) -> Self {
        Self::with_store(StoreHandle::new(MemoryStore::new()), options).await
    }

    /// Starts a server on the given store.
    async fn with_store(store: StoreHandle, options: Options) -> Self {
        Self::launch(store, options, |config| config).await
    }

    /// Starts a server with additional settings.
    async fn with_config(options: Options, configure: impl FnOnce(Config) -> Config) -> Self {
        Self::launch(StoreHandle::new(MemoryStore::new()), options, configure).await
    }

    async fn launch(
        store: StoreHandle,
        options: Options,
        configure: impl FnOnce(Config) -> Config,
    ) -> Self {
        Catalog::new(&store).create_if_missing("orders", Definition::default()).await.unwrap();
        let free = "127.0.0.1:0".parse().ok();
        let options = Options {
            redis: options.redis.or(free),
            postgres: options.postgres.or(free),
            http: options.http.or(free),
            linger: std::time::Duration::ZERO,
            ..options
        };
        let config = configure(Config::new(options).install_recorder(true));
        let server = Server::bind_with(store.clone(), config).await.unwrap();
        let (redis, postgres, http) = (server.redis(), server.postgres(), server.http());
        let (stop, stopped) = oneshot::channel();
        let server = tokio::spawn(server.run(async {
            let _ = stopped.await;
        }));
        let [redis, postgres, http] = [redis, postgres, http].map(Option::unwrap);
        Self { store, redis, postgres, http, stop: Some(stop), server }
    }

    /// Creates a sequence directly in the server's store.
    async fn create(&self, name: &str, definition: DefinitionBuilder) {
        Catalog::new(&self.store).create(name, definition.build().unwrap()).await.unwrap();
    }

    /// Shuts the server down and waits for it to finish.
    async fn stop(mut self) {
        drop(self.stop.take());
        self.server.await.unwrap();
    }
}

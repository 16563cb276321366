//! Server startup and graceful shutdown.

use std::net::SocketAddr;
use std::sync::Arc;

use lamport_seq::__private::BoxFuture;
use lamport_seq::StoreHandle;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

use crate::error::Error;
use crate::http::Http;
use crate::ids::Ids;
use crate::net::{Stage, Stages, Threads, Tls, listen};
use crate::options::Options;
use crate::password::Password;
use crate::postgres::Postgres;
use crate::redis::Redis;
use crate::shared::Shared;

/// A server whose sockets are bound. Call [`run`](Self::run) to start serving.
pub struct Server {
    shared: Shared,
    redis: Option<TcpListener>,
    postgres: Option<TcpListener>,
    http: Option<TcpListener>,
    threads: Arc<Threads>,
    stage: watch::Sender<Stage>,
    stages: Stages,
}

impl Server {
    /// Listens where `options` say. Clients wait until the server runs.
    pub async fn bind(store: StoreHandle, options: Options) -> Result<Self, Error> {
        options.check()?;
        let ids = Arc::new(Ids::new(store, &options));
        if let Some(error) = ids.view_name_conflict().await {
            return Err(Error::Option(error.to_string()));
        }
        let tls = options.tls.as_ref().map(Tls::read).transpose()?;
        let password = options.password.clone().map(Password::new).map(Arc::new);
        let redis = bind(options.redis).await?;
        let postgres = bind(options.postgres).await?;
        let http = bind(options.http).await?;
        let threads = Threads::start(options.threads).map(Arc::new).map_err(Error::Threads)?;
        let (stage, stages) = Stages::new();
        let shared = Shared { ids, password, tls, options: Arc::new(options) };
        Ok(Self { shared, redis, postgres, http, threads, stage, stages })
    }

    /// Returns the bound Redis address, with the actual port if port 0 was requested.
    pub fn redis(&self) -> Option<SocketAddr> {
        address(self.redis.as_ref())
    }

    /// Returns the bound PostgreSQL address.
    pub fn postgres(&self) -> Option<SocketAddr> {
        address(self.postgres.as_ref())
    }

    /// Returns the bound HTTP address.
    pub fn http(&self) -> Option<SocketAddr> {
        address(self.http.as_ref())
    }

    /// Serves until `stop` completes, then shuts down gracefully: the server reports not ready for
    /// [`linger`](Options::linger), stops accepting, and closes each connection after its current
    /// request or after ten seconds.
    ///
    /// IDs that are still buffered are burned and logged.
    pub fn run<'a>(self, stop: impl Future<Output = ()> + Send + 'a) -> BoxFuture<'a, ()> {
        Box::pin(self.serve(Box::pin(stop)))
    }

    async fn serve(self, stop: BoxFuture<'_, ()>) {
        let Self { shared, redis, postgres, http, threads, stage, stages } = self;
        let places = Arc::new(Semaphore::new(shared.options.connections));
        let mut listeners = JoinSet::new();
        if let Some(socket) = redis {
            let redis = Redis::new(shared.clone());
            listeners.spawn(listen(socket, redis, threads.clone(), places.clone(), stages.clone()));
        }
        if let Some(socket) = postgres {
            let postgres = Postgres::new(shared.clone());
            listeners.spawn(listen(
                socket,
                postgres,
                threads.clone(),
                places.clone(),
                stages.clone(),
            ));
        }
        if let Some(socket) = http {
            let http = Http::new(shared.clone());
            listeners.spawn(listen(socket, http, threads.clone(), places, stages));
        }
        let ids = shared.ids.clone();
        let warm_up = tokio::spawn(async move { ids.warm_up().await });
        let is_up = async {
            let _ = warm_up.await;
            stage.send_replace(Stage::Serving);
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = stop => {}
            () = is_up => {}
        }
        tracing::info!(after = ?shared.options.linger, "stopping");
        stage.send_replace(Stage::Draining);
        tokio::time::sleep(shared.options.linger).await;
        stage.send_replace(Stage::Closing);
        while listeners.join_next().await.is_some() {}
        shared.ids.close().await;
    }
}

async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, Error> {
    let Some(address) = address else { return Ok(None) };
    let socket = TcpListener::bind(address).await;
    socket.map(Some).map_err(|source| Error::Listen { address, source })
}

fn address(socket: Option<&TcpListener>) -> Option<SocketAddr> {
    socket.and_then(|socket| socket.local_addr().ok())
}

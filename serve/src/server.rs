//! Binds the addresses, runs one listener for each protocol, and ends them in order.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use lamport_seq::{BoxFuture, StoreHandle};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::error::Error;
use crate::http::Http;
use crate::ids::Ids;
use crate::net::{LOGIN, Stage, Stages, Stream, Threads, Tls, listen};
use crate::options::Options;
use crate::password::Password;
use crate::postgres::Postgres;
use crate::redis::Redis;

/// What all protocols share.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) ids: Arc<Ids>,
    pub(crate) password: Option<Arc<Password>>,
    pub(crate) tls: Option<Tls>,
    pub(crate) options: Arc<Options>,
}

impl Shared {
    /// Begins TLS on a connection, where clients speak it from the start.
    pub(crate) async fn secured(&self, stream: Stream) -> io::Result<Stream> {
        match &self.tls {
            Some(tls) => timeout(LOGIN, tls.begin(stream)).await?,
            None => Ok(stream),
        }
    }
}

/// A server that listens, and answers as soon as it [runs](Self::run).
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
        if let Some(refusal) = ids.taken_name().await {
            return Err(Error::Option(refusal.to_string()));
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

    /// Where Redis clients are answered: the port that was found, if port 0 was asked for.
    pub fn redis(&self) -> Option<SocketAddr> {
        address(self.redis.as_ref())
    }

    /// Where PostgreSQL clients are answered.
    pub fn postgres(&self) -> Option<SocketAddr> {
        address(self.postgres.as_ref())
    }

    /// Where HTTP requests are answered.
    pub fn http(&self) -> Option<SocketAddr> {
        address(self.http.as_ref())
    }

    /// Answers clients until `stop` is ready, and ends then: it goes on for [`linger`](Options::linger) and says that it is
    /// not ready, takes no more connections, and ends each one between two requests, or after ten seconds.
    ///
    /// What is buffered in the end is burned, and logged.
    pub fn run<'a>(self, stop: impl Future<Output = ()> + Send + 'a) -> BoxFuture<'a, ()> {
        self.run_until(Box::pin(stop))
    }

    fn run_until(self, stop: BoxFuture<'_, ()>) -> BoxFuture<'_, ()> {
        Box::pin(self.serve(stop))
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
        stage.send_replace(Stage::Leaving);
        tokio::time::sleep(shared.options.linger).await;
        stage.send_replace(Stage::Ending);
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

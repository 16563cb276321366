//! Server startup and graceful shutdown.

use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{BoxFuture, boxed};
use lamport_seq::StoreHandle;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::background::Background;
use crate::config::Config;
use crate::credentials::{ReloadHandle, Reloader};
use crate::error::Error;
use crate::http::{Http, install_recorder};
use crate::ids::Ids;
use crate::memory::Budget;
use crate::net::{ConnectionLimits, Listener, Stage, Stages, Threads, describe_metrics};
use crate::options::Options;
use crate::postgres::Postgres;
use crate::redis::Redis;
use crate::shared::Shared;

/// How long connections may keep allocating from keys after the listeners close.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long connections then have to send their last responses.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A server whose sockets are bound. Call [`run`](Self::run) to start serving.
pub struct Server {
    shared: Shared,
    redis: Option<TcpListener>,
    postgres: Option<TcpListener>,
    http: Option<TcpListener>,
    threads: Arc<Threads>,
    reloader: Reloader,
    /// The failure of the first check of the store.
    failure: Option<lamport_seq::Error>,
}

impl Server {
    /// Binds the addresses in `options`. Clients wait until the server runs.
    ///
    /// If HTTP is enabled, running the server installs a global metrics recorder unless one exists.
    /// Use [`bind_with`](Self::bind_with) to avoid that.
    pub async fn bind(store: StoreHandle, options: Options) -> Result<Self, Error> {
        Self::bind_with(store, Config::new(options).install_recorder(true)).await
    }

    /// Loads the credentials and binds the addresses in `config`. Clients wait until the server
    /// runs.
    pub async fn bind_with(store: StoreHandle, config: Config) -> Result<Self, Error> {
        config.check()?;
        let options = &config.options;
        let ids = Arc::new(Ids::new(store, &config));
        if let Some(error) = ids.view_name_conflict().await {
            return Err(Error::Option(error.to_string()));
        }

        let reloader = Reloader::load(&config)?;
        let redis = bind(options.redis).await?;
        let postgres = bind(options.postgres).await?;
        let http = bind(options.http).await?;
        let threads = Threads::start(options.threads).map(Arc::new).map_err(Error::Threads)?;

        let failure = ids.client().await.err();
        let credentials = reloader.credentials.clone();
        let shared = Shared { ids, credentials, config: Arc::new(config) };
        Ok(Self { shared, redis, postgres, http, threads, reloader, failure })
    }

    /// Returns a handle that reloads the password and certificate, for example on SIGHUP.
    pub fn reload_handle(&self) -> ReloadHandle {
        self.reloader.handle.clone()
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
    /// requests or after ten seconds. A key's write in progress extends that by up to
    /// [`wait`](Options::wait).
    ///
    /// The server is not ready until it has checked the store once, which it retries every second.
    /// It is also not ready while a required watermark directory cannot be written.
    /// IDs that are still buffered at shutdown are burned and logged.
    pub fn run<'a>(self, stop: impl Future<Output = ()> + Send + 'a) -> BoxFuture<'a, ()> {
        Box::pin(async { self.serve(pin!(stop)).await })
    }

    /// Runs the listeners and the background work until `stop` completes, and then shuts down
    /// gracefully.
    #[boxed]
    async fn serve(self, stop: Pin<&mut (dyn Future<Output = ()> + Send)>) {
        let Self { shared, redis, postgres, http, threads, reloader, failure } = self;
        let config = &shared.config;
        if config.install_recorder && http.is_some() {
            install_recorder();
        }
        describe_metrics();

        let (stage, stages) = Stages::new();
        let listener = Listener {
            threads,
            limits: ConnectionLimits::new(config.options.connections),
            budget: Budget::new(config.client_memory),
            stages,
            idle_timeout: config.idle_timeout,
            tasks: shared.ids.tasks().clone(),
        };
        let mut listeners = JoinSet::new();
        if let Some(socket) = redis {
            listeners.spawn(listener.clone().run(socket, Arc::new(Redis::new(shared.clone()))));
        }
        if let Some(socket) = postgres {
            listeners.spawn(listener.clone().run(socket, Arc::new(Postgres::new(shared.clone()))));
        }
        if let Some(socket) = http {
            listeners.spawn(listener.clone().run(socket, Arc::new(Http::new(shared.clone()))));
        }

        // The set aborts these tasks if the server is dropped.
        let mut background = JoinSet::new();
        let work = Arc::new(Background::new(shared.ids.clone()));
        background.spawn(work.clone().run(reloader, failure));
        let announce_readiness = async {
            work.ready().await;
            stage.send_replace(Stage::Serving);
            // Never complete, so that only `stop` ends the `select!` below.
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = stop => {}
            () = announce_readiness => {}
        }

        tracing::info!(after = ?config.options.linger, "stopping");
        // Keep serving for `linger` while the readiness probe fails, so that load balancers can
        // send clients elsewhere. Then let the connections finish their requests, and abort those
        // that take too long.
        stage.send_replace(Stage::Draining);
        sleep(config.options.linger).await;
        stage.send_replace(Stage::Closing);
        background.spawn(abort_after_drain(shared.ids.clone(), stage));

        while listeners.join_next().await.is_some() {}
        background.shutdown().await;
        shared.ids.close().await;
    }
}

/// Gives the open connections time to finish, and then aborts them.
async fn abort_after_drain(ids: Arc<Ids>, stage: watch::Sender<Stage>) {
    sleep(DRAIN_TIMEOUT).await;
    // Aborting a request whose write was sent would leave a gap in the key's numbers.
    ids.finish_key_writes().await;
    sleep(RESPONSE_TIMEOUT).await;
    stage.send_replace(Stage::Aborting);
}

async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, Error> {
    let Some(address) = address else { return Ok(None) };
    let socket = TcpListener::bind(address).await;
    socket.map(Some).map_err(|source| Error::Listen { address, source })
}

fn address(socket: Option<&TcpListener>) -> Option<SocketAddr> {
    socket.and_then(|socket| socket.local_addr().ok())
}

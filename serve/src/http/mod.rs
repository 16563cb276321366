//! The HTTP API: IDs, probes, metrics and the status page.

mod auth;
mod creation;
mod diagnostics;
mod ids;
mod listing;
mod metrics;
mod page;
mod probes;
mod rate;
mod recorder;
mod request;
mod response;
mod route;
mod status;
mod waits;

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderName, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use lamport_seq::__private::concurrent::spawn_blocking;
use tokio::sync::Semaphore;
use tokio_io_timeout::TimeoutWriter;

use self::auth::Login;
use self::listing::ListingCache;
pub(crate) use self::recorder::install as install_recorder;
use self::response::{HttpError, JSON, Response, guarded, response};
use self::route::Route;
use self::status::Status;
use crate::memory::ALLOWANCE;
use crate::net::{Context, Protocol, Served, Stage, Stream, WRITE_TIMEOUT};
use crate::shared::Shared;

/// The maximum size of the request line and headers, in bytes.
const MAX_HEADER_BYTES: usize = 16 * 1024;
/// How many `/metrics` responses may be in memory. They are exempt from the client memory budget,
/// so that scrapes succeed when it is exhausted.
const MAX_SCRAPES: usize = 4;

/// The header with the identities of the store, and of the stores that it has replaced.
const STORE: HeaderName = HeaderName::from_static("lseq-store");

const OPEN_API: &str = include_str!("openapi.json");

/// The HTTP protocol handler.
pub(crate) struct Http {
    shared: Shared,
    status: Status,
    /// The stored sequences, for `/metrics`.
    listing: ListingCache,
    scrapes: Arc<Semaphore>,
}

/// The state of one HTTP connection.
struct Session {
    context: Arc<Context>,
    login: Login,
    /// Whether the connection is over the limit, and may only make one monitoring request.
    is_overflow: bool,
}

impl Http {
    pub(crate) fn new(shared: Shared) -> Self {
        let status = Status::new(&shared);
        let listing = ListingCache::new(shared.ids.clone(), metrics::LISTING_TTL);
        Self { shared, status, listing, scrapes: Arc::new(Semaphore::new(MAX_SCRAPES)) }
    }

    async fn prepare(&self, stream: Stream) -> io::Result<TokioIo<Stream>> {
        let mut stream = TimeoutWriter::new(self.shared.accept_tls(stream).await?);
        stream.set_timeout(Some(WRITE_TIMEOUT));
        Ok(TokioIo::new(Box::new(Box::pin(stream))))
    }

    /// Handles one request: dispatches it, logs and counts the result, and adds the headers that
    /// all responses share.
    async fn respond(&self, request: Request<Incoming>, session: &Session) -> Response {
        session.context.requests.increment(1);
        if !self.shared.has_password() {
            session.context.set_authenticated();
        }

        let stage = session.context.stages.now();
        let id = request::id(request.headers());
        let method = request.method().clone();
        let uri = request.uri().clone();
        // A client may send a nonce, which is echoed so that it can detect a replayed response.
        let (admitted, nonce) = match request::nonce(request.headers()) {
            Ok(nonce) => (self.admit(&request, session), nonce),
            Err(error) => (Err(error), None),
        };
        let names_store = admitted.as_ref().is_ok_and(Route::is_of_sequence);
        let result = match admitted {
            Ok(route) => self.dispatch(route, request, session, stage).await,
            Err(error) => Err(error),
        };
        let mut response = result.unwrap_or_else(HttpError::into_response);

        if names_store && let Some(identity) = self.shared.ids.identity.text() {
            let value = HeaderValue::from_str(&identity).expect("UUIDs are valid in a header");
            response.headers_mut().insert(STORE, value);
        }

        let status = response.status();
        let path = uri.path();
        tracing::debug!(request = ?id, %method, path, status = status.as_u16(), "request handled");
        if status.is_client_error() || status.is_server_error() {
            session.context.count_error(status.as_str());
        }

        response.headers_mut().insert(request::ID, id);
        response.headers_mut().extend(nonce.map(|nonce| (request::NONCE, nonce)));

        // A connection that has not logged in, or is over the connection limit, ends at the login
        // timeout. That could happen just as the client reuses it, so tell the client to close it
        // now. The same applies when the server is shutting down.
        let may_stay_open = session.context.is_authenticated() && !session.is_overflow;
        if stage >= Stage::Draining || !may_stay_open {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    /// Runs the handler of a request's route.
    async fn dispatch(
        &self,
        route: Route,
        request: Request<Incoming>,
        session: &Session,
        stage: Stage,
    ) -> Result<Response, HttpError> {
        let Shared { ids, credentials, .. } = &self.shared;
        let context = &session.context;

        match route {
            Route::Ids(name) => {
                auth::check_origin(credentials, request.headers())?;
                let timeout = waits::client_timeout(request.headers())?;
                let requested = request::IdRequest::parse(request).await?;

                // If the allocation is still held back deliberately when the client is about to
                // time out, respond with the reason.
                let allocation = pin!(ids::allocate(ids, &name, &requested, &context.budget));
                let reason = || ids.waiting_for(&name).map(|cause| waits::for_ids(&name, cause));
                context.timed(waits::explain(allocation, timeout, reason)).await
            }
            Route::Sequence(name) if request.method() == Method::PUT => {
                Box::pin(self.create(&name, request)).await
            }
            Route::Sequence(name) => {
                let key = request::key(request.uri().query().unwrap_or_default())?;
                context.timed(ids::lookup(ids, &name, key.as_deref())).await
            }
            Route::Sequences => {
                let status = self.status.render(ids, stage).await;
                // The body counts against the client memory limit until it has been sent.
                let charge = context.budget.charge(status.len(), ALLOWANCE)?;
                Ok(response(StatusCode::OK, JSON, guarded(status, charge)))
            }
            Route::Alive => Ok(probes::alive()),
            Route::Ready => probes::ready(ids, stage),
            Route::Metrics => self.scrape(context, stage).await,
            Route::OpenApi => Ok(response(StatusCode::OK, JSON, OPEN_API)),
            Route::Page => Ok(page::render()),
        }
    }

    /// Responds to a request that creates a sequence if it is missing.
    async fn create(&self, name: &str, request: Request<Incoming>) -> Result<Response, HttpError> {
        let Shared { ids, credentials, config } = &self.shared;
        auth::check_origin(credentials, request.headers())?;
        if !config.allow_create {
            return Err(creation::not_allowed(name));
        }

        let timeout = waits::client_timeout(request.headers())?;
        let (head, body) = request.into_parts();
        let hint = "send an empty body, and put the definition in the URL: `?start=1000`";
        request::check_empty(body, hint).await?;

        let creation = creation::create(ids, name, head.uri.query().unwrap_or_default());
        waits::explain(creation, timeout, || Some(waits::for_creation(name))).await
    }

    /// Returns the route of a request, if this connection may use it with the request's method.
    fn admit(&self, request: &Request<Incoming>, session: &Session) -> Result<Route, HttpError> {
        let Shared { credentials, config, .. } = &self.shared;
        let context = &session.context;

        let route = Route::parse(request.uri().path());
        if session.is_overflow && !route.as_ref().is_ok_and(Route::is_monitoring) {
            context.count_rejection();
            return Err(HttpError::unavailable("too many connections"));
        }

        let route = route?;
        if !route.is_public(config.public_metrics) {
            session.login.check(credentials, request.headers(), context)?;
        }
        if !route.allows(request.method()) {
            return Err(route.wrong_method());
        }
        Ok(route)
    }

    /// Responds to a request for `/metrics`.
    async fn scrape(&self, context: &Context, stage: Stage) -> Result<Response, HttpError> {
        let stored = self.listing.get().await.sequences;
        let permit = self.scrapes.clone().acquire_owned().await;
        let ids = self.shared.ids.clone();
        let is_ready = probes::ready(&ids, stage).is_ok();
        let budget = context.budget.clone();

        // Rendering thousands of sequences would stall this thread's other clients.
        let body = spawn_blocking(move || {
            guarded(metrics::render(&ids, &stored, &budget, is_ready), permit)
        });
        let body = body.await.map_err(|error| HttpError::unavailable(error.to_string()))?;
        Ok(response(StatusCode::OK, metrics::CONTENT_TYPE, body))
    }
}

impl Protocol for Http {
    fn name(&self) -> &'static str {
        "http"
    }

    fn serve_connection(&self, stream: Stream, context: Arc<Context>) -> Served<'_> {
        Box::pin(async move {
            let stream = self.prepare(stream).await?;
            let mut stages = context.stages.clone();
            let session = &Session { context, login: Login::default(), is_overflow: false };
            let service = service_fn(|request| async move {
                Ok::<_, Infallible>(self.respond(request, session).await)
            });

            let server = server(self.shared.config.http_idle_timeout);
            let mut connection = pin!(server.serve_connection(stream, service));
            tokio::select! {
                done = connection.as_mut() => return done.map_err(io::Error::other),
                () = stages.reached(Stage::Closing) => {}
            }

            connection.as_mut().graceful_shutdown();
            connection.await.map_err(io::Error::other)
        })
    }

    fn serve_overflow(&self, stream: Stream, context: Arc<Context>) -> Served<'_> {
        Box::pin(async move {
            let stream = self.prepare(stream).await?;
            let session = &Session { context, login: Login::default(), is_overflow: true };
            let service = service_fn(|request| async move {
                Ok::<_, Infallible>(self.respond(request, session).await)
            });
            server(self.shared.config.http_idle_timeout)
                .serve_connection(stream, service)
                .await
                .map_err(io::Error::other)
        })
    }
}

/// Runs the request parsers for the fuzz target, and returns whether any accepted its input.
#[cfg(fuzzing)]
pub(crate) fn parse(path: &str, query: &str, authorization: &[u8]) -> bool {
    let password = auth::credentials(authorization).is_some();
    Route::parse(path).is_ok()
        | request::count(query).is_ok()
        | request::key(query).is_ok()
        | creation::parse(query).is_ok()
        | request::format(query, None).is_ok()
        | password
}

fn server(idle_timeout: Duration) -> http1::Builder {
    let mut server = http1::Builder::new();
    // The header timeout starts after the previous response, so it is also the idle timeout.
    server
        .timer(TokioTimer::new())
        .header_read_timeout(idle_timeout)
        .max_buf_size(MAX_HEADER_BYTES);
    // Queue bodies instead of copying them, so that each holds its memory charge until it is sent.
    server.writev(true);
    server
}

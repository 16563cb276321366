//! The HTTP API: IDs, probes, metrics and the status page.

mod auth;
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

use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::time::sleep;
use tokio_io_timeout::TimeoutWriter;

use self::response::{HttpError, Response};
use self::route::Route;
use self::status::Status;
use crate::net::{LOGIN_TIMEOUT, Protocol, Stage, Stages, Stream, WRITE_TIMEOUT};
use crate::shared::Shared;

/// How long a keep-alive connection may be idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum size of the request line and headers, in bytes.
const MAX_HEADER_BYTES: usize = 16 * 1024;

const OPEN_API: &str = include_str!("openapi.json");

/// The HTTP protocol handler.
pub(crate) struct Http {
    shared: Shared,
    status: Status,
}

impl Http {
    pub(crate) fn new(shared: Shared) -> Self {
        recorder::install();
        let status = Status::new(shared.ids.clone());
        Self { shared, status }
    }

    async fn prepare(&self, stream: Stream) -> io::Result<TokioIo<Stream>> {
        let mut stream = TimeoutWriter::new(self.shared.accept_tls(stream).await?);
        stream.set_timeout(Some(WRITE_TIMEOUT));
        Ok(TokioIo::new(Box::new(Box::pin(stream))))
    }

    async fn respond(&self, request: Request<Incoming>, stage: Stage) -> Response {
        let id = request::id(request.headers());
        let (method, uri) = (request.method().clone(), request.uri().clone());
        let mut response =
            self.dispatch(request, stage).await.unwrap_or_else(HttpError::into_response);
        let status = response.status();
        let path = uri.path();
        tracing::debug!(request = ?id, %method, path, status = status.as_u16(), "request handled");
        if status.is_client_error() || status.is_server_error() {
            let labels = [("protocol", "http".to_owned()), ("status", status.as_str().to_owned())];
            ::metrics::counter!("lamport_seq_server_errors_total", &labels).increment(1);
        }
        response.headers_mut().insert(request::ID, id);
        if stage >= Stage::Draining {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    async fn dispatch(
        &self,
        request: Request<Incoming>,
        stage: Stage,
    ) -> Result<Response, HttpError> {
        let route = Route::parse(request.uri().path())?;
        if !route.is_public() {
            auth::check(self.shared.password.as_deref(), request.headers())?;
        }
        let method = match *request.method() {
            // hyper omits the body in responses to HEAD.
            Method::HEAD => &Method::GET,
            ref method => method,
        };
        if *method != route.method() {
            return Err(route.wrong_method());
        }
        let ids = &self.shared.ids;
        match route {
            Route::Ids(name) => {
                auth::check_origin(request.headers())?;
                let requested = request::IdRequest::parse(request).await?;
                ids::allocate(ids, &name, &requested).await
            }
            Route::Sequence(name) => ids::lookup(ids, &name).await,
            Route::Sequences => Ok(self.status.render(ids, stage).await),
            Route::Alive => Ok(probes::alive()),
            Route::Ready => probes::ready(ids, stage),
            Route::Metrics => {
                let (ids, is_ready) = (ids.clone(), probes::ready(ids, stage).is_ok());
                // Rendering thousands of sequences would stall this thread's other clients.
                let text = tokio::task::spawn_blocking(move || metrics::render(&ids, is_ready));
                let text = text.await.map_err(|error| HttpError::unavailable(error.to_string()))?;
                Ok(response::response(StatusCode::OK, metrics::CONTENT_TYPE, text))
            }
            Route::OpenApi => Ok(response::response(StatusCode::OK, response::JSON, OPEN_API)),
            Route::Page => Ok(page::render()),
        }
    }
}

impl Protocol for Http {
    const NAME: &'static str = "http";

    async fn serve_connection(&self, stream: Stream, mut stages: Stages) -> io::Result<()> {
        let stream = self.prepare(stream).await?;
        let (now, has_request) = (stages.clone(), AtomicBool::new(false));
        let service = service_fn(|request| {
            has_request.store(true, Ordering::Relaxed);
            let stage = now.now();
            async move { Ok::<_, Infallible>(self.respond(request, stage).await) }
        });
        let connection = server().serve_connection(stream, service);
        let (first, mut is_first, mut is_ending) = (sleep(LOGIN_TIMEOUT), true, false);
        tokio::pin!(connection, first);
        loop {
            tokio::select! {
                done = connection.as_mut() => return done.map_err(io::Error::other),
                () = first.as_mut(), if is_first => {
                    if !has_request.load(Ordering::Relaxed) {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    is_first = false;
                }
                () = stages.reached(Stage::Closing), if !is_ending => {
                    connection.as_mut().graceful_shutdown();
                    is_ending = true;
                }
            }
        }
    }

    async fn reject(&self, stream: Stream) -> io::Result<()> {
        let stream = self.prepare(stream).await?;
        let service = service_fn(async |request: Request<Incoming>| {
            // A full server is alive: whoever restarts it now makes things worse.
            let mut response = match Route::parse(request.uri().path()) {
                Ok(Route::Alive) => probes::alive(),
                _ => HttpError::unavailable("too many connections").into_response(),
            };
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            Ok::<_, Infallible>(response)
        });
        server().serve_connection(stream, service).await.map_err(io::Error::other)
    }
}

/// Runs the request parsers for the fuzz target, and returns whether any accepted its input.
#[cfg(fuzzing)]
pub(crate) fn parse(path: &str, query: &str, authorization: &[u8]) -> bool {
    let password = auth::credentials(authorization).is_some();
    Route::parse(path).is_ok() | request::count(query).is_ok() | password
}

fn server() -> http1::Builder {
    let mut server = http1::Builder::new();
    // The header timeout starts after the previous response, so it is also the idle timeout.
    server
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(MAX_HEADER_BYTES);
    server
}

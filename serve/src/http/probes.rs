//! Liveness and readiness probes.

use hyper::StatusCode;
use lamport_seq::State;

use super::response::{HttpError, Response, TEXT, response};
use crate::ids::{Generator, Ids, is_dropped};
use crate::net::Stage;

pub(super) fn alive() -> Response {
    response(StatusCode::OK, TEXT, "alive\n")
}

/// Reports readiness. After startup, the store's availability is deliberately ignored: an outage
/// affects all servers at once, and clients then need the buffered IDs.
pub(super) fn ready(ids: &Ids, stage: Stage) -> Result<Response, HttpError> {
    match stage {
        Stage::Starting => {
            let detail = "the server is checking its store or opening its sequences";
            return Err(HttpError::unavailable(detail)
                .hint("if this lasts, the server's log shows the cause and the fix"));
        }
        Stage::Serving => {}
        Stage::Draining | Stage::Closing | Stage::Aborting => {
            return Err(HttpError::unavailable("the server is stopping"));
        }
    }

    // The path is left out, because this endpoint needs no password.
    if let Some(cause) = ids.volumes.failure() {
        let detail = format!("the server cannot write its watermark directory: {cause}");
        return Err(
            HttpError::unavailable(detail).hint("the server's log shows the path and the fix")
        );
    }

    let mut opened = ids.opened();
    // Dropped sequences do not count as stopped. Every server sees a drop at the same time, so the
    // load balancer would otherwise be left without any.
    opened.retain(|open| !is_dropped(&open.state()));
    let has_stopped = |open: &Generator| matches!(open.state(), State::Stopped { .. });
    if !opened.is_empty() && opened.iter().all(has_stopped) {
        return Err(HttpError::unavailable("all sequences have stopped")
            .hint("see the status page at `/` for the cause and the fix"));
    }

    Ok(response(StatusCode::OK, TEXT, "ready\n"))
}

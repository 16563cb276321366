//! Liveness and readiness probes.

use hyper::StatusCode;
use lamport_seq::State;

use super::response::{HttpError, Response, TEXT, response};
use crate::ids::Ids;
use crate::net::Stage;

pub(super) fn alive() -> Response {
    response(StatusCode::OK, TEXT, "alive\n")
}

/// Reports readiness. Store availability is deliberately ignored: an outage affects all servers at
/// once, and clients then need the buffered IDs.
pub(super) fn ready(ids: &Ids, stage: Stage) -> Result<Response, HttpError> {
    match stage {
        Stage::Starting => {
            return Err(HttpError::unavailable("the server is opening its sequences"));
        }
        Stage::Serving => {}
        Stage::Draining | Stage::Closing => {
            return Err(HttpError::unavailable("the server is stopping"));
        }
    }
    let opened = ids.opened();
    let has_stopped =
        |sequence: &lamport_seq::Sequence| matches!(sequence.state(), State::Stopped { .. });
    if !opened.is_empty() && opened.iter().all(has_stopped) {
        return Err(HttpError::unavailable("all sequences have stopped")
            .hint("see the status page at `/` for the cause and the fix"));
    }
    Ok(response(StatusCode::OK, TEXT, "ready\n"))
}

//! Handlers that allocate IDs and describe sequences. 64-bit values are JSON strings because
//! JavaScript would round them.

use std::fmt::Write as _;

use hyper::StatusCode;
use lamport_seq::{Definition, IdRange, SequenceInfo};
use serde_json::{Value, json};

use super::request::IdRequest;
use super::response::{HttpError, Response, TEXT, json, response};
use crate::ids::{AllocError, Ids};

/// Allocates all of the requested IDs or none.
pub(super) async fn allocate(
    ids: &Ids,
    name: &str,
    requested: &IdRequest,
) -> Result<Response, HttpError> {
    let ranges = ranges(ids, name, requested.count).await?;
    let single = ranges.iter().copied().flatten();
    if requested.as_text {
        let mut lines = String::new();
        for id in single {
            // Writing to a string never fails.
            let _ = writeln!(lines, "{id}");
        }
        return Ok(response(StatusCode::OK, TEXT, lines));
    }
    let single: Vec<_> = single.map(|id| id.to_string()).collect();
    let ranges: Vec<_> = ranges.iter().map(range).collect();
    Ok(json(&json!({ "id": single.first(), "ids": single, "ranges": ranges })))
}

async fn ranges(ids: &Ids, name: &str, count: u64) -> Result<Vec<IdRange>, AllocError> {
    ids.check(count)?;
    let sequence = ids.sequence(name).await?;
    if count > 1 {
        return ids.many(&sequence, count).await;
    }
    // `next` lets concurrent requests to a strict sequence share one reservation.
    let id = ids.next(&sequence).await?;
    Ok(IdRange::new(id, id, sequence.definition().increment_by()).into_iter().collect())
}

fn range(range: &IdRange) -> Value {
    json!({
        "first": range.first().to_string(),
        "last": range.last().to_string(),
        "increment": range.increment().to_string(),
        "first_number": range.first(),
        "last_number": range.last(),
    })
}

/// Returns the stored state of a sequence without allocating an ID.
pub(super) async fn lookup(ids: &Ids, name: &str) -> Result<Response, HttpError> {
    Ok(json(&describe(&ids.lookup(name).await?)))
}

pub(super) fn describe(info: &SequenceInfo) -> Value {
    json!({
        "name": info.name.as_str(),
        "last_reserved": info.timestamp.value.to_string(),
        "left": info.remaining().to_string(),
        "used_percent": info.used_percent(),
        "dropped": info.retired,
        "definition": definition(&info.definition),
    })
}

fn definition(definition: &Definition) -> Value {
    json!({
        "start_value": definition.start_value().to_string(),
        "increment_by": definition.increment_by().to_string(),
        "min_value": definition.min_value().to_string(),
        "max_value": definition.max_value().to_string(),
        "strict": definition.is_strict(),
    })
}

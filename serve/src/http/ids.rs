//! Handlers that allocate IDs and describe sequences. 64-bit values are JSON strings because
//! JavaScript would round them.

use std::fmt::Write as _;

use hyper::StatusCode;
use lamport_seq::{Definition, IdRange, SequenceInfo};
use serde_json::{Value, json};

use super::request::IdRequest;
use super::response::{HttpError, JSON, Response, TEXT, guarded, json, response};
use crate::ids::{AllocError, Ids};
use crate::memory::{ALLOWANCE, Budget};

/// The longest ID in a JSON list, including its quotes and comma.
const BYTES_PER_ID: u64 = 23;

/// Allocates all of the requested IDs or none.
pub(super) async fn allocate(
    ids: &Ids,
    name: &str,
    requested: &IdRequest,
    budget: &Budget,
) -> Result<Response, HttpError> {
    ids.check(requested.count)?;
    // Charge first, so that a request over the budget burns no IDs.
    let bytes = usize::try_from(requested.count * BYTES_PER_ID).unwrap_or(usize::MAX);
    let charge = budget.charge(bytes, ALLOWANCE)?;
    let ranges = ranges(ids, name, requested).await?;
    let single = ranges.iter().copied().flatten();
    if requested.as_text {
        let mut lines = String::new();
        for id in single {
            // Writing to a string never fails.
            let _ = writeln!(lines, "{id}");
        }
        return Ok(response(StatusCode::OK, TEXT, guarded(lines, charge)));
    }
    let single: Vec<_> = single.map(|id| id.to_string()).collect();
    let ranges: Vec<_> = ranges.iter().map(range).collect();
    let body = json!({ "id": single.first(), "ids": single, "ranges": ranges });
    Ok(response(StatusCode::OK, JSON, guarded(format!("{body}\n"), charge)))
}

async fn ranges(ids: &Ids, name: &str, requested: &IdRequest) -> Result<Vec<IdRange>, AllocError> {
    let sequence = match &requested.key {
        Some(key) => Box::pin(ids.key(name, key)).await,
        None => ids.sequence(name).await,
    };
    let sequence = match sequence {
        Ok(sequence) => sequence,
        Err(error) => return Err(ids.explain(error, requested.key.is_some()).await),
    };
    if requested.count > 1 {
        return ids.many(&sequence, requested.count).await;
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

/// Returns the stored state of a sequence or key without allocating an ID.
pub(super) async fn lookup(
    ids: &Ids,
    name: &str,
    key: Option<&str>,
) -> Result<Response, HttpError> {
    let info = match key {
        Some(key) => Box::pin(ids.lookup_key(name, key)).await,
        None => ids.lookup(name).await,
    };
    match info {
        Ok(info) => Ok(json(&describe(&info))),
        Err(error) => Err(ids.explain(error, key.is_some()).await.into()),
    }
}

pub(super) fn describe(info: &SequenceInfo) -> Value {
    json!({
        "name": info.name.as_str(),
        "last_reserved": info.timestamp.value.to_string(),
        "left": info.remaining().to_string(),
        "used_percent": info.used_percent(),
        "full_percent": info.full_percent(),
        "dropped": info.retired,
        "definition": definition(&info.definition),
        "per_key": info.per_key,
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

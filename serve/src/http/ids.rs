//! Handlers that allocate IDs and describe sequences. 64-bit values are JSON strings because
//! JavaScript would round them.

use std::fmt::Write as _;

use hyper::StatusCode;
use lamport_seq::{Definition, IdRange, Sequence, SequenceInfo};
use serde_json::{Value, json};

use super::request::{Format, IdRequest};
use super::response::{HttpError, JSON, Response, TEXT, guarded, json, response};
use crate::ids::{AllocError, Ids, Naming};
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
    let listed = if requested.format == Format::Ranges { 0 } else { requested.count };
    let bytes = usize::try_from(listed * BYTES_PER_ID).unwrap_or(usize::MAX);
    let charge = budget.charge(bytes, ALLOWANCE)?;

    let sequence = open(ids, name, requested.key.as_deref()).await?;
    let ranges = take(ids, &sequence, requested.count).await?;

    let (content_type, body) = match requested.format {
        Format::List => (JSON, as_list(&ranges)),
        Format::Text => (TEXT, as_text(&ranges)),
        Format::Ranges => (JSON, as_ranges(&ranges, &sequence.definition(), ids.limit())),
    };
    Ok(response(StatusCode::OK, content_type, guarded(body, charge)))
}

async fn open(ids: &Ids, name: &str, key: Option<&str>) -> Result<Sequence, AllocError> {
    let sequence = match key {
        Some(key) => ids.key(name, key).await,
        None => ids.sequence(name).await,
    };
    match sequence {
        Ok(sequence) => Ok(sequence),
        Err(error) => Err(ids.explain(error, Naming::of(key)).await),
    }
}

async fn take(ids: &Ids, sequence: &Sequence, count: u64) -> Result<Vec<IdRange>, AllocError> {
    if count > 1 {
        return ids.many(sequence, count).await;
    }
    // `next` lets concurrent requests to a strict sequence share one reservation.
    let id = ids.next(sequence).await?;
    Ok(IdRange::new(id, id, sequence.definition().increment_by()).into_iter().collect())
}

fn as_list(ranges: &[IdRange]) -> String {
    let single: Vec<_> = ranges.iter().copied().flatten().map(|id| id.to_string()).collect();
    let with_numbers = |ids: &IdRange| {
        let mut value = range(ids);
        value["first_number"] = ids.first().into();
        value["last_number"] = ids.last().into();
        value
    };
    let ranges: Vec<_> = ranges.iter().map(with_numbers).collect();
    format!("{}\n", json!({ "id": single.first(), "ids": single, "ranges": ranges }))
}

fn as_text(ranges: &[IdRange]) -> String {
    let mut lines = String::new();
    for id in ranges.iter().copied().flatten() {
        // Writing to a string never fails.
        let _ = writeln!(lines, "{id}");
    }
    lines
}

fn as_ranges(ranges: &[IdRange], definition: &Definition, max_count: u64) -> String {
    let ranges: Vec<_> = ranges.iter().map(range).collect();
    let strict = definition.is_strict();
    format!("{}\n", json!({ "ranges": ranges, "strict": strict, "max_count": max_count }))
}

fn range(range: &IdRange) -> Value {
    json!({
        "first": range.first().to_string(),
        "last": range.last().to_string(),
        "increment": range.increment().to_string(),
    })
}

/// Returns the stored state of a sequence or key without allocating an ID.
pub(super) async fn lookup(
    ids: &Ids,
    name: &str,
    key: Option<&str>,
) -> Result<Response, HttpError> {
    match ids.describe(name, key).await {
        Ok(found) => {
            let mut body = describe(&found.info);
            if found.is_stale {
                body["stale"] = true.into();
            }
            Ok(json(&body))
        }
        Err(error) => Err(ids.explain(error, Naming::of(key)).await.into()),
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

pub(super) fn definition(definition: &Definition) -> Value {
    json!({
        "start_value": definition.start_value().to_string(),
        "increment_by": definition.increment_by().to_string(),
        "min_value": definition.min_value().to_string(),
        "max_value": definition.max_value().to_string(),
        "strict": definition.is_strict(),
    })
}

//! Commands that may wait for the store.

use lamport_seq::__private::boxed;
use lamport_seq::{Definition, Error, SequenceInfo};

use super::error::RedisError;
use super::reply::{self, Version};
use super::request::Arguments;
use crate::ids::{AllocError, Ids, Naming};
use crate::pipeline::Turn;

/// The replies of Redis to TTL for a key that never expires, and for one that does not exist.
const TTL_NO_EXPIRY: i32 = -1;
const TTL_MISSING: i32 = -2;

/// An encoded reply or an error.
pub(super) type Response = Result<Vec<u8>, RedisError>;

/// An allocation or lookup. Names stay as bytes so that the fast path skips UTF-8 validation.
#[derive(Clone, Debug)]
pub(super) enum AsyncCommand<'a> {
    /// Allocates `count` consecutive IDs and returns the last.
    Allocate { name: &'a [u8], count: u64 },
    /// Reads the state of sequences without allocating an ID.
    Lookup { kind: LookupKind, names: Arguments<'a> },
    /// SETNX (which replies 0) or SET NX (nil). Neither changes a sequence. A missing sequence is
    /// an error (S6), and so is a value that the sequence has not reached.
    SetIfAbsent { name: &'a [u8], value: &'a [u8], integer_reply: bool },
}

/// The read-only commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LookupKind {
    /// Returns the last reserved ID.
    Get,
    MultiGet,
    Exists,
    Type,
    TimeToLive,
}

impl<'a> AsyncCommand<'a> {
    /// Returns the name that the command applies to, or `None` if there are several.
    pub(super) fn only_name(&self) -> Option<&'a [u8]> {
        match self {
            Self::Allocate { name, .. } | Self::SetIfAbsent { name, .. } => Some(name),
            Self::Lookup { names, .. } => names.clone().next().filter(|_| names.len() == 1),
        }
    }

    /// Executes the command in its turn.
    pub(super) async fn run(self, ids: &Ids, turn: &Turn, version: Version) -> Response {
        // A request for one ID waits in `Turn::next_id`, where it can share an earlier one's write.
        if !matches!(self, Self::Allocate { count: 1, .. }) {
            turn.wait().await;
        }

        let mut output = Vec::new();
        match self {
            Self::Allocate { name, count } => {
                reply::integer(&mut output, allocate(ids, turn, name, count).await?);
            }
            Self::Lookup { kind, names } => kind.run(ids, names, version, &mut output).await?,
            Self::SetIfAbsent { name, value, integer_reply } => {
                check_initialized(ids, name, value).await?;
                if integer_reply {
                    reply::integer(&mut output, 0);
                } else {
                    version.null(&mut output);
                }
            }
        }
        Ok(output)
    }
}

#[boxed]
async fn allocate(ids: &Ids, turn: &Turn, name: &[u8], count: u64) -> Result<i64, RedisError> {
    let sequence = match ids.sequence(text(name)?).await {
        Ok(sequence) => sequence,
        Err(error) => return Err(ids.explain(error, Naming::OneName).await.into()),
    };
    if count == 1 {
        return Ok(turn.next_id(ids, &sequence).await?);
    }
    Ok(ids.range(&sequence, count).await?.last())
}

/// Checks that a set-if-absent can be ignored. The sequence must have passed `value` already, or it
/// would issue numbers that the client meant to skip.
async fn check_initialized(ids: &Ids, name: &[u8], value: &[u8]) -> Result<(), RedisError> {
    let name = text(name)?;
    let value = str::from_utf8(value).ok().and_then(|value| value.parse().ok());
    let value = value.ok_or_else(|| RedisError::new("value is not an integer or out of range"))?;

    match has_passed(ids, name, value).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(RedisError::new(format!(
            "cannot set a sequence to {value}, which it has not reached; nothing was changed; \
             hint: use `lseq advance` to skip the IDs up to that value"
        ))),
        Err(error) => Err(ids.explain(error, Naming::OneName).await.into()),
    }
}

/// Returns whether every ID that is not reserved yet comes after `value`.
async fn has_passed(ids: &Ids, name: &str, value: i64) -> Result<bool, AllocError> {
    // Frameworks send 0 before every increment, so that must not read the store.
    if ids.get_open(name).is_some_and(|open| is_before_start(&open.definition(), value)) {
        return ids.check_exists(name).await.map(|()| true);
    }

    match ids.describe(name, None).await.map(|description| description.info) {
        Ok(SequenceInfo { definition, timestamp, .. }) => {
            let is_ahead = is_before(&definition, timestamp.value, value);
            Ok(!is_ahead || is_before_start(&definition, value))
        }
        Err(AllocError::UnusedKey { definition, .. }) => Ok(is_before_start(&definition, value)),
        Err(error) => Err(error),
    }
}

fn is_before_start(definition: &Definition, value: i64) -> bool {
    is_before(definition, value, definition.start_value())
}

/// Returns whether `value` comes before `id` in the direction of the sequence.
fn is_before(definition: &Definition, value: i64, id: i64) -> bool {
    if definition.increment_by() > 0 { value < id } else { value > id }
}

impl LookupKind {
    /// Runs a read-only command on `names`, and writes the reply to `output`.
    ///
    /// A sequence appears as a Redis string that holds its last reserved ID and never expires.
    async fn run(
        self,
        ids: &Ids,
        names: Arguments<'_>,
        version: Version,
        output: &mut Vec<u8>,
    ) -> Result<(), RedisError> {
        match self {
            Self::Get | Self::MultiGet => {
                if self == Self::MultiGet {
                    reply::array(output, names.len());
                }
                for name in names {
                    match last_reserved(ids, name).await? {
                        Some(id) => reply::bulk(output, id.to_string().as_bytes()),
                        None => version.null(output),
                    }
                }
            }
            Self::Exists => reply::integer(output, count_existing(ids, names).await?),
            Self::Type => {
                let exists = count_existing(ids, names).await? > 0;
                reply::simple(output, if exists { "string" } else { "none" });
            }
            Self::TimeToLive => {
                let exists = count_existing(ids, names).await? > 0;
                reply::integer(output, if exists { TTL_NO_EXPIRY } else { TTL_MISSING });
            }
        }
        Ok(())
    }
}

/// Returns the last reserved ID, or `None` for a missing sequence or an unused key.
async fn last_reserved(ids: &Ids, name: &[u8]) -> Result<Option<i64>, RedisError> {
    let Some(info) = found(ids.lookup(text(name)?).await)? else { return Ok(None) };
    if info.per_key {
        let error = Error::KeyRequired { sequence: info.name };
        return Err(AllocError::Ids(error).into());
    }
    Ok(Some(info.timestamp.value))
}

/// Counts the sequences that exist. Django sends EXISTS before every increment, so this must not
/// read the store for an open sequence.
async fn count_existing(ids: &Ids, names: Arguments<'_>) -> Result<usize, RedisError> {
    let mut count = 0;
    for name in names {
        count += usize::from(found(ids.check_exists(text(name)?).await)?.is_some());
    }
    Ok(count)
}

/// Maps a missing sequence or unused key to `None`. Other failures must stay errors, because
/// clients start counting from zero when they see nil.
fn found<T>(result: Result<T, AllocError>) -> Result<Option<T>, RedisError> {
    match result {
        Err(AllocError::Ids(Error::NotFound { .. }) | AllocError::UnusedKey { .. }) => Ok(None),
        result => Ok(Some(result?)),
    }
}

fn text(name: &[u8]) -> Result<&str, RedisError> {
    str::from_utf8(name).map_err(|_| RedisError::new("sequence name or key is not valid UTF-8"))
}

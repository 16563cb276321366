//! Commands that may wait for the store.

use lamport_seq::Error;

use super::reply::{self, Version};
use super::request::Arguments;
use crate::ids::{AllocError, Ids};

/// An allocation or lookup. Names stay as bytes so that the fast path skips UTF-8 validation.
#[derive(Clone, Debug)]
pub(super) enum AsyncCommand<'a> {
    /// Allocates `count` consecutive IDs and returns the last.
    Allocate { name: &'a [u8], count: u64 },
    /// Reads the state of sequences without allocating an ID.
    Lookup { kind: LookupKind, names: Arguments<'a> },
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

impl AsyncCommand<'_> {
    /// Executes the command and returns the encoded reply, which may be an error.
    pub(super) async fn run(self, ids: &Ids, version: Version) -> Vec<u8> {
        let mut response = Vec::new();
        let outcome = match self {
            Self::Allocate { name, count } => {
                allocate(ids, name, count).await.map(|id| reply::integer(&mut response, id))
            }
            Self::Lookup { kind, names } => {
                lookup(ids, names).await.map(|found| kind.encode(&found, version, &mut response))
            }
        };
        if let Err(error) = outcome {
            reply::error(&mut response, &format_args!("ERR {error}"));
        }
        response
    }
}

async fn allocate(ids: &Ids, name: &[u8], count: u64) -> Result<i64, String> {
    let sequence = ids.sequence(text(name)?).await.map_err(with_hint)?;
    if count == 1 {
        return ids.next(&sequence).await.map_err(with_hint);
    }
    Ok(ids.range(&sequence, count).await.map_err(with_hint)?.last())
}

/// Returns each sequence's last reserved ID. Only a missing sequence yields `None`, never a
/// failure, because clients start counting from zero when they see nil.
async fn lookup(ids: &Ids, names: Arguments<'_>) -> Result<Vec<Option<i64>>, String> {
    let mut found = Vec::new();
    for name in names {
        found.push(match ids.lookup(text(name)?).await {
            Ok(sequence) => Some(sequence.timestamp.value),
            Err(AllocError::Ids(Error::NotFound { .. })) => None,
            Err(error) => return Err(with_hint(error)),
        });
    }
    Ok(found)
}

impl LookupKind {
    fn encode(self, found: &[Option<i64>], version: Version, output: &mut Vec<u8>) {
        let count = found.iter().flatten().count();
        match self {
            Self::Get | Self::MultiGet => {
                if self == Self::MultiGet {
                    reply::array(output, found.len());
                }
                for value in found {
                    match value {
                        Some(value) => reply::bulk(output, value.to_string().as_bytes()),
                        None => version.null(output),
                    }
                }
            }
            Self::Exists => reply::integer(output, count),
            Self::Type => reply::simple(output, if count > 0 { "string" } else { "none" }),
            Self::TimeToLive => reply::integer(output, if count > 0 { -1 } else { -2 }),
        }
    }
}

fn text(name: &[u8]) -> Result<&str, String> {
    str::from_utf8(name).map_err(|_| "sequence name is not valid UTF-8".to_owned())
}

/// Formats an error with its hint.
#[expect(clippy::needless_pass_by_value, reason = "passed to `map_err`")]
fn with_hint(error: AllocError) -> String {
    match error.hint() {
        Some(hint) => format!("{error}; hint: {hint}"),
        None => error.to_string(),
    }
}

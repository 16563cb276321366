//! Decoding of client messages. No input causes a panic, and no declared length causes an
//! allocation before the data arrives.

use super::error::{PgError, RequestError};
use super::value::Format;
use crate::net::{Reading, Wire};

/// The maximum message size after authentication.
pub(crate) const MAX_MESSAGE_BYTES: usize = 64 * 1024;
/// The size of a message header: a type byte, and a length that excludes the type byte.
const HEADER_BYTES: usize = 5;
/// The buffer capacity kept between messages.
const IDLE_CAPACITY: usize = 4096;

/// A message from an authenticated client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Message<'a> {
    Query(&'a str),
    Parse { name: &'a str, text: &'a str, types: Vec<u32> },
    Bind(Bind<'a>),
    Describe(Object<'a>),
    Execute { portal: &'a str, max_rows: u64 },
    Close(Object<'a>),
    Flush,
    Sync,
    Terminate,
}

/// A Bind message, which creates a portal from a prepared statement and parameter values.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Bind<'a> {
    pub(crate) portal: &'a str,
    pub(crate) statement: &'a str,
    pub(crate) formats: Vec<Format>,
    pub(crate) values: Vec<Option<&'a [u8]>>,
    pub(crate) results: Vec<Format>,
}

/// The target of a Describe or Close message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Object<'a> {
    Statement(&'a str),
    Portal(&'a str),
}

/// Reads the next message into `body` and returns its type, or `None` on disconnect or shutdown.
/// Flushes pending output before waiting for input.
pub(crate) async fn receive(
    wire: &mut Wire,
    body: &mut Vec<u8>,
    max_bytes: usize,
) -> Result<Option<u8>, RequestError> {
    body.clear();
    body.shrink_to(IDLE_CAPACITY);
    loop {
        if let Some((kind, found)) = frame(wire.input(), max_bytes)? {
            body.extend_from_slice(found);
            wire.consume(HEADER_BYTES + body.len());
            return Ok(Some(kind));
        }
        wire.flush().await?;
        if wire.read_more(max_bytes).await? == Reading::Closed {
            return Ok(None);
        }
    }
}

/// Returns whether [`receive`] would have to wait for more input.
pub(crate) fn is_incomplete(input: &[u8]) -> bool {
    matches!(frame(input, MAX_MESSAGE_BYTES), Ok(None))
}

/// Returns whether the first message in `input` is Sync.
pub(crate) fn starts_with_sync(input: &[u8]) -> bool {
    matches!(frame(input, MAX_MESSAGE_BYTES), Ok(Some((b'S', []))))
}

/// Returns the type and body of the first message in `input`, or `None` if it is incomplete.
///
/// # Errors
///
/// Fails if the declared length is invalid or exceeds `max_bytes`.
fn frame(input: &[u8], max_bytes: usize) -> Result<Option<(u8, &[u8])>, PgError> {
    let Some((&[kind, a, b, c, d], rest)) = input.split_first_chunk::<HEADER_BYTES>() else {
        return Ok(None);
    };
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    let Some(body) = length.checked_sub(4).filter(|body| body + HEADER_BYTES <= max_bytes) else {
        return Err(PgError::protocol(format!(
            "invalid message length {length}; the limit is {max_bytes} bytes"
        )));
    };
    Ok(rest.get(..body).map(|body| (kind, body)))
}

impl<'a> Message<'a> {
    /// Parses a client message from its type byte and its body. Leftover bytes are an error.
    pub(crate) fn read(kind: u8, body: &'a [u8]) -> Result<Self, PgError> {
        let mut fields = Fields(body);
        let message = match kind {
            b'Q' => Self::Query(fields.text()?),
            b'P' => Self::Parse {
                name: fields.text()?,
                text: fields.text()?,
                types: fields.list(|fields| Ok(u32::from_be_bytes(fields.array()?)))?,
            },
            b'B' => Self::Bind(Bind {
                portal: fields.text()?,
                statement: fields.text()?,
                formats: fields.list(Fields::format)?,
                values: fields.list(Fields::value)?,
                results: fields.list(Fields::format)?,
            }),
            b'D' => Self::Describe(fields.object()?),
            b'C' => Self::Close(fields.object()?),
            b'E' => Self::Execute { portal: fields.text()?, max_rows: fields.row_limit()? },
            b'H' => Self::Flush,
            b'S' => Self::Sync,
            b'X' => Self::Terminate,
            _ => {
                let kind = char::from(kind).escape_default();
                return Err(PgError::protocol(format!("unknown message type '{kind}'")));
            }
        };

        if fields.0.is_empty() { Ok(message) } else { Err(malformed()) }
    }
}

fn malformed() -> PgError {
    PgError::protocol("message length does not match its contents")
}

/// A cursor over the fields of a message.
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl<'a> Fields<'a> {
    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], PgError> {
        let (array, rest) = self.0.split_first_chunk().ok_or_else(malformed)?;
        self.0 = rest;
        Ok(*array)
    }

    fn bytes(&mut self, count: usize) -> Result<&'a [u8], PgError> {
        let (bytes, rest) = self.0.split_at_checked(count).ok_or_else(malformed)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// Reads a NUL-terminated string.
    pub(crate) fn text(&mut self) -> Result<&'a str, PgError> {
        let end = self.0.iter().position(|byte| *byte == 0).ok_or_else(malformed)?;
        let text = self.bytes(end)?;
        self.bytes(1)?;
        std::str::from_utf8(text).map_err(|_| PgError::new("22021", "string is not valid UTF-8"))
    }

    /// Reads a count-prefixed list without preallocating for the untrusted count.
    fn list<T>(
        &mut self,
        read: impl Fn(&mut Self) -> Result<T, PgError>,
    ) -> Result<Vec<T>, PgError> {
        let count = u16::from_be_bytes(self.array()?);
        (0..count).map(|_| read(self)).collect()
    }

    fn format(&mut self) -> Result<Format, PgError> {
        match u16::from_be_bytes(self.array()?) {
            0 => Ok(Format::Text),
            1 => Ok(Format::Binary),
            other => Err(PgError::protocol(format!("unknown format code {other}"))),
        }
    }

    fn value(&mut self) -> Result<Option<&'a [u8]>, PgError> {
        match i32::from_be_bytes(self.array()?) {
            -1 => Ok(None),
            length => self.bytes(usize::try_from(length).map_err(|_| malformed())?).map(Some),
        }
    }

    /// Reads the row limit of Execute. Zero or a negative limit means all rows.
    fn row_limit(&mut self) -> Result<u64, PgError> {
        let limit = i32::from_be_bytes(self.array()?);
        Ok(if limit > 0 { limit.unsigned_abs().into() } else { u64::MAX })
    }

    fn object(&mut self) -> Result<Object<'a>, PgError> {
        match self.array()? {
            [b'S'] => Ok(Object::Statement(self.text()?)),
            [b'P'] => Ok(Object::Portal(self.text()?)),
            _ => Err(malformed()),
        }
    }
}

/// Counts the messages in `input` up to the first invalid one.
#[cfg(fuzzing)]
pub(crate) fn count_messages(mut input: &[u8]) -> usize {
    let mut count = 0;
    while let Ok(Some((kind, body))) = frame(input, MAX_MESSAGE_BYTES) {
        if Message::read(kind, body).is_err() {
            break;
        }
        count += 1;
        input = &input[HEADER_BYTES + body.len()..];
    }
    count
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn framing_waits_for_complete_messages_and_rejects_bad_lengths() {
        let query = b"Q\0\0\0\x0dselect 1\0and more";
        for cut in 0..14 {
            assert_eq!(frame(&query[..cut], MAX_MESSAGE_BYTES).unwrap(), None);
        }
        let (kind, body) = frame(query, MAX_MESSAGE_BYTES).unwrap().unwrap();
        assert_eq!(Message::read(kind, body).unwrap(), Message::Query("select 1"));
        assert_eq!(&query[HEADER_BYTES + body.len()..], b"and more");
        for length in [0_u32, 3, 65_536, 1 << 30, u32::MAX] {
            let head = [b"Q".as_slice(), &length.to_be_bytes()].concat();
            assert_eq!(frame(&head, MAX_MESSAGE_BYTES).unwrap_err().code, "08P01", "{length}");
        }
    }

    #[test]
    fn counts_beyond_the_message_are_rejected() {
        let parse = [b"\0select 1\0".as_slice(), &[0xFF, 0xFF]].concat();
        assert_eq!(Message::read(b'P', &parse).unwrap_err().code, "08P01");
        let max_bytes = i32::MAX.to_be_bytes();
        let bind = [b"\0\0\0\0\0\x01".as_slice(), &max_bytes].concat();
        assert_eq!(Message::read(b'B', &bind).unwrap_err().code, "08P01");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(input in prop::collection::vec(any::<u8>(), 0..200)) {
            if let Ok(Some((kind, body))) = frame(&input, MAX_MESSAGE_BYTES) {
                drop(Message::read(kind, body));
            }
            for kind in *b"QPBDECHSX" {
                drop(Message::read(kind, &input));
            }
        }
    }
}

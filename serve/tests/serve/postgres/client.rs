//! A message-level PostgreSQL client that renders responses as short strings.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

pub(crate) struct Client {
    pub(crate) stream: TcpStream,
    /// The cancellation key.
    pub(crate) key: Vec<u8>,
    input: Vec<u8>,
}

/// Frames a message with its type and length.
pub(crate) fn message(kind: u8, body: &[&[u8]]) -> Vec<u8> {
    let body = body.concat();
    let length = u32::try_from(body.len() + 4).unwrap();
    [&[kind], length.to_be_bytes().as_slice(), &body].concat()
}

pub(crate) fn query(text: &str) -> Vec<u8> {
    message(b'Q', &[text.as_bytes(), b"\0"])
}

pub(crate) fn parse(name: &str, text: &str) -> Vec<u8> {
    message(b'P', &[name.as_bytes(), b"\0", text.as_bytes(), b"\0\0\0"])
}

/// Builds a Bind message with text parameters and text or binary results.
pub(crate) fn bind(portal: &str, statement: &str, values: &[&str], binary: bool) -> Vec<u8> {
    let mut body = [portal, "\0", statement, "\0\0\0"].concat().into_bytes();
    body.extend(u16::try_from(values.len()).unwrap().to_be_bytes());
    for value in values {
        body.extend(u32::try_from(value.len()).unwrap().to_be_bytes());
        body.extend(value.bytes());
    }
    body.extend([0, 1, 0, u8::from(binary)]);
    message(b'B', &[&body])
}

pub(crate) fn describe(kind: char, name: &str) -> Vec<u8> {
    message(b'D', &[kind.to_string().as_bytes(), name.as_bytes(), b"\0"])
}

/// Builds an Execute message for up to `max_rows` rows, where 0 means all.
pub(crate) fn execute(portal: &str, max_rows: u32) -> Vec<u8> {
    message(b'E', &[portal.as_bytes(), b"\0", &max_rows.to_be_bytes()])
}

pub(crate) fn sync() -> Vec<u8> {
    message(b'S', &[])
}

pub(crate) fn flush() -> Vec<u8> {
    message(b'H', &[])
}

/// Builds a startup message.
pub(crate) fn startup() -> Vec<u8> {
    let body = b"\0\x03\0\0user\0app\0database\0shop\0\0";
    let length = u32::try_from(body.len() + 4).unwrap();
    [length.to_be_bytes().as_slice(), body].concat()
}

impl Client {
    pub(crate) async fn connect(address: SocketAddr) -> Self {
        let mut client = Self::open(address).await;
        client.send(&[startup()]).await;
        let greeting = client.until_ready().await;
        assert_eq!(greeting.first().map(String::as_str), Some("R 0"), "{greeting:?}");
        client
    }

    /// Connects without sending a startup message.
    pub(crate) async fn open(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        Self { stream, key: Vec::new(), input: Vec::new() }
    }

    /// Sends messages in one write.
    pub(crate) async fn send(&mut self, messages: &[Vec<u8>]) {
        self.stream.write_all(&messages.concat()).await.unwrap();
    }

    /// Sends messages, and reads up to the next `ReadyForQuery`.
    pub(crate) async fn exchange(&mut self, messages: &[Vec<u8>]) -> Vec<String> {
        self.send(messages).await;
        self.until_ready().await
    }

    /// Runs a simple query and returns the responses.
    pub(crate) async fn query(&mut self, text: &str) -> Vec<String> {
        self.exchange(&[query(text)]).await
    }

    pub(crate) async fn until_ready(&mut self) -> Vec<String> {
        let mut responses = Vec::new();
        loop {
            responses.push(self.next().await.expect("the server closed the connection"));
            if responses.last().is_some_and(|response| response.starts_with('Z')) {
                return responses;
            }
        }
    }

    /// Reads and renders the next message. Returns `None` if the connection is closed.
    pub(crate) async fn next(&mut self) -> Option<String> {
        loop {
            if let Some((&[kind, a, b, c, d], rest)) = self.input.split_first_chunk() {
                let length = u32::from_be_bytes([a, b, c, d]) as usize - 4;
                if let Some(body) = rest.get(..length) {
                    let shown = show(kind, body);
                    if kind == b'K' {
                        self.key = body.to_vec();
                    }
                    self.input.drain(..5 + length);
                    return Some(shown);
                }
            }
            if self.stream.read_buf(&mut self.input).await.unwrap() == 0 {
                assert!(self.input.is_empty(), "truncated message: {:?}", self.input);
                return None;
            }
        }
    }
}

/// Renders a message as its type and the fields that tests compare.
fn show(kind: u8, body: &[u8]) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end_matches('\0').to_owned();
    let number = |at: usize| u32::from_be_bytes(body[at..at + 4].try_into().unwrap());
    let shown = match kind {
        b'R' => number(0).to_string(),
        b'E' => {
            text(body).split('\0').find_map(|field| field.strip_prefix('C')).unwrap().to_owned()
        }
        b'D' => row(body).join("|"),
        b'T' => columns(body).join("|"),
        b't' => body[2..].chunks(4).map(|oid| u32::from_be_bytes(oid.try_into().unwrap())).fold(
            String::new(),
            |all, oid| {
                if all.is_empty() { oid.to_string() } else { format!("{all} {oid}") }
            },
        ),
        _ => text(body),
    };
    format!("{} {shown}", char::from(kind)).trim_end().to_owned()
}

/// Renders the fields of a row, using hexadecimal for binary values.
fn row(body: &[u8]) -> Vec<String> {
    let mut rest = &body[2..];
    let mut fields = Vec::new();
    while let Some((length, after)) = rest.split_first_chunk() {
        let Ok(length) = usize::try_from(i32::from_be_bytes(*length)) else {
            fields.push("null".to_owned());
            rest = after;
            continue;
        };
        let (field, after) = after.split_at(length);
        let is_text = field.iter().all(|byte| (b' '..=b'~').contains(byte));
        let digits = field.iter().flat_map(|byte| [byte >> 4, byte & 15]);
        let hexadecimal =
            || digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect();
        fields.push(if is_text { String::from_utf8_lossy(field).into() } else { hexadecimal() });
        rest = after;
    }
    fields
}

fn columns(body: &[u8]) -> Vec<String> {
    let mut rest = &body[2..];
    let mut names = Vec::new();
    while !rest.is_empty() {
        let end = rest.iter().position(|byte| *byte == 0).unwrap();
        names.push(String::from_utf8_lossy(&rest[..end]).into_owned());
        rest = &rest[end + 19..];
    }
    names
}

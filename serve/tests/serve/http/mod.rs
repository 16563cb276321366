//! HTTP, as a client writes and reads it on a plain connection.

mod ends;
mod ids;
mod input;
mod open_api;
mod password;
mod status;

use std::net::SocketAddr;

use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// One answer, as it came.
#[derive(Debug)]
struct Answer {
    status: u16,
    /// In small letters, as the names of headers are compared.
    head: String,
    body: String,
}

impl Answer {
    fn parse(text: &str) -> Self {
        let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{text:?}"));
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        Self { status: status.unwrap(), head: head.to_lowercase(), body: body.to_owned() }
    }

    fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines().filter_map(|line| line.split_once(": "));
        lines.find(|(found, _)| *found == name).map(|(_, value)| value)
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Of a problem: what happened and what to do.
    fn problem(&self) -> String {
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{self:?}");
        let problem = self.json();
        assert_eq!(problem["status"], self.status);
        format!("{} {}", problem["detail"], problem["hint"])
    }
}

/// Sends a request with more header lines than it needs, each ended by `\r\n`, and reads the answer.
async fn ask(server: SocketAddr, request: &str, headers: &str) -> Answer {
    let request =
        format!("{request} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n{headers}\r\n");
    Answer::parse(&send(server, request.as_bytes()).await)
}

/// Sends bytes on a connection of their own, and reads until the server ends it.
async fn send(server: SocketAddr, bytes: &[u8]) -> String {
    let mut client = TcpStream::connect(server).await.unwrap();
    client.write_all(bytes).await.unwrap();
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).await.unwrap();
    String::from_utf8(answer).unwrap()
}

//! HTTP tests, using raw sockets.

mod auth;
mod ids;
mod input;
mod lifecycle;
mod open_api;
mod outage;
mod status;

use std::net::SocketAddr;

use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// The status line and headers, lowercased.
    head: String,
    pub(crate) body: String,
}

impl Response {
    fn parse(text: &str) -> Self {
        let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{text:?}"));
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        Self { status: status.unwrap(), head: head.to_lowercase(), body: body.to_owned() }
    }

    fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines().filter_map(|line| line.split_once(": "));
        lines.find(|(found, _)| *found == name).map(|(_, value)| value)
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Asserts that this is an error response, and returns its detail and hint.
    pub(crate) fn problem(&self) -> String {
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{self:?}");
        let problem = self.json();
        assert_eq!(problem["status"], self.status);
        format!("{} {}", problem["detail"], problem["hint"])
    }
}

/// Sends one request and reads the response. Each line of `headers` must end with `\r\n`.
pub(crate) async fn fetch(server: SocketAddr, request: &str, headers: &str) -> Response {
    let request =
        format!("{request} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n{headers}\r\n");
    Response::parse(&send(server, request.as_bytes()).await)
}

/// Sends bytes on a new connection and reads until the server closes it.
async fn send(server: SocketAddr, bytes: &[u8]) -> String {
    let mut client = TcpStream::connect(server).await.unwrap();
    client.write_all(bytes).await.unwrap();
    let mut response = Vec::new();
    client.read_to_end(&mut response).await.unwrap();
    String::from_utf8(response).unwrap()
}

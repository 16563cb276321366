//! Redis tests, using raw sockets.

mod commands;
mod compatibility;
mod limits;
mod login;
mod transactions;

use std::time::Duration;

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::TestServer;

/// Makes a missing reply fail the test instead of hanging it.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A client that sends and compares raw bytes.
pub(crate) struct Client(TcpStream);

impl Client {
    pub(crate) async fn new(server: &TestServer) -> Self {
        Self(TcpStream::connect(server.redis).await.unwrap())
    }

    pub(crate) async fn send(&mut self, bytes: impl AsRef<[u8]>) {
        self.0.write_all(bytes.as_ref()).await.unwrap();
    }

    /// Asserts that exactly these bytes arrive next.
    pub(crate) async fn expect(&mut self, response: &str) {
        let mut read = vec![0; response.len()];
        let mut length = 0;
        // Stop at the first mismatch instead of waiting for the full length.
        while length < read.len() && response.as_bytes().starts_with(&read[..length]) {
            let more = timeout(READ_TIMEOUT, self.0.read(&mut read[length..])).await;
            match more.expect("timed out waiting for a reply").unwrap() {
                0 => break,
                more => length += more,
            }
        }
        assert_eq!(String::from_utf8_lossy(&read[..length]), response);
    }

    /// Sends an inline command and asserts its reply.
    pub(crate) async fn exchange(&mut self, line: &str, response: &str) {
        self.send(format!("{line}\r\n")).await;
        self.expect(response).await;
    }

    /// Sends a pipeline while concurrently reading its replies.
    pub(crate) async fn pipeline(&mut self, requests: &str, replies: &str) {
        let (mut reader, mut writer) = self.0.split();
        let mut read = vec![0; replies.len()];
        let both = async {
            tokio::try_join!(writer.write_all(requests.as_bytes()), reader.read_exact(&mut read))
        };
        timeout(READ_TIMEOUT, both).await.expect("timed out waiting for replies").unwrap();
        assert!(read == replies.as_bytes(), "{}", String::from_utf8_lossy(&read));
    }

    /// Reads one line.
    pub(crate) async fn line(&mut self) -> String {
        let mut line = Vec::new();
        while !line.ends_with(b"\r\n") {
            line.push(timeout(READ_TIMEOUT, self.0.read_u8()).await.unwrap().unwrap());
        }
        String::from_utf8(line).unwrap().trim_end().to_owned()
    }

    /// Sends an inline command and asserts that it fails with a message containing `message`.
    pub(crate) async fn expect_error(&mut self, line: &str, message: &str) {
        self.send(format!("{line}\r\n")).await;
        let response = self.line().await;
        assert!(response.starts_with('-') && response.contains(message), "{line}: {response}");
    }

    /// Reads until the server closes the connection.
    pub(crate) async fn read_until_closed(&mut self) -> String {
        let mut last = Vec::new();
        // Closing with unread input resets the connection, so ignore read errors.
        let _ = timeout(READ_TIMEOUT, self.0.read_to_end(&mut last))
            .await
            .expect("the connection is still open");
        String::from_utf8_lossy(&last).into_owned()
    }
}

/// Starts a server and connects a client.
async fn start(options: Options) -> (TestServer, Client) {
    let running = TestServer::start(options).await;
    let client = Client::new(&running).await;
    (running, client)
}

/// Encodes a request as a RESP array.
pub(crate) fn array(words: &[&str]) -> String {
    let strings = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
    format!("*{}\r\n{}", words.len(), strings.collect::<String>())
}

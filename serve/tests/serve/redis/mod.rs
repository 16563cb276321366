//! Redis clients, byte by byte.

mod commands;
mod limits;
mod login;
mod reports;
mod transactions;

use std::time::Duration;

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::Running;

/// Far longer than an answer takes, so that a missing one fails a test and does not hang it.
const PATIENCE: Duration = Duration::from_secs(60);

/// A client that knows nothing of the protocol.
struct Client(TcpStream);

impl Client {
    async fn new(server: &Running) -> Self {
        Self(TcpStream::connect(server.redis).await.unwrap())
    }

    async fn send(&mut self, bytes: impl AsRef<[u8]>) {
        self.0.write_all(bytes.as_ref()).await.unwrap();
    }

    /// Reads exactly these bytes.
    async fn expect(&mut self, answer: &str) {
        let mut read = vec![0; answer.len()];
        let mut length = 0;
        // What differs is shown at once, however much is missing.
        while length < read.len() && answer.as_bytes().starts_with(&read[..length]) {
            let more = timeout(PATIENCE, self.0.read(&mut read[length..])).await;
            match more.expect("there is no more").unwrap() {
                0 => break,
                more => length += more,
            }
        }
        assert_eq!(String::from_utf8_lossy(&read[..length]), answer);
    }

    /// Sends a line, and expects exactly this answer to it.
    async fn ask(&mut self, line: &str, answer: &str) {
        self.send(format!("{line}\r\n")).await;
        self.expect(answer).await;
    }

    /// Sends many requests, and reads the answers meanwhile.
    async fn ask_all(&mut self, requests: &str, answers: &str) {
        let (mut reader, mut writer) = self.0.split();
        let mut read = vec![0; answers.len()];
        let both = async {
            tokio::try_join!(writer.write_all(requests.as_bytes()), reader.read_exact(&mut read))
        };
        timeout(PATIENCE, both).await.expect("there is no more").unwrap();
        assert!(read == answers.as_bytes(), "{}", String::from_utf8_lossy(&read));
    }

    /// Reads one line.
    async fn line(&mut self) -> String {
        let mut line = Vec::new();
        while !line.ends_with(b"\r\n") {
            line.push(timeout(PATIENCE, self.0.read_u8()).await.unwrap().unwrap());
        }
        String::from_utf8(line).unwrap().trim_end().to_owned()
    }

    /// Sends a line, and expects one as answer: an error that says this.
    async fn problem(&mut self, line: &str, says: &str) {
        self.send(format!("{line}\r\n")).await;
        let answer = self.line().await;
        assert!(answer.starts_with('-') && answer.contains(says), "{line}: {answer}");
    }

    /// Waits until the server has ended the connection; what it says before is returned.
    async fn end(&mut self) -> String {
        let mut last = Vec::new();
        // A connection that is ended before all was read is reset, which is an end too.
        let _ = timeout(PATIENCE, self.0.read_to_end(&mut last)).await.expect("it goes on");
        String::from_utf8_lossy(&last).into_owned()
    }
}

/// A server and a client of it.
async fn start(options: Options) -> (Running, Client) {
    let running = Running::start(options).await;
    let client = Client::new(&running).await;
    (running, client)
}

/// The same words as an array, as programs send them.
fn array(words: &[&str]) -> String {
    let strings = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
    format!("*{}\r\n{}", words.len(), strings.collect::<String>())
}

//! PostgreSQL tests, using raw messages and a real driver.

mod casts;
pub(crate) mod client;
mod compatibility;
pub(crate) mod driver;
mod extended;
mod limits;
mod login;
mod outage;
mod statements;
mod typed_keys;
mod views;

use lamport_seq_serve::Options;

use self::client::Client;
use crate::TestServer;

/// Starts a server and connects an authenticated client.
async fn start(options: Options) -> (TestServer, Client) {
    let running = TestServer::start(options).await;
    let client = Client::connect(running.postgres).await;
    (running, client)
}

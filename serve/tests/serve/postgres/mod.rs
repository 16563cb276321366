//! PostgreSQL clients, as bytes and as a driver.

mod client;
mod compatibility;
mod driver;
mod extended;
mod limits;
mod login;
mod outage;
mod statements;
mod views;

use lamport_seq_serve::Options;

use self::client::Client;
use crate::TestServer;

/// A server, and a client that has logged in.
async fn start(options: Options) -> (TestServer, Client) {
    let running = TestServer::start(options).await;
    let client = Client::connect(running.postgres).await;
    (running, client)
}

//! PostgreSQL clients, as bytes and as a driver.

mod client;
mod ids;
mod login;
mod order;
mod outage;
mod reports;
mod statements;
mod views;

use lamport_seq_serve::Options;

use self::client::Client;
use crate::Running;

/// A server, and a client that has logged in.
async fn start(options: Options) -> (Running, Client) {
    let running = Running::start(options).await;
    let client = Client::connect(running.postgres).await;
    (running, client)
}

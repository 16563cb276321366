//! How a server begins and ends, whatever the protocol.

use lamport_seq::testing::MemoryStore;
use lamport_seq::{Sequence, StoreHandle};
use lamport_seq_serve::{Options, Server};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use crate::Running;

#[tokio::test]
async fn an_idle_connection_does_not_keep_a_server_from_ending() {
    let running = Running::start(Options::default()).await;
    let mut client = TcpStream::connect(running.redis).await.unwrap();
    let (postgres, http) = (running.postgres, running.http);
    running.stop().await;
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0, "it was ended");
    for address in [postgres, http] {
        TcpStream::connect(address).await.unwrap_err();
    }
}

#[tokio::test]
async fn an_address_that_is_taken_is_named() {
    let running = Running::start(Options::default()).await;
    let options = Options { redis: Some(running.redis), ..Options::default() };
    let store = StoreHandle::new(MemoryStore::new());
    let refused = Server::bind(store, options).await.err().unwrap().to_string();
    assert_eq!(refused, format!("can't listen on {}", running.redis));
    let orders = Sequence::open(&running.store, "orders").await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 1, "no id was taken");
    running.stop().await;
}

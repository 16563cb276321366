//! Protocol-independent startup and shutdown.

use lamport_seq::__private::open_sequence;
use lamport_seq::StoreHandle;
use lamport_seq::testing::MemoryStore;
use lamport_seq_serve::{Options, Server};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use crate::TestServer;

#[tokio::test]
async fn idle_connection_does_not_block_shutdown() {
    let running = TestServer::start(Options::default()).await;
    let mut client = TcpStream::connect(running.redis).await.unwrap();
    let (postgres, http) = (running.postgres, running.http);
    running.stop().await;
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0, "the connection should be closed");
    for address in [postgres, http] {
        TcpStream::connect(address).await.unwrap_err();
    }
}

#[tokio::test]
async fn bind_error_names_the_address() {
    let running = TestServer::start(Options::default()).await;
    let options = Options { redis: Some(running.redis), ..Options::default() };
    let store = StoreHandle::new(MemoryStore::new());
    let refused = Server::bind(store, options).await.err().unwrap().to_string();
    assert_eq!(refused, format!("cannot listen on {}", running.redis));
    let orders = open_sequence(&running.store, "orders").await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 1, "no ID should have been allocated");
    running.stop().await;
}

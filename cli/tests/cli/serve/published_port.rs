//! A cluster of one node behind a published port, as Testcontainers starts it.

use std::net::SocketAddr;

use test_support::{assert_contains, node_addresses};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Runtime;

use super::Served;
use crate::live::Live;

/// Forwards a port of another IP address to `node`, until the runtime ends.
async fn publish(node: SocketAddr) -> SocketAddr {
    // The driver tries the same port at the node's own address, where this refuses connections.
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind((node.ip(), 0).into()).unwrap();
    let address = SocketAddr::from(([127, 0, 0, 99], closed.local_addr().unwrap().port()));

    let listener = TcpListener::bind(address).await.unwrap();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                copy_bidirectional(&mut client, &mut TcpStream::connect(node).await?).await
            });
        }
        drop(closed);
    });
    address
}

#[test]
#[ignore = "crashes: needs one Cassandra node with default settings, and Linux"]
fn stock_a_single_node_needs_no_map() {
    let runtime = Runtime::new().unwrap();
    let address = runtime.block_on(publish(node_addresses()[0]));
    let live = Live::new();
    let url = format!("cassandra://{address}/{}", live.keyspace());
    let env = live.new_env().with("LSEQ_STORE", &url);

    env.ok(&["init", "--rf", "1", "--protection", "skip-ahead"]);
    env.ok(&["create", "orders"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "1\n");
    assert_eq!(Served::start(&env, &[]).client().request("INCR orders"), ":2");

    let report = env.run(&["doctor", "--json"]);
    assert_contains!(report, "paxos-v1");
    assert!(!report.contains("map="), "the node counts as unreachable: {report}");
}

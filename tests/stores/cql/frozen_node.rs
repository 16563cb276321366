//! A node freezes while a client connects.

use std::time::Duration;

use lamport_seq::store::cql::{CqlOptions, CqlStore};
use test_support::mock_cql::Cluster;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product"]
async fn real_time_a_connection_that_stalls_after_the_probe_does_not_use_up_the_timeout() {
    let running = Cluster::with_tables().start().await;
    let node = running.contact_point;
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let options = CqlOptions::new(&proxy.local_addr().unwrap().to_string(), "shop").unwrap();

    let forward = async {
        let mut stalled = None;
        for number in 1..100 {
            let (mut client, _) = proxy.accept().await.unwrap();
            // The first connection is the probe, and the second is the driver's.
            if number == 2 {
                stalled = Some(client);
                continue;
            }
            let mut node = TcpStream::connect(node).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut node).await });
        }
        stalled
    };
    // The driver's keepalive would end the stalled connection only after 20 seconds.
    let options = options.request_timeout(Duration::from_secs(10));
    tokio::select! {
        store = CqlStore::connect(options.connect_timeout(Duration::from_secs(18))) => {
            store.unwrap();
        }
        _ = forward => panic!("the client keeps connecting"),
    }
}

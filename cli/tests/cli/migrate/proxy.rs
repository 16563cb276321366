//! A CQL proxy that discards chosen requests, so that `lseq` stops making progress at a known point.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

/// The length of a frame header, whose last four bytes hold the length of the body.
const HEADER: usize = 9;

type Patterns = Arc<Mutex<Vec<Vec<u8>>>>;

/// Forwards connections to every node of the test cluster until the process exits.
pub(super) struct Proxy {
    /// The address of each node, and that of its proxy.
    addresses: Vec<(SocketAddr, SocketAddr)>,
    discarded: Patterns,
}

impl Proxy {
    pub(super) fn start() -> Self {
        let discarded = Patterns::default();
        let nodes = test_support::node_addresses().into_iter();
        let addresses = nodes.map(|node| (node, listen(node, discarded.clone()))).collect();
        Self { addresses, discarded }
    }

    /// Returns a store URL that reaches every node through the proxy.
    pub(super) fn url(&self, keyspace: &str) -> String {
        let map: Vec<_> =
            self.addresses.iter().map(|(node, own)| format!("{node}={own}")).collect();
        format!("cassandra://{}/{keyspace}?map={}", self.addresses[0].1, map.join(","))
    }

    /// Discards each request that binds `value` and then a value of `next_length` bytes.
    pub(super) fn discard(&self, value: &[u8], next_length: u32) {
        let length = u32::try_from(value.len()).unwrap();
        let pattern = [&length.to_be_bytes(), value, &next_length.to_be_bytes()].concat();
        self.discarded.lock().unwrap().push(pattern);
    }

    /// Forwards all later requests.
    pub(super) fn forward_all(&self) {
        self.discarded.lock().unwrap().clear();
    }
}

/// Starts the proxy for one node and returns its address.
fn listen(node: SocketAddr, discarded: Patterns) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let connection = Arc::new((client, TcpStream::connect(node).unwrap()));
            let (responses, discarded) = (connection.clone(), discarded.clone());
            thread::spawn(move || io::copy(&mut &responses.1, &mut &responses.0));
            thread::spawn(move || {
                let (client, server) = &*connection;
                while forward_request(client, server, &discarded).is_ok() {}
                server.shutdown(Shutdown::Both)
            });
        }
    });
    address
}

fn forward_request(
    mut client: &TcpStream,
    mut server: &TcpStream,
    discarded: &Patterns,
) -> io::Result<()> {
    let mut frame = vec![0; HEADER];
    client.read_exact(&mut frame)?;
    let length = u32::from_be_bytes(*frame.last_chunk().unwrap());
    frame.resize(HEADER + length as usize, 0);
    client.read_exact(&mut frame[HEADER..])?;
    let matches = |pattern: &Vec<u8>| frame.windows(pattern.len()).any(|bytes| bytes == pattern);
    if discarded.lock().unwrap().iter().any(matches) {
        return Ok(());
    }
    server.write_all(&frame)
}

//! Requests of one connection that wait for the store together.

mod sequential;

use std::ops::Range;
use std::time::Duration;

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::{Config, Options};
use test_support::faulty::FaultyStore;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::sleep;

use crate::postgres::client::{self as postgres, bind, execute, parse, query, sync};
use crate::{TestServer, orders_seq, redis};

/// The duration of a write in the tests with a paused clock.
const WRITE: Duration = Duration::from_secs(40);

/// Starts a server with these sequences: `orders`, the strict `strict`, the per-key `tickets`, and
/// the strict `few`, which has 20 IDs.
async fn start(
    options: Options,
    configure: impl FnOnce(Config) -> Config,
) -> (FaultyStore, TestServer) {
    let store = FaultyStore::new();
    let options = Options { wait: 10 * WRITE, views: vec![orders_seq()], ..options };
    let server = TestServer::launch(store.handle(), options, configure).await;
    server.create("strict", Definition::builder().strict(true)).await;
    server.create("few", Definition::builder().strict(true).max_value(20)).await;
    Catalog::new(&server.store).create_per_key("tickets", Definition::default()).await.unwrap();
    (store, server)
}

/// Starts a server whose writes take [`WRITE`].
async fn start_slow(configure: impl FnOnce(Config) -> Config) -> (FaultyStore, TestServer) {
    let (store, server) = start(Options::default(), configure).await;
    store.delay_swaps(WRITE.as_millis().try_into().unwrap());
    (store, server)
}

fn integers(ids: impl Iterator<Item = i64>) -> String {
    ids.map(|id| format!(":{id}\r\n")).collect::<Vec<_>>().concat()
}

fn increment_keys(keys: Range<u32>) -> String {
    keys.map(|key| format!("INCR tickets:{key}\r\n")).collect::<Vec<_>>().concat()
}

#[tokio::test(start_paused = true)]
async fn requests_that_arrive_during_a_write_share_the_next_one() {
    for name in ["strict", "tickets:acme"] {
        let (store, server) = start_slow(|config| config).await;
        let mut client = redis::Client::new(&server).await;
        for _ in 0..4 {
            client.send(format!("INCR {name}\r\n").repeat(16)).await;
            sleep(WRITE / 8).await;
        }
        client.expect(&integers(1..=16)).await;
        client.expect(&integers(17..=64)).await;
        assert_eq!(store.swaps(), 2, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn transaction_shares_a_write() {
    let (store, server) = start_slow(|config| config).await;
    let mut client = redis::Client::new(&server).await;
    client.send(format!("MULTI\r\n{}EXEC\r\n", "INCRBY strict 1\r\n".repeat(50))).await;
    let queued = "+QUEUED\r\n".repeat(50);
    client.expect(&format!("+OK\r\n{queued}*50\r\n{}", integers(1..=50))).await;
    assert_eq!(store.swaps(), 1);
}

#[tokio::test(start_paused = true)]
async fn different_keys_are_written_concurrently_up_to_the_limit() {
    let (store, server) = start_slow(|config| config).await;
    let mut client = redis::Client::new(&server).await;
    client.send(increment_keys(0..300)).await;
    sleep(WRITE * 3 / 4).await;
    assert_eq!(store.swaps(), 128);
    client.expect(&":1\r\n".repeat(300)).await;
}

#[tokio::test(start_paused = true)]
async fn memory_limit_delays_requests_without_failing_them() {
    let (store, server) = start_slow(|config| config.client_memory(1 << 20)).await;
    let (mut clients, mut writes) = (Vec::new(), Vec::new());
    for first in [0, 1000, 2000] {
        let (mut client, before) = (redis::Client::new(&server).await, store.swaps());
        client.send(increment_keys(first..first + 128)).await;
        sleep(WRITE / 4).await;
        clients.push(client);
        writes.push(store.swaps() - before);
    }
    // The second client exhausts the budget, but a single request needs none of it.
    assert!(matches!(writes[..], [128, 100..128, 1]), "{writes:?}");
    for mut client in clients {
        client.expect(&":1\r\n".repeat(128)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn connection_that_waits_for_the_store_is_not_idle() {
    let (_, server) = start_slow(|config| config.idle_timeout(WRITE / 2)).await;
    let mut client = redis::Client::new(&server).await;
    client.exchange("INCR strict", ":1\r\n").await;
    sleep(WRITE / 4).await;
    client.exchange("PING", "+PONG\r\n").await;
    assert_eq!(client.read_until_closed().await, "");
}

#[tokio::test(start_paused = true)]
async fn shutdown_responds_to_waiting_requests() {
    let (store, server) = start_slow(|config| config).await;
    let mut client = redis::Client::new(&server).await;
    let mut session = postgres::Client::connect(server.postgres).await;
    client.send("INCR tickets:a\r\n".repeat(10)).await;
    session.send(&vec![query("SELECT nextval('tickets', 'b')"); 2]).await;
    sleep(WRITE / 2).await;
    assert_eq!(store.swaps(), 2);
    server.stop().await;
    assert_eq!(client.read_until_closed().await, integers(1..=10));
    assert_eq!(session.until_ready().await[1], "D 1");
    assert_eq!(session.until_ready().await[1], "D 2");
    assert_eq!(session.next().await.unwrap(), "E 57P01");
}

#[tokio::test(start_paused = true)]
async fn waiting_requests_time_out_together_in_an_outage() {
    for name in ["orders", "strict"] {
        let store = FaultyStore::new();
        let server = TestServer::with_store(store.handle(), Options::default()).await;
        server.create("strict", Definition::builder().strict(true)).await;
        store.delay_swaps(u32::MAX);
        let mut client = redis::Client::new(&server).await;
        let began = tokio::time::Instant::now();
        client.send(format!("INCR {name}\r\n").repeat(50)).await;
        for _ in 0..50 {
            assert!(client.line().await.contains("; hint: "), "{name}");
        }
        assert!(began.elapsed() < 4 * Options::default().wait, "{name}: {:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn statements_that_end_with_sync_share_a_write() {
    let (store, server) = start_slow(|config| config).await;
    let mut client = postgres::Client::connect(server.postgres).await;
    client.exchange(&[parse("next", "SELECT nextval('tickets', $1)"), sync()]).await;
    let extended = [bind("", "next", &["acme"], false), execute("", 0), sync()].concat();
    let both = [extended, query("SELECT nextval('tickets:acme')")].concat();
    client.send(&[both.repeat(10), query("SELECT lastval()")]).await;
    for id in 1..=20 {
        assert_eq!(client.until_ready().await[1], format!("D {id}"));
    }
    assert_eq!(client.until_ready().await[1], "D 20");
    assert_eq!(store.swaps(), 1);
}

#[tokio::test]
async fn statements_after_an_error_allocate_nothing_until_sync_or_rollback() {
    let (_, server) = start(Options::default(), |config| config).await;
    let mut client = postgres::Client::connect(server.postgres).await;
    let [failing, next] = ["SELECT nextval('missing')", "SELECT nextval('strict')"];
    let run = |text| [parse("", text), bind("", "", &[], false), execute("", 0)].concat();
    let responses = client.exchange(&[run(failing), run(next), sync()]).await;
    assert_eq!(responses, ["1", "2", "E 42P01", "Z I"]);
    client.send(&["BEGIN", failing, next, "ROLLBACK", next].map(query)).await;
    for expected in ["C BEGIN", "E 42P01", "E 25P02", "C ROLLBACK"] {
        assert_eq!(client.until_ready().await[0], expected);
    }
    assert_eq!(client.until_ready().await[1], "D 1");
}

#[tokio::test(start_paused = true)]
async fn s15_cancel_request_burns_the_id_of_the_oldest_statement() {
    let (_, server) = start_slow(|config| config).await;
    let mut client = postgres::Client::connect(server.postgres).await;
    for _ in 0..2 {
        client.send(&[query("SELECT nextval('strict')")]).await;
        sleep(WRITE / 4).await;
    }
    let mut other = postgres::Client::open(server.postgres).await;
    let cancel = [&[0, 0, 0, 16, 4, 210, 22, 46], &client.key[..]].concat();
    other.stream.write_all(&cancel).await.unwrap();
    assert_eq!(other.stream.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(client.until_ready().await, ["E 57014", "Z I"]);
    // The write of ID 1 was sent before the second statement arrived.
    assert_eq!(client.until_ready().await[1], "D 2");
}

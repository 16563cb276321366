//! Limits on memory, idle time and store reads.

use std::time::Duration;

use lamport_seq::store::{Listed, Store, StoreError, StoreErrorKind};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{SequenceName, StoreHandle};
use lamport_seq_serve::Options;
use test_support::{Intercepted, Interceptor, StoreResult};
use tokio::time::{Instant, timeout};

use super::client::{Client, bind, execute, parse, sync};
use crate::{TestServer, orders_seq};

#[tokio::test]
async fn statements_and_portals_share_the_memory_limit() {
    let running =
        TestServer::with_config(Options::default(), |config| config.client_memory(1 << 20)).await;
    let mut first = Client::connect(running.postgres).await;
    let mut second = Client::connect(running.postgres).await;
    // One copy of this statement takes more than half of the limit.
    let wide = format!("select 1{}", ",1".repeat(2400));
    assert_eq!(first.exchange(&[parse("s", &wide), sync()]).await[0], "1");
    assert_eq!(first.exchange(&[bind("p", "s", &[], false), sync()]).await[0], "E 53200");
    assert_eq!(second.exchange(&[parse("s", &wide), sync()]).await[0], "E 53200");
    assert_eq!(second.query(&wide).await[0], "E 53200");
    assert_eq!(second.query("select nextval('orders')").await[1], "D 1");
    first.query("deallocate all").await;
    assert_eq!(second.exchange(&[parse("s", &wide), sync()]).await[0], "1");
}

#[tokio::test]
async fn repeating_a_parameter_cannot_build_a_huge_row() {
    let (_running, mut client) = super::start(Options::default()).await;
    let text = format!("select 1{}", ", set_config('a', $1, false)".repeat(100));
    let value = "x".repeat(60_000);
    let messages = [parse("", &text), bind("", "", &[&value], false), execute("", 0), sync()];
    assert_eq!(client.exchange(&messages).await[2], "E 54000");
}

#[tokio::test]
async fn idle_timeout_closes_the_session() {
    let hour = Duration::from_secs(3600);
    let running =
        TestServer::with_config(Options::default(), |config| config.idle_timeout(hour)).await;
    let mut client = Client::connect(running.postgres).await;
    tokio::time::pause();
    timeout(hour / 2, client.next()).await.unwrap_err();
    assert_eq!(timeout(hour, client.next()).await.unwrap(), None);
}

/// A store on which every scan fails.
struct NoScans(MemoryStore);

impl Interceptor for NoScans {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    async fn list(&self, _: Option<&SequenceName>, _: u32, _: Instant) -> StoreResult<Vec<Listed>> {
        Err(StoreError::new(StoreErrorKind::Refused, "unexpected scan"))
    }
}

#[tokio::test]
async fn catalog_reads_only_the_requested_sequences() {
    let store = StoreHandle::new(Intercepted(NoScans(MemoryStore::new())));
    let options = Options { views: vec![orders_seq()], ..Options::default() };
    let running = TestServer::with_store(store.clone(), options).await;
    let mut client = Client::connect(running.postgres).await;
    let all = "select sequence_name from information_schema.sequences";
    assert_eq!(client.query(all).await[0], "E XX001");
    for (name, expected) in [
        ("orders", "D orders"),
        ("orders_seq", "D orders_seq"),
        ("x", "C SELECT 0"),
        ("", "C SELECT 0"),
    ] {
        let filtered = format!("{all} where sequence_name = '{name}'");
        assert_eq!(client.query(&filtered).await[1], expected);
    }

    let only = ["orders", "missing", "orders"].map(|name| name.parse().unwrap()).to_vec();
    let running = TestServer::with_store(store, Options { only, ..Options::default() }).await;
    let mut client = Client::connect(running.postgres).await;
    assert_eq!(client.query(all).await[1..3], ["D orders", "C SELECT 1"]);
}

#[tokio::test]
async fn constants_do_not_count_as_ids() {
    let options = Options { ids_per_call: 100, ..Options::default() };
    let (_running, mut client) = super::start(options).await;

    let rows = client.query("select 'a', nextval('orders') from generate_series(1, 100)").await;
    assert!(rows.iter().any(|message| message == "C SELECT 100"), "{rows:?}");
}

//! Block views, for ORMs that assign IDs from a block locally.

use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, StoreHandle};
use lamport_seq_serve::{Answers, Options, Server, View};
use test_support::faulty::FaultyStore;

use super::client::Client;
use super::start;
use crate::TestServer;

fn view(name: &str, answers: Answers) -> View {
    let [name, sequence] = [name, "orders"].map(|name| name.parse().unwrap());
    View { name, sequence, block: 50, answers }
}

#[tokio::test]
async fn view_allocates_whole_blocks_and_reports_its_increment() {
    let views = vec![
        view("orders_seq", Answers::Last),
        view("orders_lo", Answers::First),
        view("orders_ids", Answers::Either),
    ];
    let running = TestServer::start(Options { views, ..Options::default() }).await;
    let mut hibernate = Client::connect(running.postgres).await;
    let mut other = Client::connect(running.postgres).await;
    // Every ID that a client could derive from its results.
    let mut issued = Vec::new();
    for _ in 0..20 {
        let next = |name: &str| format!("select nextval('{name}')");
        let number = |response: &[String]| response[1][2..].parse::<i64>().unwrap();
        let last = number(&hibernate.query(&next("orders_seq")).await);
        issued.extend(last - 49..=last);
        issued.push(number(&other.query(&next("orders")).await));
        let first = number(&other.query(&next("orders_lo")).await);
        issued.extend(first..first + 50);
        // The client owns the block on either side of the result.
        let either = number(&other.query(&next("orders_ids")).await);
        issued.extend(either - 49..either + 50);
    }
    assert!(issued.is_sorted_by(|a, b| a < b), "blocks must not overlap: {issued:?}");
    assert!(issued[0] >= 1);
    let text = "select sequence_name, increment from information_schema.sequences";
    let expected = ["D orders|1", "D orders_ids|50", "D orders_lo|50", "D orders_seq|50"];
    assert_eq!(other.query(text).await[1..5], expected);
    let chosen =
        format!("{text} where sequence_schema = 'public' and sequence_name = 'orders_seq'");
    assert_eq!(other.query(&chosen).await[1..3], ["D orders_seq|50", "C SELECT 1"]);
    assert_eq!(other.query(&format!("{text} where increment > 1")).await[0], "E 42601");
    running.stop().await;
}

#[tokio::test]
async fn generate_series_returns_one_row_per_block() {
    let views = vec![view("orders_seq", Answers::Last)];
    let (running, mut client) =
        start(Options { views, ids_per_call: 100, ..Options::default() }).await;
    let blocks = |count| format!("select nextval('orders_seq') from generate_series(1, {count})");
    assert_eq!(client.query(&blocks(3)).await[0], "E 54000");
    assert_eq!(client.query(&blocks(2)).await[1..3], ["D 50", "D 100"]);
    assert_eq!(client.query("select currval('orders_seq')").await[1], "D 100");
    running.stop().await;
}

/// A view named `orders` over `invoices` would reissue the IDs of the sequence `orders`.
#[tokio::test]
async fn view_with_the_name_of_a_sequence_fails_at_startup() {
    let store = StoreHandle::new(MemoryStore::new());
    let catalog = Catalog::new(&store);
    for name in ["orders", "invoices"] {
        catalog.create(name, Definition::default()).await.unwrap();
    }
    let options = || Options {
        postgres: "127.0.0.1:0".parse().ok(),
        views: vec![View {
            sequence: "invoices".parse().unwrap(),
            ..view("orders", Answers::Last)
        }],
        ..Options::default()
    };
    let refused = Server::bind(store.clone(), options()).await.err().unwrap().to_string();
    assert!(refused.starts_with("`orders` is a sequence"), "{refused}");
    assert_eq!(catalog.get("invoices").await.unwrap().timestamp.value, 0);
    catalog.drop("orders").await.unwrap();
    Server::bind(store, options()).await.unwrap();
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_view_unchecked_at_startup_is_checked_on_first_use() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let catalog = Catalog::new(&handle);
    for name in ["orders", "invoices"] {
        catalog.create(name, Definition::default()).await.unwrap();
    }
    let views = vec![view("invoices", Answers::Last), view("orders_seq", Answers::Last)];
    let wait = std::time::Duration::from_secs(1);
    let free = "127.0.0.1:0".parse().ok();
    let options = Options { postgres: free, views, wait, ..Options::default() };
    store.set_unavailable(true);
    let server = Server::bind(handle.clone(), options).await.unwrap();
    store.set_unavailable(false);
    let address = server.postgres().unwrap();
    let server = tokio::spawn(server.run(std::future::pending()));
    let mut client = Client::connect(address).await;
    assert_eq!(client.query("select nextval('invoices')").await[0], "E XX001");
    assert_eq!(client.query("select nextval('orders_seq')").await[1], "D 50");
    server.abort();
}

/// On a descending sequence, a client that receives -11 would continue with -10, a duplicate.
#[tokio::test]
async fn view_requires_an_increment_of_one() {
    let debts = |name, block, answers| View {
        sequence: "debts".parse().unwrap(),
        block,
        ..view(name, answers)
    };
    let views = vec![
        debts("first", 50, Answers::First),
        debts("last", 50, Answers::Last),
        debts("either", 50, Answers::Either),
        debts("single", 1, Answers::First),
    ];
    let (running, mut client) = start(Options { views, ..Options::default() }).await;
    running.create("debts", Definition::builder().increment_by(-1)).await;
    for name in ["first", "last", "either"] {
        for blocks in ["", " from generate_series(1, 2)"] {
            let refused = client.query(&format!("select nextval('{name}'){blocks}")).await;
            assert_eq!(refused[0], "E 54000", "{name}{blocks}");
        }
    }
    let reserved = Catalog::new(&running.store).get("debts").await.unwrap().timestamp.value;
    assert_eq!(reserved, 0);
    assert_eq!(client.query("select nextval('single')").await[1], "D -1");
    running.stop().await;
}

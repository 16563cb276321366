//! How many requests and connections a refill and a fleet of clients need.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use lamport_seq::__private::admin;
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::sql::SqlWatermarks;
use lamport_seq::store::{WatermarkOptions, WatermarkStore as _};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Client, Definition, SequenceName, StoreHandle};
use test_support::watermarks::{key, key_watermark, watermark};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::{Durable, after};
use crate::env::wait_until;

/// What has passed through a proxy.
#[derive(Default)]
struct Traffic {
    open: AtomicUsize,
    requests: AtomicUsize,
    statements: AtomicUsize,
}

/// A database with the table of watermarks, behind a proxy that counts.
struct Counted {
    url: String,
    traffic: Arc<Traffic>,
    runtime: Runtime,
}

impl Counted {
    fn new(durable: &Durable) -> Self {
        let [_, _, host, port, _] = durable.database.parts();
        let (server, runtime) = (format!("{host}:{port}"), Runtime::new().unwrap());
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = durable.database.url();
        // Once a user has logged in over TLS, MySQL accepts the password without it.
        runtime.block_on(SqlWatermarks::new(&url).unwrap().create_table(after(60_000))).unwrap();
        let mode =
            if url.starts_with("postgres") { "sslmode=disable" } else { "ssl-mode=DISABLED" };
        let url = url.replace(&server, &listener.local_addr().unwrap().to_string());
        let traffic = Arc::new(Traffic::default());
        let shared = Arc::clone(&traffic);
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(&server).await.unwrap();
                tokio::spawn(forward(client, server, Arc::clone(&shared)));
            }
        });
        Self { url: format!("{url}?{mode}"), traffic, runtime }
    }

    /// Returns the requests and statements since the last call.
    fn take(&self) -> (usize, usize) {
        (self.traffic.requests.swap(0, SeqCst), self.traffic.statements.swap(0, SeqCst))
    }
}

async fn forward(mut client: TcpStream, mut server: TcpStream, traffic: Arc<Traffic>) {
    traffic.open.fetch_add(1, SeqCst);
    let ((mut requests, mut to_client), (mut responses, mut to_server)) =
        (client.split(), server.split());
    let count = async {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = requests.read(&mut buffer).await {
            let text = String::from_utf8_lossy(&buffer[..length]);
            let begun = text.matches("BEGIN").count() + text.matches("START TRANSACTION").count();
            traffic.requests.fetch_add(begun, SeqCst);
            traffic.statements.fetch_add(begun + text.matches("; ").count(), SeqCst);
            drop(to_server.write_all(&buffer[..length]).await);
        }
    };
    tokio::select! {
        () = count => {}
        _ = copy(&mut responses, &mut to_client) => {}
    }
    traffic.open.fetch_sub(1, SeqCst);
}

fn handle(store: &MemoryStore, url: &str) -> StoreHandle {
    let independent = Arc::new(SqlWatermarks::new(url).unwrap());
    StoreHandle::new(store.clone())
        .with_watermarks(WatermarkOptions::default().independent(independent))
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_refill_takes_few_statements_and_repairs_every_page() {
    const KEYS: usize = 15_000;
    for durable in Durable::all() {
        let (counted, store) = (Counted::new(&durable), MemoryStore::new());
        counted.runtime.block_on(async {
            let catalog = Catalog::new(&handle(&store, &counted.url));
            declare(&catalog, Declaration::Independent).await.unwrap();
            catalog.create_per_key("tickets", Definition::default()).await.unwrap();
            let reconcile = async || {
                counted.take();
                admin::reconcile(&catalog, &mut |_| ()).await.unwrap();
                counted.take().1
            };
            let without_keys = reconcile().await;
            (0..KEYS).for_each(|number| store.tamper(&key(number), Some(key_watermark(7).row)));
            let statements = reconcile().await - without_keys;
            assert!(statements <= KEYS / 100, "{statements} statements");

            // These are the first and the last name of a scan.
            let lost = [key(0), key(9999)];
            for name in &lost {
                store.tamper(name, None);
            }
            reconcile().await;
            for name in lost {
                let row = lamport_seq::store::Store::read(&store, &name, after(1000)).await;
                assert_eq!(row.unwrap().unwrap().timestamp.value, 7);
            }
        });
        let keys = "SELECT count(*) FROM lseq_watermarks WHERE position = 7 AND name > 'tickets'";
        assert_eq!(durable.database.session().ids(keys), [i64::try_from(KEYS).unwrap()]);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_concurrent_reads_share_a_request_but_not_a_deadline() {
    for durable in Durable::all() {
        let counted = Counted::new(&durable);
        counted.runtime.block_on(async {
            let store = SqlWatermarks::new(&counted.url).unwrap();
            let [a, b] = ["a", "b"].map(|name| SequenceName::new(name).unwrap());
            store.raise_watermark("x", &a, watermark(1, 1), after(60_000)).await.unwrap();
            store.raise_watermark("y", &b, watermark(2, 1), after(60_000)).await.unwrap();
            counted.take();
            let read = |scope, name, millis| store.read_watermarks(scope, name, after(millis));
            let (_, first, second, none) = tokio::join!(
                read("x", &a, 0),
                read("x", &a, 60_000),
                read("y", &b, 60_000),
                read("x", &b, 60_000)
            );
            let found = [first, second, none].map(Result::unwrap);
            assert_eq!(found, [vec![watermark(1, 1)], vec![watermark(2, 1)], vec![]]);
            assert_eq!((counted.take().0, counted.traffic.open.load(SeqCst)), (1, 1));
        });
    }
}

/// Raises many watermarks at once.
async fn burst(store: &Arc<SqlWatermarks>) {
    let raises = (0..32).map(|number| {
        let store = Arc::clone(store);
        async move { store.raise_watermark("", &key(number), watermark(1, 1), after(60_000)).await }
    });
    raises.collect::<JoinSet<_>>().join_all().await.into_iter().for_each(Result::unwrap);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_surplus_connections_are_closed() {
    let durable = Durable::postgres();
    let counted = Counted::new(&durable);
    let store = Arc::new(SqlWatermarks::new(&counted.url).unwrap());
    counted.runtime.block_on(burst(&store));
    assert!(counted.traffic.open.load(SeqCst) > 2);
    wait_until("one connection is left", || counted.traffic.open.load(SeqCst) == 1);
}

/// Runs `test` with the URL of a user who may have `limit` connections.
fn with_limit(durable: &Durable, limit: u32, test: impl AsyncFnOnce(&str)) {
    let (database, runtime) = (&durable.database, Runtime::new().unwrap());
    let ([user, password, ..], name, url) = (database.parts(), database.name(), database.url());
    runtime.block_on(SqlWatermarks::new(&url).unwrap().create_table(after(60_000))).unwrap();
    let (create, revoke) = if url.starts_with("postgres") {
        (
            format!("CONNECTION LIMIT {limit} PASSWORD '{password}'"),
            format!("DROP OWNED BY {name};"),
        )
    } else {
        (format!("IDENTIFIED BY '{password}' WITH MAX_USER_CONNECTIONS {limit}"), String::new())
    };
    database.run(&format!("CREATE USER {name} {create}; GRANT ALL ON lseq_watermarks TO {name}"));
    runtime.block_on(test(&url.replacen(&format!("//{user}:"), &format!("//{name}:"), 1)));
    drop(runtime);
    database.run(&format!("{revoke} DROP USER {name}"));
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_requests_wait_for_a_connection_at_the_limit() {
    for durable in Durable::all() {
        with_limit(&durable, 1, async |url| {
            let store = Arc::new(SqlWatermarks::new(url).unwrap());
            assert!(store.has_table(after(60_000)).await.unwrap());
            burst(&store).await;
        });
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_twenty_clients_start_together_with_forty_connections() {
    with_limit(&Durable::postgres(), 40, async |url| {
        let store = MemoryStore::new();
        let catalog = Catalog::new(&handle(&store, url));
        declare(&catalog, Declaration::Independent).await.unwrap();
        catalog.create_per_key("tickets", Definition::default()).await.unwrap();
        let starts = (0..20).map(|number| {
            let handle = handle(&store, url);
            async move {
                let client = Client::from_handle(handle).await.unwrap();
                let tickets = client.per_key("tickets").await.unwrap();
                assert_eq!(tickets.next_id(&format!("k{number}")).await.unwrap(), 1);
                client
            }
        });
        starts.collect::<JoinSet<_>>().join_all().await;
    });
}

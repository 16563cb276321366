//! Per-key sequences across protocols: naming, options, monitoring and shutdown.

use std::time::Duration;

use lamport_seq::store::Store as _;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Advance, Catalog, Definition, StoreHandle};
use lamport_seq_serve::{Options, Server, View};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use test_support::faulty::FaultyStore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::http::fetch;
use crate::postgres::client::{self as postgres, bind, execute, parse, sync};
use crate::postgres::driver::pool;
use crate::{TestServer, orders_seq, redis};

/// A server with the per-key sequence `tickets` and a cache of four keys, and its clients.
struct Fixture {
    store: FaultyStore,
    server: TestServer,
    redis: redis::Client,
    postgres: postgres::Client,
}

impl Fixture {
    async fn start(options: Options) -> Self {
        let store = FaultyStore::new();
        Catalog::new(&store.handle())
            .create_per_key("tickets", Definition::default())
            .await
            .unwrap();
        Self::on(store, options).await
    }

    async fn on(store: FaultyStore, options: Options) -> Self {
        Self::with_handle(store.handle(), store, options).await
    }

    /// Bypasses the fault injection, which does not forward notices.
    async fn following(store: &FaultyStore) -> Self {
        let options = Options { wait: Duration::from_secs(2), ..Options::default() };
        Self::with_handle(StoreHandle::new(store.memory.clone()), store.clone(), options).await
    }

    async fn with_handle(handle: StoreHandle, store: FaultyStore, options: Options) -> Self {
        let server = TestServer::launch(handle, options, |config| {
            config.key_cache(4).default_block_sizes(50..=50)
        })
        .await;
        let redis = redis::Client::new(&server).await;
        let postgres = postgres::Client::connect(server.postgres).await;
        Self { store, server, redis, postgres }
    }

    /// Returns the catalog of an operator in another process.
    fn catalog(&self) -> Catalog {
        Catalog::new(&self.server.store.fresh())
    }

    /// Asserts the first row (`D`) or the error (`E`) of a query.
    async fn select(&mut self, items: &str, expected: &str) {
        let responses = self.postgres.query(&format!("SELECT {items}")).await;
        let first = responses.iter().find(|response| response.starts_with(['D', 'E']));
        assert_eq!(first.map_or("", String::as_str), expected, "{items}");
    }

    async fn http(&self, method: &str, path: &str) -> crate::http::Response {
        fetch(self.server.http, &format!("{method} /v1/sequences{path}"), "").await
    }

    async fn metrics(&self) -> String {
        fetch(self.server.http, "GET /metrics", "").await.body
    }

    async fn wait_for_metric(&self, line: &str) {
        let appeared = async {
            while !self.metrics().await.contains(line) {
                sleep(Duration::from_millis(100)).await;
            }
        };
        timeout(Duration::from_secs(60), appeared).await.expect(line);
    }

    /// Creates an ordinary sequence without the prefix check, as an earlier release does.
    async fn create_unchecked(&self, name: &str, start: i64) {
        let (other, name) = (MemoryStore::new(), name.parse().unwrap());
        let definition = Definition::builder().start_value(start).build().unwrap();
        Catalog::new(&StoreHandle::new(other.clone())).create(&name, definition).await.unwrap();
        let now = Instant::now();
        let created = other.read_birth(&name, now).await.unwrap().unwrap();
        self.store.memory.write_birth(&name, created, None, now).await.unwrap();
        self.store.memory.tamper(&name, other.read(&name, now).await.unwrap());
    }
}

#[tokio::test]
async fn a_key_is_the_same_counter_in_every_notation() {
    let mut f = Fixture::start(Options::default()).await;
    let pool = pool(&f.server, "").await.unwrap();
    let longest = "K".repeat(190);
    let keys = ["Acme", "acme", "\"acme\"", "Acme.com", "a.public.orders", "a b", "a+b", "o'b"];
    for key in keys.into_iter().chain(["a:B", "a/ids", "Ü&=%", &longest]) {
        let literal = key.replace('\'', "''");
        f.select(&format!("nextval('tickets:{literal}')"), "D 1").await;
        f.select(&format!("nextval('Public.Tickets', '{literal}')"), "D 2").await;
        f.select(&format!("nextval('\"tickets:{}\"')", literal.replace('"', "\"\"")), "D 3").await;
        f.redis.pipeline(&redis::array(&["INCR", &format!("tickets:{key}")]), ":4\r\n").await;
        let encoded = utf8_percent_encode(key, NON_ALPHANUMERIC);
        assert_eq!(f.http("POST", &format!("/tickets:{encoded}/ids")).await.json()["id"], "5");
        assert_eq!(f.http("POST", &format!("/tickets/ids?key={encoded}")).await.json()["id"], "6");
        for (sql, value, expected) in [
            ("SELECT nextval($1)", &*format!("tickets:{key}"), 7),
            ("SELECT nextval('tickets', $1)", key, 8),
            ("SELECT nextval('tickets:' || $1)", key, 9),
            ("SELECT nextval(('tickets' || ':' || $1::text)::regclass)", key, 10),
            ("SELECT nextval(concat('public.\"tickets\":', $1))", key, 11),
        ] {
            let id: i64 = sqlx::query_scalar(sql).bind(value).fetch_one(&pool).await.unwrap();
            assert_eq!(id, expected, "{sql} with {value}");
        }
        f.select(&format!("currval('tickets', '{literal}'), lastval()"), "D 3|3").await;
        let stored = f.http("GET", &format!("/tickets?key={encoded}")).await.json();
        assert_eq!(stored["last_reserved"], "11");
    }
    sqlx::query("SELECT nextval('tickets', $1::int8)").bind(42_i64).execute(&pool).await.unwrap();
    f.select("nextval('tickets', 042), nextval('tickets:42')", "D 2|3").await;
}

#[tokio::test]
async fn redis_commands_treat_an_unused_key_as_absent() {
    let mut f = Fixture::start(Options::default()).await;
    f.redis.expect_error("SETNX tickets:a 500", "lseq advance").await;
    for (request, reply) in [
        ("SETNX tickets:a 0", ":0\r\n"),
        ("GET tickets:a", "$-1\r\n"),
        ("EXISTS tickets:a", ":0\r\n"),
        ("INCRBY tickets:a 5", ":5\r\n"),
        ("MULTI\r\nINCR tickets:a\r\nINCR tickets:b", "+OK\r\n+QUEUED\r\n+QUEUED\r\n"),
        ("EXEC", "*2\r\n:6\r\n:1\r\n"),
        ("MGET tickets:a tickets:c other:a", "*3\r\n$1\r\n6\r\n$-1\r\n$-1\r\n"),
        ("EXISTS tickets:a tickets:b tickets:c", ":2\r\n"),
        ("SETNX tickets:a 6", ":0\r\n"),
    ] {
        f.redis.exchange(request, reply).await;
    }
    f.redis.expect_error("SETNX tickets:a 7", "lseq advance").await;
}

#[tokio::test]
async fn invalid_requests_write_nothing() {
    let mut f = Fixture::start(Options::default()).await;
    for key in ["", " a", "a ", "a\tb", "a\u{200b}", "e\u{301}", &"k".repeat(191), &"k".repeat(300)]
    {
        f.redis.send(redis::array(&["INCR", &format!("tickets:{key}")])).await;
        let reply = f.redis.line().await;
        assert!(reply.starts_with("-ERR") && reply.contains("key"), "{reply}");
        f.select(&format!("nextval('tickets:ok'), nextval('tickets:{key}')"), "E 22023").await;
        f.select(&format!("nextval('tickets', '{key}')"), "E 22023").await;
        let encoded = utf8_percent_encode(key, NON_ALPHANUMERIC);
        assert_eq!(f.http("POST", &format!("/tickets/ids?key={encoded}")).await.status, 400);
    }
    f.redis.expect_error("INCR tickets", "`tickets:KEY`").await;
    f.redis.expect_error("GET tickets", "`tickets:KEY`").await;
    for (arguments, error) in [
        ("'tickets'", "E 22023"),
        ("'orders', 'a'", "E 22023"),
        ("'tickets', NULL", "E 22004"),
        ("'tickets', 'a', 'b'", "E 42601"),
        ("'tikets', 'a'", "E 42P01"),
        ("'tikets:A'", "E 42P01"),
        ("'orders:a'", "E 42P01"),
    ] {
        f.select(&format!("nextval({arguments})"), error).await;
    }
    for query in ["", "?key=a&key=b", "?key=%ff", "?key=a&count=0"] {
        assert_eq!(f.http("POST", &format!("/tickets/ids{query}")).await.status, 400, "{query}");
    }
    assert_eq!(f.http("POST", "/tikets:a/ids").await.status, 404);
    assert!(f.http("GET", "/tickets:a").await.problem().contains("has not been used"));
    let mut scan = f.catalog().keys("tickets").await.unwrap().scan();
    while let Some(page) = scan.next_page().await.unwrap() {
        assert!(page.is_empty(), "{page:?}");
    }
}

#[tokio::test]
async fn ordinary_names_with_colons_resolve_as_before() {
    let mut f = Fixture::start(Options::default()).await;
    f.server.create("app:orders", Definition::builder()).await;
    f.create_unchecked("tickets:old", 100).await;
    f.select("nextval('App:Orders'), nextval(' public.app:orders ')", "D 1|2").await;
    f.select("nextval('tickets:new'), nextval('tickets:old')", "D 1|100").await;
    f.select("nextval('tickets:Old')", "D 1").await;
    f.select("nextval('tickets', 'old')", "E 22023").await;
    f.redis.exchange("INCR tickets:old", ":101\r\n").await;
    f.store.set_unavailable(true);
    f.select("nextval('App:Orders'), currval('app:orders')", "D 3|3").await;
    f.store.set_unavailable(false);
    f.catalog().drop("tickets").await.unwrap();
    f.redis.expect_error("INCR tickets:new", "dropped").await;
    f.create_unchecked("tickets:later", 7).await;
    f.redis.exchange("INCR tickets:later", ":7\r\n").await;
    f.select("nextval('tickets:Later')", "D 8").await;
}

#[tokio::test]
async fn only_covers_all_keys_or_one() {
    let only = |name: &str| Options { only: vec![name.parse().unwrap()], ..Options::default() };
    let mut f = Fixture::start(only("tickets")).await;
    f.wait_for_metric("cached_keys{sequence=\"tickets\"} 0").await;
    f.create_unchecked("tickets:old", 100).await;
    f.redis.exchange("INCR tickets:a", ":1\r\n").await;
    f.redis.expect_error("INCR tickets:old", "--only").await;
    let mut f = Fixture::on(f.store, only("tickets:a")).await;
    f.select("nextval('tickets:a'), nextval('tickets', 'a')", "D 2|3").await;
    f.select("nextval('tickets:A')", "E 42P01").await;
    f.redis.expect_error("INCR tickets:b", "--only").await;
    let f = Fixture::on(f.store, only("orders")).await;
    assert_eq!(f.http("POST", "/tickets/ids?key=a").await.status, 404);
}

#[tokio::test]
async fn a_view_can_use_a_key_but_cannot_shadow_one() {
    let views = vec![View { sequence: "tickets:a".parse().unwrap(), ..orders_seq() }];
    let mut f = Fixture::start(Options { views, ..Options::default() }).await;
    f.select("nextval('orders_seq'), nextval('tickets:a')", "D 10|11").await;
    f.select("nextval('orders_seq', 'a')", "E 22023").await;
    let views = vec![View { name: "tickets:b".parse().unwrap(), ..orders_seq() }];
    let options = Options { views, postgres: "127.0.0.1:0".parse().ok(), ..Options::default() };
    let error = Server::bind(f.store.handle(), options).await.err().unwrap().to_string();
    assert!(error.contains("is a key of `tickets`"), "{error}");
}

#[tokio::test]
async fn default_block_size_does_not_apply_to_strict_sequences() {
    let mut f = Fixture::start(Options::default()).await;
    f.server.create("events", Definition::builder().strict(true)).await;
    f.redis.exchange("INCR events\r\nGET events", ":1\r\n$1\r\n1\r\n").await;
}

#[tokio::test]
async fn portal_allocates_only_the_fetched_rows() {
    let mut f = Fixture::start(Options::default()).await;
    let statement = parse("", "SELECT nextval('tickets', $1) FROM generate_series(1, 3)");
    let portal = || bind("", "", &["a"], false);
    let abandoned = [statement, portal(), execute("", 1), sync()];
    assert_eq!(f.postgres.exchange(&abandoned).await, ["1", "2", "D 1", "s", "Z I"]);
    let finished = [portal(), execute("", 2), execute("", 2), execute("", 0), sync()];
    let expected = ["2", "D 2", "D 3", "s", "D 4", "C SELECT 1", "C SELECT 0", "Z I"];
    assert_eq!(f.postgres.exchange(&finished).await, expected);
    f.select("nextval('tickets:a')", "D 5").await;
}

#[tokio::test]
async fn concurrent_requests_share_writes_on_every_protocol() {
    const EACH: u32 = 16;
    let mut f =
        Fixture::start(Options { wait: Duration::from_secs(60), ..Options::default() }).await;
    f.redis.exchange("INCR tickets:a", ":1\r\n").await;
    f.store.delay_swaps(300);
    let mut requests = JoinSet::new();
    for _ in 0..EACH {
        let (mut redis, http) = (redis::Client::new(&f.server).await, f.server.http);
        let mut postgres = postgres::Client::connect(f.server.postgres).await;
        requests.spawn(async move {
            tokio::join!(
                redis.exchange("INCRBY tickets:a 1", ":"),
                postgres.query("SELECT nextval('tickets', 'a') FROM generate_series(1, 1)"),
                fetch(http, "POST /v1/sequences/tickets/ids?key=a&count=1", ""),
            );
        });
    }
    requests.join_all().await;
    assert!(f.store.swaps() < EACH, "{} writes", f.store.swaps());
    f.redis.exchange("GET tickets:a", &format!("$2\r\n{}\r\n", 1 + 3 * EACH)).await;
}

#[tokio::test]
async fn long_lived_connections_do_not_accumulate_keys() {
    let mut f = Fixture::start(Options::default()).await;
    for key in 0..200 {
        f.select(&format!("nextval('tickets:tenant{key}')"), "D 1").await;
    }
    for key in 0..200 {
        f.redis.exchange(&format!("INCR tickets:tenant{key}"), ":2\r\n").await;
    }
    f.select("currval('tickets:tenant168')", "D 1").await;
    f.select("currval('tickets:tenant167')", "E 55000").await;
    let catalog = "sequence_name FROM information_schema.sequences";
    let listed = f.postgres.query(&format!("SELECT {catalog}")).await;
    assert_eq!(listed[1..4], ["D orders", "D tickets", "C SELECT 2"]);
    f.select(&format!("{catalog} WHERE sequence_name = 'tickets:tenant0'"), "").await;
    let status = f.http("GET", "").await;
    assert!(!status.body.contains("tenant") && !f.metrics().await.contains("tenant"));
    let tickets = &status.json()["sequences"][1];
    assert!(tickets["store"]["per_key"] == true && tickets["problem"].is_null(), "{tickets}");
    assert!(tickets["server"]["cached_keys"].as_u64().unwrap() <= 4, "{tickets}");
    assert_eq!([&tickets["server"]["given"], &tickets["server"]["burned"]], ["400", "0"]);
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_stopped_sequence_is_reported_and_resumes_after_recovery() {
    let mut running = Fixture::following(&FaultyStore::new()).await;
    running.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
    running.select("nextval('tickets:a')", "D 1").await;
    running.redis.exchange("EXISTS tickets:a", ":1\r\n").await;
    for name in ["tickets", "tickets:a"] {
        running.store.memory.tamper(&name.parse().unwrap(), None);
    }
    let mut restarted = Fixture::following(&running.store).await;
    for f in [&mut running, &mut restarted] {
        f.select("nextval('tickets:b')", "E XX001").await;
        assert!(f.metrics().await.contains("stopped{sequence=\"tickets\"} 1"));
        assert_eq!(f.http("GET", "").await.json()["sequences"][1]["problem"]["kind"], "stopped");
    }
    assert_eq!(fetch(running.server.http, "GET /readyz", "").await.status, 503);
    let keys = running.catalog().keys_unchecked("tickets", Definition::default()).await.unwrap();
    keys.advance("a", Advance::above(10)).await.unwrap();
    keys.restore().await.unwrap();
    for (mut f, expected) in [(running, "D 11"), (restarted, "D 12")] {
        f.wait_for_metric("stopped{sequence=\"tickets\"} 0").await;
        assert_eq!(fetch(f.server.http, "GET /readyz", "").await.status, 200);
        f.select("nextval('tickets:a')", expected).await;
        f.redis.exchange("EXISTS tickets:a", ":1\r\n").await;
    }
}

/// The pipeline needs far longer than the server waits for its connections.
#[tokio::test]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_shutdown_responds_to_every_write_that_was_sent() {
    let mut f =
        Fixture::start(Options { wait: Duration::from_secs(60), ..Options::default() }).await;
    f.store.delay_swaps(700);
    // Requests for several IDs do not share a write.
    f.redis.pipeline(&"INCRBY tickets:a 2\r\n".repeat(100), ":2\r\n").await;
    let catalog = f.catalog();
    f.server.stop().await;
    let replies = f.redis.read_until_closed().await;
    assert_eq!(replies.lines().count(), 99);
    assert!(replies.contains("shutting down"), "{replies}");
    let last = replies.lines().rev().find_map(|line| line.strip_prefix(':')).unwrap();
    let stored = catalog.keys("tickets").await.unwrap().get("a").await.unwrap().unwrap();
    assert_eq!(stored.timestamp.value.to_string(), last);
}

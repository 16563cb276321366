//! PostgreSQL, MySQL and MariaDB as the watermark store.

mod connections;
#[cfg(all(unix, feature = "serve"))]
mod copies;
#[cfg(all(unix, feature = "serve"))]
mod health;
mod requests;
mod schemas;
#[cfg(target_os = "linux")]
mod tls;
#[cfg(unix)]
mod urls;

use std::fs;
use std::time::Duration;

use futures::future::join_all;
use lamport_seq::SequenceName;
use lamport_seq::store::sql::SqlWatermarks;
use lamport_seq::store::{Claim, DurableWatermark, StoreErrorKind, WatermarkStore as _};
use test_support::assert_contains;
use test_support::watermarks::{assert_forward_only, assert_keeps_keys, watermark};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::Instant;

use super::server::Database;
use crate::env::TestEnv;

const ALLOC: &[&str] = &["alloc", "orders", "--create"];

/// A database whose server flushes each commit until this is dropped.
pub(crate) struct Durable {
    pub(crate) database: Database,
    /// The statement that restores the settings of a MySQL or MariaDB server.
    restore: Option<String>,
}

impl Durable {
    pub(crate) fn postgres() -> Self {
        Self { database: Database::postgres(), restore: None }
    }

    fn mariadb_and_mysql() -> impl Iterator<Item = Self> {
        [Database::mariadb_alone, Database::mysql_alone].into_iter().map(|open| {
            let database = open();
            let restore = database.session().text(
                "SELECT CAST(CONCAT('SET GLOBAL innodb_flush_log_at_trx_commit = ', \
                 @@innodb_flush_log_at_trx_commit, ', GLOBAL sync_binlog = ', @@sync_binlog) AS CHAR)",
            );
            database.run("SET GLOBAL innodb_flush_log_at_trx_commit = 1, GLOBAL sync_binlog = 1");
            Self { database, restore: Some(restore) }
        })
    }

    pub(crate) fn mysql() -> Self {
        Self::mariadb_and_mysql().nth(1).unwrap()
    }

    fn all() -> impl Iterator<Item = Self> {
        std::iter::once_with(Self::postgres).chain(Self::mariadb_and_mysql())
    }

    /// Returns a host without a watermark directory that uses the database at `url`.
    fn host_at(&self, url: &str) -> TestEnv {
        let [_, password, ..] = self.database.parts();
        TestEnv::embedded()
            .with("LSEQ_WATERMARK_STORE", &self.without_password(url))
            .with("LSEQ_WATERMARK_PASSWORD", &password)
    }

    fn without_password(&self, url: &str) -> String {
        let [_, password, ..] = self.database.parts();
        url.replace(&format!(":{password}@"), "@")
    }

    fn host(&self) -> TestEnv {
        self.host_at(&self.database.url())
    }

    fn initialized_host(&self) -> TestEnv {
        let env = self.host();
        env.ok(&["init"]);
        env
    }
}

impl Drop for Durable {
    fn drop(&mut self) {
        self.restore.iter().for_each(|restore| self.database.run(restore));
    }
}

/// A TCP proxy to a database.
struct Proxy {
    url: String,
    link: watch::Sender<Link>,
    _runtime: Runtime,
}

/// What a proxy does with new connections. Every change closes the existing ones.
#[derive(Clone, Copy)]
enum Link {
    Up,
    Closed,
    Silent,
}

impl Proxy {
    fn to(database: &Database) -> Self {
        let [_, _, host, port, _] = database.parts();
        let (server, runtime) = (format!("{host}:{port}"), Runtime::new().unwrap());
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = database.url().replace(&server, &listener.local_addr().unwrap().to_string());
        let (link, receiver) = watch::channel(Link::Up);
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(Self::forward(client, server.clone(), receiver.clone()));
            }
        });
        Self { url, link, _runtime: runtime }
    }

    async fn forward(mut client: TcpStream, server: String, mut link: watch::Receiver<Link>) {
        let state = *link.borrow_and_update();
        match state {
            Link::Closed => {}
            Link::Silent => drop(link.changed().await),
            Link::Up => {
                let mut server = TcpStream::connect(server).await.unwrap();
                tokio::select! {
                    biased;
                    _ = link.changed() => {}
                    _ = tokio::io::copy_bidirectional(&mut client, &mut server) => {}
                }
            }
        }
    }

    fn set(&self, link: Link) {
        self.link.send_replace(link);
    }
}

fn after(millis: u64) -> Instant {
    Instant::now() + Duration::from_millis(millis)
}

/// The claims of one client share a request, so `other` provides those that race in the server.
async fn assert_claims(store: &SqlWatermarks, other: &SqlWatermarks) {
    let name = &SequenceName::new("claimed").unwrap();
    let claim_in = async |store: &SqlWatermarks, scope: &str, from, watermark, reads: &[&str]| {
        let reads = reads.iter().map(|&scope| (scope.to_owned(), name)).collect();
        let claim = Claim { scope, name, from, watermark, reads };
        store.claims().unwrap().claim(&claim, after(60_000)).await.unwrap()
    };
    let claim = async |scope: &str, from, watermark, reads: &[&str]| {
        claim_in(store, scope, from, watermark, reads).await
    };
    let up = |value| watermark(value, 1);
    assert_eq!(claim("a", 0, up(10), &[]).await, Some(vec![]));
    for (from, to) in [(0, 10), (9, 20), (0, 5), (10, 10)] {
        assert_eq!(claim("a", from, up(to), &["a"]).await, None, "{from} to {to}");
    }
    let found = claim("b", 0, up(1), &["a", "none", "b"]).await;
    assert_eq!(found, Some(vec![vec![up(10)], vec![], vec![up(1)]]));
    assert!(claim("a", 15, up(i64::MAX), &[]).await.is_some());
    let down = claim("a", 0, watermark(i64::MIN, -1), &["a"]).await;
    assert_eq!(down.unwrap()[0].len(), 2);

    for round in 0..20 {
        // Even rounds race to insert the row, and odd rounds to update it.
        let (scope, end) = (format!("race {}", round / 2), up(round + 1));
        let race = |store| claim_in(store, &scope, round, end, &[]);
        let results = join_all([store, other, store, other].map(race)).await;
        assert_eq!(results.iter().flatten().count(), 1);
        // Of two claims on different rows, at least one sees the other.
        let (x, y) =
            tokio::join!(claim("x", round, end, &["y"]), claim_in(other, "y", round, end, &["x"]));
        assert!([x.unwrap(), y.unwrap()].contains(&vec![vec![end]]));
    }

    // Two clients claim the same rows in opposite orders. Each row has one winner, who reads it.
    let scopes: Vec<_> = (1..=150).map(|value| (format!("shared {value}"), up(value))).collect();
    let claim_all = async |store, scopes: Vec<&(String, DurableWatermark)>| {
        let claim =
            async |(scope, end): &(String, _)| claim_in(store, scope, 0, *end, &[scope]).await;
        join_all(scopes.into_iter().map(claim)).await
    };
    let (forward, backward) = tokio::join!(
        claim_all(store, scopes.iter().collect()),
        claim_all(other, scopes.iter().rev().collect())
    );
    for ((scope, end), results) in scopes.iter().zip(forward.iter().zip(backward.iter().rev())) {
        let won: Vec<_> = results.0.iter().chain(results.1).collect();
        assert_eq!(won, [&vec![vec![*end]]], "{scope}");
    }
}

async fn assert_raises_many(store: &SqlWatermarks) {
    let names = ["b", r"\'; --", "a"].map(|name| SequenceName::new(name).unwrap());
    for (values, expected) in [([5, 5, 5], [5, 5, 5]), ([4, i64::MAX, 6], [5, i64::MAX, 6])] {
        let batch: Vec<_> = names.iter().zip(values.map(|value| watermark(value, 1))).collect();
        store.raise_many_watermarks("many", &batch, after(60_000)).await.unwrap();
        for (name, value) in names.iter().zip(expected) {
            let found = store.read_watermarks("many", name, after(60_000)).await.unwrap();
            assert_eq!(found, [watermark(value, 1)]);
        }
    }
}

fn assert_conforms(url: &str) {
    Runtime::new().unwrap().block_on(async {
        let (store, deadline) = (SqlWatermarks::new(url).unwrap(), after(120_000));
        let (first, second) =
            tokio::join!(store.create_table(deadline), store.create_table(deadline));
        first.and(second).unwrap();
        assert_forward_only(&store).await;
        assert_keeps_keys(&store, 1000).await;
        assert_raises_many(&store).await;
        assert_claims(&store, &SqlWatermarks::new(url).unwrap()).await;

        // Scopes and names are compared byte by byte, and are never interpreted.
        let mut rng = fastrand::Rng::with_seed(0);
        let long: String = std::iter::repeat_with(|| rng.alphanumeric()).take(9000).collect();
        let texts = ["e", "E", "e ", "é", "🦀", r"\'; --", "$1 ?"];
        let scopes = [format!("{long}a"), format!("{long}A"), String::new()];
        let scopes = scopes.iter().map(String::as_str).chain(texts);
        let pairs = scopes.map(|scope| (scope, "x")).chain(texts.map(|name| ("names", name)));
        for (value, (scope, name)) in (1..).zip(pairs) {
            let name = SequenceName::new(name).unwrap();
            assert_eq!(store.read_watermarks(scope, &name, deadline).await.unwrap(), []);
            store.raise_watermark(scope, &name, watermark(value, 1), deadline).await.unwrap();
            let found = store.read_watermarks(scope, &name, deadline).await.unwrap();
            assert_eq!(found, [watermark(value, 1)]);
        }

        let name = SequenceName::new("contended").unwrap();
        let raise_all = async |values: [i64; 4]| {
            for value in values {
                store.raise_watermark("", &name, watermark(value, 1), deadline).await.unwrap();
            }
        };
        tokio::join!(raise_all([1, 4, 12, 2]), raise_all([2, 5, 8, 11]), raise_all([3, 6, 9, 7]));
        assert_eq!(store.read_watermarks("", &name, deadline).await.unwrap(), [watermark(12, 1)]);
    });
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_every_database_conforms() {
    Durable::all().for_each(|durable| assert_conforms(&durable.database.url()));
}

#[test]
#[ignore = "sources: needs PostgreSQL and PgBouncer"]
fn sources_pooler_and_session_defaults_do_not_matter() {
    let database = Database::postgres();
    for setting in [
        "synchronous_commit = off",
        "default_transaction_isolation = serializable",
        "bytea_output = escape",
    ] {
        database.run(&format!("ALTER DATABASE {} SET {setting}", database.name()));
    }
    let url = database.through("LSEQ_TEST_PGBOUNCER");
    let store = SqlWatermarks::new(&database.url()).unwrap();
    Runtime::new()
        .unwrap()
        .block_on(async move { store.create_table(after(60_000)).await })
        .unwrap();
    // A deferred trigger sees the setting with which the transaction commits.
    database.run(
        "CREATE FUNCTION synchronous() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
         ASSERT current_setting('synchronous_commit') = 'on'; RETURN NULL; END $$;
         CREATE CONSTRAINT TRIGGER synchronous AFTER INSERT OR UPDATE ON lseq_watermarks
         INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION synchronous()",
    );
    assert_conforms(&url);
    let unchanged = "SELECT 1::bigint WHERE current_setting('synchronous_commit') = 'off'";
    assert_eq!(super::server::Session::open(&url).ids(unchanged), [1]);
    // The pooler's connections would prevent dropping the database.
    database.run(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
         WHERE datname = current_database() AND pid <> pg_backend_pid()",
    );
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_init_creates_a_table_that_migration_ignores() {
    for durable in Durable::all() {
        let (env, source) = (durable.host(), &durable.database.env);
        durable.database.run("CREATE TABLE orders (id SERIAL PRIMARY KEY)");
        source.plan_and_fence("1000");
        let discover = ["migrate", "discover", "--headroom", "1000"];
        let before = (source.run(&discover), source.run(&super::VERIFY));

        assert_contains!(env.run(&["init", "--dry-run"]), "would be created with: CREATE TABLE");
        // The source's environment has no watermark store, so the store does not get one yet.
        let store = format!("--store=sqlite:{}", env.path("ids.db").display());
        source.ok(&["init", &store]);
        source.ok(&["create", "orders", &store]);
        for command in [ALLOC, &["list"], &["status", "orders"], &["recover"]] {
            env.fails(1, "no table `lseq_watermarks`", command);
        }
        let json = env.ok(&["init", "--json"]);
        assert_eq!(env.filtered(&json), "{\"file\":\"[FOLDER]/ids.db\",\"created\":false}\n");
        assert_eq!(env.ok(ALLOC), "1\n");
        assert_contains!(
            env.run(&["init"]),
            &format!("{} already exists", durable.database.name())
        );

        assert_eq!((source.run(&discover), source.run(&super::VERIFY)), before);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_every_client_must_use_the_database_of_init() {
    const REQUIRED: &str = "requires a watermark store that this client does not use";
    let (right, wrong) = (Durable::postgres(), Durable::postgres());
    let env = right.initialized_host();
    env.ok(ALLOC);
    let store = format!("sqlite:{}", env.path("ids.db").display());
    let without = TestEnv::bare().with("LSEQ_STORE", &store);
    let other = wrong.host().with("LSEQ_STORE", &store);
    without.ok(&["init"]);
    without.fails(1, REQUIRED, ALLOC);
    other.fails(1, REQUIRED, &["init"]);
    other.fails(1, "no table `lseq_watermarks`", ALLOC);

    // The other database may have a table already, for another store.
    wrong.initialized_host();
    other.fails(1, REQUIRED, &["init"]);
    other.fails(1, REQUIRED, ALLOC);
    assert_eq!(env.ok(ALLOC), "2\n");

    without.ok(&["init", "--watermark-store=off", "--dry-run"]);
    without.fails(1, REQUIRED, ALLOC);
    without.ok(&["init", "--watermark-store=off"]);
    assert_eq!(without.ok(ALLOC), "3\n");
    other.ok(&["init"]);
    assert_eq!(other.ok(ALLOC), "4\n");
    env.fails(1, REQUIRED, ALLOC);
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_restore_is_repaired_and_keys_continue_without_a_gap() {
    for durable in Durable::all() {
        let host = || durable.host().with("LSEQ_WATERMARK_SCOPE", "shop");
        let (old, new) = (host(), host());
        let ticket = |env: &TestEnv, key| env.ok(&["alloc", "tickets", "--key", key]);
        old.ok(&["init"]);
        old.ok(&["create", "tickets", "--per-key"]);
        assert_eq!([old.ok(ALLOC), ticket(&old, "acme")], ["1\n", "1\n"]);
        old.copy("ids.db", "backup.db");
        let lost = [old.ok(ALLOC), ticket(&old, "acme"), ticket(&old, "globex")];
        assert_eq!(lost, ["2\n", "2\n", "1\n"]);

        fs::copy(old.path("backup.db"), new.path("ids.db")).unwrap();
        assert_eq!([ticket(&new, "acme"), ticket(&new, "globex")], ["3\n", "2\n"]);
        assert!(new.ok(ALLOC).trim().parse::<i64>().unwrap() > 2);
        new.ok(&["doctor"]);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL and a standby"]
fn sources_postgres_must_be_a_primary_with_a_logged_table() {
    let durable = Durable::postgres();
    let env = durable.initialized_host();
    env.ok(ALLOC);
    let standby = durable.host_at(&durable.database.through("LSEQ_TEST_STANDBY"));
    crate::env::wait_until("the standby is refused", || {
        standby.run(&["init"]).contains("a replica")
    });
    standby.fails(4, "a replica", &["init"]);

    durable.database.run("ALTER TABLE lseq_watermarks SET UNLOGGED");
    for command in [ALLOC, &["init"]] {
        env.fails(1, "`ALTER TABLE lseq_watermarks SET LOGGED`", command);
    }
    durable.database.run("ALTER TABLE lseq_watermarks SET LOGGED");
    assert_eq!(env.ok(ALLOC), "2\n");
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mysql_must_flush_commits() {
    for durable in Durable::mariadb_and_mysql() {
        let env = durable.initialized_host();
        for (statement, bad, good, why) in [
            ("SET GLOBAL innodb_flush_log_at_trx_commit =", "2", "1", "does not flush"),
            ("SET GLOBAL sync_binlog =", "0", "1", "does not flush"),
            ("ALTER TABLE lseq_watermarks ENGINE =", "MyISAM", "InnoDB", "ENGINE = InnoDB`"),
        ] {
            durable.database.run(&format!("{statement} {bad}"));
            let outputs = [env.run(ALLOC), env.run(&["init"])];
            durable.database.run(&format!("{statement} {good}"));
            for output in outputs {
                assert!(output.contains("--- exit 1") && output.contains(why), "{output}");
            }
        }
        durable.database.run("SET GLOBAL autocommit = 0");
        let output = env.run(ALLOC);
        durable.database.run("SET GLOBAL autocommit = 1");
        assert_eq!(output, "1\n");
        let positions = "SELECT position FROM lseq_watermarks WHERE name = 'orders'";
        assert_eq!(durable.database.session().ids(positions), [1]);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_calls_end_by_their_deadline_and_reconnect() {
    for durable in Durable::all() {
        let (proxy, env) = (Proxy::to(&durable.database), durable.initialized_host());
        let [_, password, ..] = durable.database.parts();
        let url = proxy.url.replace(&format!(":{password}@"), "@");
        let store = SqlWatermarks::new(&url).unwrap().password_file(env.path("password"));
        Runtime::new().unwrap().block_on(async move {
            let list = async |millis| store.list_watermarks("", after(millis)).await;
            env.write("password", "outdated");
            assert_contains!(list(60_000).await.unwrap_err().to_string(), "rejected the password");
            env.write("password", &password);
            list(60_000).await.unwrap();
            // The pooled connection is closed, as by a restart.
            let (server, epoch) = (store.server(), store.epoch(after(60_000)).await.unwrap());
            proxy.set(Link::Up);
            list(60_000).await.unwrap();
            // S31: that calls for a refill, although no request has failed.
            assert_ne!(store.epoch(after(60_000)).await.unwrap(), epoch);
            assert_eq!(store.server(), server);
            for link in [Link::Silent, Link::Closed] {
                proxy.set(link);
                assert_eq!(list(100).await.unwrap_err().kind(), StoreErrorKind::Unknown);
            }
            proxy.set(Link::Up);
            list(60_000).await.unwrap();
            proxy
        });
    }
}

#[test]
#[cfg(all(unix, feature = "serve"))]
#[ignore = "sources: needs PostgreSQL"]
fn sources_outage_fails_reservations_and_leaves_buffers_usable() {
    const UNAVAILABLE: &str = "the watermark store is unavailable";
    let durable = Durable::postgres();
    let proxy = Proxy::to(&durable.database);
    let env = durable.host_at(&proxy.url);
    env.ok(&["init"]);
    env.ok(&["create", "invoices", "--strict"]);
    let served = crate::serve::Served::start(&env, &[]);
    let mut client = served.client();
    assert_eq!((client.id(), &*client.request("INCR invoices")), (1, ":1"));

    proxy.set(Link::Closed);
    env.fails(4, UNAVAILABLE, &["init"]);
    env.fails(4, UNAVAILABLE, &["backup", "-", "--timeout=2s"]);
    env.fails(4, UNAVAILABLE, &["alloc", "invoices", "--timeout=2s"]);
    assert_contains!(client.request("INCR invoices"), "watermark store");
    assert_eq!(client.id(), 2);

    proxy.set(Link::Up);
    crate::env::wait_until("reservations resume", || client.request("INCR invoices") == ":2");
}

#[test]
fn invalid_urls_are_rejected_without_showing_a_password() {
    let env = TestEnv::embedded();
    for (url, why) in [
        ("postgres://shop:secret@127.0.0.1/shop", "contains a password"),
        ("postgres://shop@127.0.0.1/shop?password=secret", "contains a password"),
        ("MariaDB://shop@127.0.0.1", "no database name"),
        ("mysql:shop", "expected //"),
        ("postgresql://127.0.0.1:port/shop", "invalid port"),
        ("postgres://127.0.0.1/shop?sslmode=always", "must be one of disable, prefer"),
        ("host=127.0.0.1 dbname=shop", "use postgres://USER@HOST/DATABASE"),
        ("Server=127.0.0.1;Pwd=secret", "contains a password"),
        ("postgres://127.0.0.1:1,127.0.0.1:2/shop", "several hosts"),
    ] {
        for command in [ALLOC, &["init"]] {
            let output = env.run(&[command, &["--watermark-store", url]].concat());
            assert!(output.contains("--- exit 2") && output.contains(why), "{output}");
            assert!(!output.contains("secret") && !env.path("ids.db").exists(), "{output}");
        }
    }
}

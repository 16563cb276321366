//! Connections to a SQL server: their number, logins, TLS and switchovers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lamport_seq::SequenceName;
use lamport_seq::store::sql::SqlWatermarks;
use lamport_seq::store::{StoreError, StoreErrorKind, WatermarkStore as _};
use test_support::assert_contains;
use test_support::watermarks::watermark;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::{Durable, after};
use crate::env::wait_until;

/// A blocking client with its own pool.
struct Client(Arc<SqlWatermarks>, Runtime);

impl Client {
    fn new(url: &str) -> Self {
        Self(Arc::new(SqlWatermarks::new(url).unwrap()), Runtime::new().unwrap())
    }

    fn create_table(&self) -> Result<(), StoreError> {
        self.1.block_on(self.0.create_table(after(60_000)))
    }

    /// Raises `count` new watermarks at once.
    fn raise(&self, count: usize, millis: u64) -> Result<(), StoreError> {
        static NEXT_NAME: AtomicU64 = AtomicU64::new(0);

        let raises = std::iter::repeat_n(Arc::clone(&self.0), count).map(|store| async move {
            let number = NEXT_NAME.fetch_add(1, Ordering::Relaxed);
            let name = SequenceName::new(format!("k{number}")).unwrap();
            store.raise_watermark("", &name, watermark(1, 1), after(millis)).await
        });
        self.1
            .block_on(async { raises.collect::<JoinSet<_>>().join_all().await })
            .into_iter()
            .collect()
    }
}

/// Returns SQL that makes PostgreSQL run `statement` during each commit, where no timeout applies.
pub(super) fn on_commit(statement: &str) -> String {
    format!(
        "CREATE FUNCTION hook() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {statement};
         RETURN NULL; END $$; CREATE CONSTRAINT TRIGGER hook AFTER INSERT OR UPDATE
         ON lseq_watermarks INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION hook()"
    )
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_stalled_requests_do_not_use_up_connections() {
    for durable in Durable::all() {
        let (url, mut blocker) = (durable.database.url(), durable.database.session());
        let client = Client::new(&url);
        client.create_table().unwrap();
        let (block, count) = if url.starts_with("postgres") {
            blocker.run(&on_commit("PERFORM pg_advisory_xact_lock_shared(1)")).unwrap();
            (
                "SELECT pg_advisory_lock(1)",
                "SELECT count(*) FROM pg_stat_activity \
                 WHERE datname = current_database() AND wait_event = 'advisory'",
            )
        } else {
            (
                "BEGIN; SELECT * FROM lseq_watermarks FOR UPDATE",
                "SELECT count(*) FROM information_schema.processlist \
                 WHERE db = DATABASE() AND info LIKE 'INSERT%'",
            )
        };
        blocker.run(block).unwrap();
        wait_until("the client stops connecting", || {
            let error = client.raise(8, 500).unwrap_err();
            assert!(blocker.ids(count)[0] < 16);
            error.to_string().contains("earlier requests")
        });
        let error = Client::new(&url).raise(1, 10_000).unwrap_err();
        assert_contains!(error.to_string(), "earlier requests");
        drop(blocker);
        wait_until("requests resume", || client.raise(1, 10_000).is_ok());
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_commit_with_a_warning_is_not_durable() {
    let database = &Durable::postgres().database;
    database.run(&format!("ALTER DATABASE {} SET client_min_messages = error", database.name()));
    Client::new(&database.url()).create_table().unwrap();
    database.run(&on_commit("RAISE WARNING 'canceling wait'"));
    let error = Client::new(&database.url()).raise(1, 60_000).unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Unknown);
    assert_contains!(error.to_string(), "canceling wait");
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_running_client_leaves_the_table_of_a_dump_empty() {
    for durable in Durable::mariadb_and_mysql() {
        let (client, mut session) =
            (Client::new(&durable.database.url()), durable.database.session());
        client.create_table().unwrap();
        client.raise(1, 60_000).unwrap();
        client.1.block_on(client.0.list_watermarks("", after(60_000))).unwrap();
        session
            .run("RENAME TABLE lseq_watermarks TO dump; CREATE TABLE lseq_watermarks LIKE dump")
            .unwrap();
        let error = client.raise(2, 60_000).unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Unknown);
        assert_contains!(error.to_string(), "its table is empty");
        let names = ["a", "b"].map(|name| SequenceName::new(name).unwrap());
        let batch = names.each_ref().map(|name| (name, watermark(1, 1)));
        let result = client.1.block_on(client.0.raise_many_watermarks("", &batch, after(60_000)));
        assert_contains!(result.unwrap_err().to_string(), "its table is empty");
        assert_eq!(session.ids("SELECT count(*) FROM lseq_watermarks"), [0]);
        session.run("INSERT INTO lseq_watermarks SELECT * FROM dump").unwrap();
        client.raise(2, 60_000).unwrap();
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_switchover_is_transient() {
    for durable in Durable::mariadb_and_mysql() {
        let client = Client::new(&durable.database.url());
        client.create_table().unwrap();
        for (start, end) in [
            ("read_only = 1", "read_only = 0"),
            ("TRANSACTION READ ONLY", "TRANSACTION READ WRITE"),
        ] {
            durable.database.run(&format!("SET GLOBAL {start}"));
            let result = client.raise(1, 60_000);
            durable.database.run(&format!("SET GLOBAL {end}"));
            assert_eq!(result.unwrap_err().kind(), StoreErrorKind::Unknown);
        }
        client.raise(1, 60_000).unwrap();
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_default_isolation_level_does_not_matter() {
    for durable in Durable::mariadb_and_mysql() {
        let (url, mut session) = (durable.database.url(), durable.database.session());
        Client::new(&url).create_table().unwrap();
        session
            .run(
                "SET GLOBAL TRANSACTION ISOLATION LEVEL READ UNCOMMITTED; BEGIN;
             INSERT INTO lseq_watermarks VALUES (UNHEX(SHA2('', 256)), 'dirty', '', '', 1, '')",
            )
            .unwrap();
        let client = Client::new(&url);
        let names = client.1.block_on(client.0.list_watermarks("", after(60_000)));
        session.run("ROLLBACK; SET GLOBAL TRANSACTION ISOLATION LEVEL REPEATABLE READ").unwrap();
        assert!(names.unwrap().is_empty());
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mysql_login_works_behind_a_proxy_without_tls() {
    let durable = Durable::mysql();
    let proxy = super::Proxy::to(&durable.database);
    let env = durable.host_at(&format!("{}?ssl-mode=DISABLED", proxy.url));
    env.ok(&["init"]);

    // Like a restart, this empties the server's cache of passwords.
    durable.database.run("FLUSH PRIVILEGES");
    assert_eq!(env.ok(super::ALLOC), "1\n");
}

#[test]
#[cfg(unix)]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mysql_login_on_its_socket_needs_tls_even_while_it_is_cached() {
    let durable = Durable::mysql();
    let query =
        "SELECT CAST(IF(@@socket LIKE '/%', @@socket, CONCAT(@@datadir, @@socket)) AS CHAR)";
    // The real path may exceed the length limit for sockets.
    let link = durable.database.env.path("socket");
    std::os::unix::fs::symlink(durable.database.session().text(query), &link).unwrap();
    let [_, password, .., name] = durable.database.parts();
    durable.database.run(&format!(
        "CREATE USER `{name}`@localhost IDENTIFIED BY '{password}';
         GRANT SELECT, INSERT, UPDATE, CREATE ON {name}.* TO `{name}`@localhost"
    ));
    let url = format!("mysql://{name}@/{name}?socket={}", link.display());

    let plaintext = durable.host_at(&format!("{url}&ssl-mode=DISABLED"));
    plaintext.fails(1, "needs TLS", &["init"]);
    durable.host_at(&url).ok(&["init"]);
    plaintext.fails(1, "except while the server has the password cached", &["init"]);
    durable.database.run(&format!("DROP USER `{name}`@localhost"));
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_each_connection_reads_the_certificates() {
    let durable = Durable::mariadb_and_mysql().nth(1).unwrap();
    let (env, url) = (&durable.database.env, durable.database.url());
    let client =
        Client::new(&format!("{url}?ssl-mode=REQUIRED&ssl-ca={}", env.path("ca.pem").display()));
    env.write("ca.pem", "");
    client.create_table().unwrap_err();
    let ca = "SELECT CAST(CONCAT(@@datadir, 'ca.pem') AS CHAR)";
    std::fs::copy(durable.database.session().text(ca), env.path("ca.pem")).unwrap();
    client.create_table().unwrap();
}

#[test]
#[ignore = "sources: needs PostgreSQL and PgBouncer"]
fn sources_wrong_passwords_and_ignored_tls_parameters_are_refused() {
    let durable = Durable::postgres();
    let [_, password, ..] = durable.database.parts();
    let url =
        durable.database.through("LSEQ_TEST_PGBOUNCER").replace(&format!(":{password}@"), "@");
    for (query, exit, why) in
        [("", 1, "rejected the password"), ("?tls=true", 2, "sslmode=verify-full")]
    {
        let url = format!("{url}{query}");
        let env = crate::env::TestEnv::embedded().with("PGPASSWORD", "wrong");
        env.fails(exit, why, &["init", "--watermark-store", &url]);
        env.with("LSEQ_SOURCE", &url).fails(exit, why, &["migrate", "discover"]);
    }
    // The pooler's connections would prevent dropping the database.
    durable.database.run(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
         WHERE datname = current_database() AND pid <> pg_backend_pid()",
    );
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_only_an_enabled_subscription_makes_a_replica() {
    let durable = Durable::postgres();
    let database = &durable.database;
    let env = durable.initialized_host();
    let publisher = database.sibling();
    publisher.run("CREATE TABLE lseq_watermarks (); CREATE PUBLICATION p FOR ALL TABLES");
    database.run(&format!(
        "CREATE SUBSCRIPTION upgrade CONNECTION '{}' PUBLICATION p \
         WITH (create_slot = false, copy_data = false)",
        publisher.url()
    ));
    env.fails(4, "the subscription upgrade writes to its table", &["init"]);

    database.run("ALTER SUBSCRIPTION upgrade DISABLE");
    assert_eq!(env.ok(super::ALLOC), "1\n");
    database.run("ALTER SUBSCRIPTION upgrade SET (slot_name = NONE); DROP SUBSCRIPTION upgrade");
}

/// A trigger sends the error with which Group Replication announces a change of its primary.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_switchover_of_a_group_is_transient() {
    let durable = Durable::mysql();
    let client = Client::new(&durable.database.url());
    client.create_table().unwrap();
    durable.database.run(
        "CREATE TRIGGER switchover BEFORE INSERT ON lseq_watermarks FOR EACH ROW
         SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 4094",
    );

    let error = client.raise(1, 60_000).unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Unknown);
    assert_contains!(error.hint().unwrap(), "switchover");
}

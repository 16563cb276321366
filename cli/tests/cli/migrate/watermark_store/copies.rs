//! Old primaries and copies of the watermark store (S35).

use super::{ALLOC, Durable};
use crate::env::wait_until;
use crate::serve::Served;

const OTHER_SERVER: &str = "reach different copies of the watermark store";

/// Like a DNS record, the default `search_path` directs only new connections to another table.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_server_leaves_an_old_primary_and_refills_the_new_one() {
    let durable = Durable::postgres();
    let (env, database) = (durable.initialized_host(), &durable.database);
    env.ok(&["alloc", "tickets", "--key=a", "--create"]);
    env.copy("ids.db", "backup.db");
    database.run(
        "CREATE SCHEMA promoted;
         CREATE TABLE promoted.lseq_watermarks (LIKE lseq_watermarks INCLUDING ALL);
         INSERT INTO promoted.lseq_watermarks SELECT * FROM lseq_watermarks",
    );
    let server = Served::start(&env, &[]);
    assert_eq!(server.client().request("INCR tickets:a"), ":2");

    database.run(&format!("ALTER DATABASE {} SET search_path = promoted", database.name()));
    let mut session = database.session();
    let position = "SELECT position FROM promoted.lseq_watermarks WHERE name = 'tickets:a'";
    wait_until("the refill", || session.ids(position) == [2]);
    assert_eq!(server.client().request("INCR tickets:a"), ":3");

    drop(server);
    let mut store = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    store.restore("main", env.path("backup.db"), Some(|_| ())).unwrap();
    assert_eq!(env.ok(&["alloc", "tickets:a"]), "4\n");
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_url_of_a_copy_is_refused_but_that_of_a_proxy_is_not() {
    for durable in Durable::all() {
        let (env, database) = (durable.initialized_host(), &durable.database);
        env.ok(ALLOC);
        let (copy, from) = (database.sibling(), database.name());
        let to = copy.name();
        if database.url().starts_with("postgres") {
            database.run(&format!("DROP DATABASE {to}"));
            database.run(&format!("CREATE DATABASE {to} TEMPLATE {from}"));
        } else {
            copy.run(&format!(
                "CREATE TABLE lseq_watermarks LIKE {from}.lseq_watermarks;
                 INSERT INTO lseq_watermarks SELECT * FROM {from}.lseq_watermarks"
            ));
        }
        let proxy = super::Proxy::to(database);
        let [copy, proxied] = [&copy.url(), &proxy.url].map(|url| durable.without_password(url));
        env.fails(1, OTHER_SERVER, &["alloc", "orders", "--watermark-store", &copy]);
        env.fails(1, OTHER_SERVER, &["doctor", "--watermark-store", &copy]);
        assert_eq!(env.ok(&["alloc", "orders", "--watermark-store", &proxied]), "2\n");

        env.ok(&["init", "--watermark-store", &copy, "--replace-watermark-store=lost"]);
        assert_eq!(env.ok(&["alloc", "orders", "--watermark-store", &copy]), "3\n");
    }
}

//! The supported SQL statements.

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;

use super::client::{Client, bind, execute, parse, sync};
use super::start;
use crate::TestServer;

/// Runs each query and compares its responses up to `ReadyForQuery`.
async fn assert_responses(client: &mut Client, cases: &[(&str, &[&str])]) {
    for (text, expected) in cases {
        let mut response = client.query(text).await;
        assert_eq!(response.pop().unwrap(), "Z I", "{text}");
        assert_eq!(response, *expected, "{text}");
    }
}

#[tokio::test]
async fn nextval_accepts_equivalent_spellings() {
    let running = TestServer::start(Options::default()).await;
    Catalog::new(&running.store).create("Big", Definition::default()).await.unwrap();
    let mut client = Client::connect(running.postgres).await;
    let next = |text| (text, "nextval");
    let texts = [
        next("SELECT NEXTVAL('Orders')"),
        next("select nextval( 'public.orders' );"),
        next("select pg_catalog.nextval('shop.public.orders'::regclass)"),
        next("select nextval('\"orders\"'::text::regclass) -- '"),
        next("/* a ; */ select nextval($$orders$$)"),
        next("select nextval(E'orders')"),
        next("select * from nextval('orders')"),
        ("SELECT nextval('orders') AS next_value_1", "next_value_1"),
        ("SELECT nextval('orders') AS \"Id\"", "Id"),
        ("SELECT nextval('orders') id", "id"),
    ];
    for (index, (text, column)) in texts.into_iter().enumerate() {
        let expected = [format!("T {column}"), format!("D {}", index + 1), "C SELECT 1".to_owned()];
        assert_eq!(client.query(text).await[..3], expected, "{text}");
    }
    assert_responses(
        &mut client,
        &[
            ("select nextval('Big')", &["E 42P01"]),
            (
                "select nextval('\"Big\"'), nextval('orders')",
                &["T nextval|nextval", "D 1|11", "C SELECT 1"],
            ),
            ("select nextval('orders'), nextval('ordres')", &["E 42P01"]),
            ("select nextval('orders')", &["T nextval", "D 12", "C SELECT 1"]),
        ],
    )
    .await;
    running.stop().await;
}

#[tokio::test]
async fn casts_never_truncate_an_id() {
    let running = TestServer::start(Options::default()).await;
    running.create("large", Definition::builder().start_value(4_294_967_297)).await;
    let mut client = Client::connect(running.postgres).await;
    assert_responses(
        &mut client,
        &[
            ("select nextval('orders')::int as id", &["T id", "D 1", "C SELECT 1"]),
            ("select nextval('large')::text", &["T nextval", "D 4294967297", "C SELECT 1"]),
            ("select nextval('large')::int", &["E 22003"]),
            ("select nextval('large')::int from generate_series(1, 2)", &["E 22003"]),
            ("select nextval('large')::int2", &["E 42601"]),
            ("select nextval('large')", &["T nextval", "D 4294967298", "C SELECT 1"]),
        ],
    )
    .await;
    for (kind, row) in [("int", "D 00000002"), ("bigint", "D 0000000000000003"), ("text", "D 4")] {
        let text = format!("select nextval('orders')::{kind}");
        let messages = [parse("", &text), bind("", "", &[], true), execute("", 0), sync()];
        assert_eq!(client.exchange(&messages).await[2], row);
    }
    running.stop().await;
}

#[tokio::test]
async fn generate_series_allocates_all_ids_or_none() {
    let (running, mut client) = start(Options { ids_per_call: 100, ..Options::default() }).await;
    let header = "T nextval";
    assert_responses(
        &mut client,
        &[
            (
                "select nextval('orders') from generate_series(1, 2)",
                &[header, "D 1", "D 2", "C SELECT 2"],
            ),
            (
                "select nextval('orders') from generate_series(-1, 0) as g(i)",
                &[header, "D 3", "D 4", "C SELECT 2"],
            ),
            ("select nextval('orders') from generate_series(1, 0)", &[header, "C SELECT 0"]),
            ("select nextval('orders') from generate_series(1, -1)", &[header, "C SELECT 0"]),
            ("select nextval('orders') from generate_series(1, 101)", &["E 54000"]),
            (
                "select nextval('orders'), nextval('orders') from generate_series(1, 51)",
                &["E 54000"],
            ),
            (
                "select nextval('orders') from generate_series(-9223372036854775808, \
            9223372036854775807)",
                &["E 54000"],
            ),
            (
                "select nextval('orders') from generate_series(1, 18446744073709551616)",
                &["E 22P02"],
            ),
            ("select nextval('orders') from generate_series(1, 1.5)", &["E 22P02"]),
            ("select nextval('orders') from generate_series(1, '')", &["E 42601"]),
            ("select nextval('orders') from generate_series(1, 2) limit 1", &["E 42601"]),
            ("select nextval('orders') from generate_series(1, 2) where false", &["E 42601"]),
            ("select 'a' from generate_series(1, 101)", &["E 54000"]),
            ("select nextval('orders')", &[header, "D 5", "C SELECT 1"]),
        ],
    )
    .await;
    let text = "select nextval('orders') from generate_series(1, $1)";
    for (count, expected) in
        [("0", "C SELECT 0"), ("", "E 22P02"), ("1.5", "E 22P02"), ("-1", "C SELECT 0")]
    {
        let messages = [parse("", text), bind("", "", &[count], false), execute("", 0), sync()];
        assert_eq!(client.exchange(&messages).await[2], expected, "{count}");
    }
    assert_responses(&mut client, &[("select nextval('orders')", &[header, "D 6", "C SELECT 1"])])
        .await;
    running.stop().await;
}

#[tokio::test]
async fn currval_and_lastval_are_per_connection() {
    let (running, mut client) = start(Options::default()).await;
    let mut other = Client::connect(running.postgres).await;
    assert_responses(
        &mut client,
        &[
            ("select currval('orders')", &["E 55000"]),
            ("select lastval()", &["E 55000"]),
            ("select nextval('orders')", &["T nextval", "D 1", "C SELECT 1"]),
        ],
    )
    .await;
    other.query("select nextval('orders')").await;
    assert_responses(
        &mut client,
        &[
            ("select currval('orders'), lastval()", &["T currval|lastval", "D 1|1", "C SELECT 1"]),
            ("discard all", &["C DISCARD ALL"]),
            ("select lastval()", &["E 55000"]),
            ("select setval('orders', 1)", &["E 42501"]),
            ("select setval(pg_get_serial_sequence('a', 'b'), max(id)) from a", &["E 42501"]),
            ("select nextval('orders')", &["T nextval", "D 3", "C SELECT 1"]),
        ],
    )
    .await;
    running.stop().await;
}

#[tokio::test]
async fn driver_and_pool_setup_queries_are_supported() {
    let (running, mut client) = start(Options::default()).await;
    let is_void = |column| [format!("T {column}"), "D".to_owned(), "C SELECT 1".to_owned()];
    assert_responses(&mut client, &[
        ("", &["I"]),
        (";", &["I"]),
        ("-- ping", &["I"]),
        ("SELECT 1", &["T ?column?", "D 1", "C SELECT 1"]),
        ("SELECT 1+1 AS result", &["T result", "D 2", "C SELECT 1"]),
        ("SHOW TRANSACTION ISOLATION LEVEL",
            &["T transaction_isolation", "D read committed", "C SELECT 1"]),
        ("show standard_conforming_strings",
            &["T standard_conforming_strings", "D on", "C SELECT 1"]),
        ("SHOW TIME ZONE", &["T TimeZone", "D UTC", "C SELECT 1"]),
        ("SHOW work_mem", &["E 42704"]),
        ("SELECT * FROM current_schema()", &["T current_schema", "D public", "C SELECT 1"]),
        ("select current_catalog, current_user",
            &["T current_catalog|current_user", "D shop|app", "C SELECT 1"]),
        ("SELECT set_config('TimeZone', 'UTC', false)", &["T set_config", "D UTC", "C SELECT 1"]),
        ("SELECT setting FROM pg_catalog.pg_settings WHERE name='default_transaction_isolation'", &[
            "T setting", "D read committed", "C SELECT 1",
        ]),
        ("SELECT oid, typarray FROM pg_type WHERE typname = 'hstore'",
            &["T oid|typarray", "C SELECT 0"]),
        ("SELECT t.oid, t.typname FROM pg_type as t WHERE t.typname IN ('int8', 'bool')", &[
            "T oid|typname", "D 16|bool", "D 20|int8", "C SELECT 2",
        ]),
        // Type names in a subquery must not be mistaken for the outer filter.
        ("SELECT ns.nspname, t.oid, t.typtype, t.elemtypoid \
          FROM (SELECT typ.oid FROM pg_type AS typ WHERE typname = 'void') AS t \
          JOIN pg_namespace AS ns ON (ns.oid = typnamespace) \
          WHERE typname IN ('int8') OR (typtype = 'p' AND typname IN ('record')) \
          ORDER BY CASE WHEN typtype IN ('b', 'p') THEN 0 END", &[
            "T nspname|oid|typtype|elemtypoid", "D pg_catalog|20|b|null", "C SELECT 1",
        ]),
        ("SELECT pg_type.oid, enumlabel FROM pg_enum JOIN pg_type ON \
            pg_type.oid=enumtypid", &["T oid|enumlabel", "C SELECT 0"]),
        ("select string_agg(word, ',') from pg_catalog.pg_get_keywords() where word <> ALL \
            ('{a,abs}')", &[
            "T string_agg", "D select", "C SELECT 1",
        ]),
        ("SET client_min_messages TO warning;SET TIME ZONE INTERVAL '+00:00' HOUR TO \
            MINUTE;", &["C SET", "C SET"]),
        ("START TRANSACTION READ ONLY; SAVEPOINT \"a\"; RELEASE \"a\"; ROLLBACK TO a; END", &[
            "C START TRANSACTION", "C SAVEPOINT", "C RELEASE", "C ROLLBACK", "C COMMIT",
        ]),
        ("DEALLOCATE pdo_stmt_00000001", &["C DEALLOCATE"]),
        ("select * from orders", &["E 42601"]),
        ("create sequence invoices", &["E 42601"]),
        ("drop sequence orders", &["E 42601"]),
        ("insert into orders values (nextval('orders'))", &["E 42601"]),
    ])
    .await;
    assert_eq!(
        client.query("SELECT pg_advisory_unlock_all()").await[..3],
        is_void("pg_advisory_unlock_all")
    );
    let version = &client.query("select pg_catalog.version()").await[1];
    assert!(version.starts_with("D PostgreSQL 17.0"), "{version}");
    running.stop().await;
}

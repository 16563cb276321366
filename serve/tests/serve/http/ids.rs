//! Ids over HTTP.

use lamport_seq::{Catalog, Definition, Sequence};
use lamport_seq_serve::Options;
use serde_json::json;

use super::ask;
use crate::{Running, orders_seq};

#[tokio::test]
async fn one_id_is_one_step_away() {
    let running = Running::start(Options::default()).await;
    let answer = ask(running.http, "POST /v1/sequences/orders/ids", "").await;
    assert_eq!((answer.status, answer.json()["id"].as_str()), (200, Some("1")), "{answer:?}");
    let text = "Accept: text/plain\r\n";
    let answer = ask(running.http, "POST /v1/sequences/orders/ids", text).await;
    assert_eq!((answer.status, answer.body.as_str()), (200, "2\n"));
    running.stop().await;
}

#[tokio::test]
async fn several_ids_come_one_by_one_and_as_ranges() {
    let running = Running::start(Options::default()).await;
    let definition = Definition::builder().start_value(-10).min_value(-10).increment_by(5);
    let catalog = Catalog::new(&running.store);
    catalog.create("fives", definition.build().unwrap()).await.unwrap();
    let answer = ask(running.http, "POST /v1/sequences/fives/ids?count=3", "").await;
    assert_eq!(
        answer.json(),
        json!({
            "id": "-10",
            "ids": ["-10", "-5", "0"],
            "ranges": [
                { "first": "-10", "last": "0", "increment": "5", "first_number": -10, "last_number": 0 }
            ],
        })
    );
    let text = "Accept: text/plain\r\n";
    let answer = ask(running.http, "POST /v1/sequences/fives/ids?count=3", text).await;
    assert_eq!(answer.body, "5\n10\n15\n");
    running.stop().await;
}

/// 3509161061361442710 in JSON is 3509161061361443000 in JavaScript, and so is its neighbour.
#[tokio::test]
async fn an_id_beyond_the_numbers_of_javascript_is_also_text() {
    let running = Running::start(Options::default()).await;
    let first = 3_509_161_061_361_442_710_i64;
    let definition = Definition::builder().start_value(first).build().unwrap();
    Catalog::new(&running.store).create("large", definition).await.unwrap();
    let answer = ask(running.http, "POST /v1/sequences/large/ids?count=2", "").await.json();
    assert_eq!(answer["ids"], json!(["3509161061361442710", "3509161061361442711"]));
    assert_eq!(answer["ranges"][0]["first"], "3509161061361442710");
    assert_eq!(answer["ranges"][0]["first_number"], first);
    running.stop().await;
}

/// A `GET` that computes was answered from a cache.
#[tokio::test]
async fn no_cache_can_give_an_id_twice() {
    let running = Running::start(Options::default()).await;
    for method in ["GET", "HEAD", "PUT", "DELETE", "OPTIONS"] {
        let answer = ask(running.http, &format!("{method} /v1/sequences/orders/ids"), "").await;
        assert_eq!((answer.status, answer.header("allow")), (405, Some("post")), "{method}");
    }
    let answer = ask(running.http, "GET /v1/sequences/orders/ids", "").await;
    assert!(answer.problem().contains("curl -X POST"), "{answer:?}");
    let answer = ask(running.http, "POST /v1/sequences/orders/ids", "").await;
    assert_eq!(answer.header("cache-control"), Some("no-store"));
    assert_eq!(answer.json()["id"], "1", "no id was taken before");
    running.stop().await;
}

/// `batchSize=0` was an exception.
#[tokio::test]
async fn a_count_that_is_none_is_an_error_and_takes_no_id() {
    let running = Running::start(Options::default()).await;
    let counts = ["0", "-1", "1.5", "18446744073709551616", "", "5x", "%00", "10001", "5&count=6"];
    for count in counts {
        let path = format!("POST /v1/sequences/orders/ids?count={count}");
        let answer = ask(running.http, &path, "").await;
        assert_eq!(answer.status, 400, "{count}");
        answer.problem();
    }
    for (query, says) in [
        ("?cuont=5", "`cuont` is not known: only `count`"),
        ("?count=5&x=1", "`x` is not known"),
        ("?5", "`5` is not known"),
        ("?count=5&count=5", "more than one `count`"),
        ("?count", "not a number"),
    ] {
        let answer = ask(running.http, &format!("POST /v1/sequences/orders/ids{query}"), "").await;
        assert_eq!(answer.status, 400, "whoever wants five must not get one: {query}");
        assert!(answer.problem().contains(says), "{answer:?}");
    }
    let orders = Sequence::open(&running.store, "orders").await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 1);
    running.stop().await;
}

#[tokio::test]
async fn a_sequence_is_described_and_nothing_taken() {
    let running = Running::start(Options::default()).await;
    let before = ask(running.http, "GET /v1/sequences/orders", "").await;
    let after = ask(running.http, "GET /v1/sequences/orders", "").await;
    assert_eq!(before.json(), after.json());
    assert_eq!(after.json()["last_reserved"], "0");
    assert_eq!(after.json()["left"], "9223372036854775807");
    assert_eq!(after.json()["definition"]["increment_by"], "1");
    running.stop().await;
}

#[tokio::test]
async fn a_name_may_hold_any_text() {
    let running = Running::start(Options::default()).await;
    let catalog = Catalog::new(&running.store);
    catalog.create("Bestellungen/ids 日本 <b>?#%", Definition::default()).await.unwrap();
    let path = "/v1/sequences/Bestellungen%2Fids%20%E6%97%A5%E6%9C%AC%20%3Cb%3E%3F%23%25";
    let answer = ask(running.http, &format!("POST {path}/ids"), "").await;
    assert_eq!((answer.status, answer.json()["id"].as_str()), (200, Some("1")), "{answer:?}");
    let answer = ask(running.http, &format!("GET {path}"), "").await;
    assert_eq!(answer.json()["name"], "Bestellungen/ids 日本 <b>?#%");
    running.stop().await;
}

#[tokio::test]
async fn each_refusal_has_its_status_and_says_what_to_do() {
    let running = Running::start(Options::default()).await;
    let catalog = Catalog::new(&running.store);
    let definition = Definition::builder().max_value(2).build().unwrap();
    catalog.create("small", definition).await.unwrap();
    let post =
        async |name: &str| ask(running.http, &format!("POST /v1/sequences/{name}/ids"), "").await;
    let unknown = post("ordres").await;
    assert_eq!(unknown.status, 404);
    assert!(unknown.problem().contains("lseq create ordres"), "{unknown:?}");
    assert_eq!((post("small").await.status, post("small").await.status), (200, 200));
    let exhausted = post("small").await;
    assert_eq!(exhausted.status, 410);
    assert!(exhausted.problem().contains("lseq alter"), "{exhausted:?}");
    catalog.create("old", Definition::default()).await.unwrap();
    catalog.drop("old").await.unwrap();
    let dropped = post("old").await;
    assert_eq!(dropped.status, 500);
    assert!(dropped.problem().contains("--recreate"), "{dropped:?}");
    running.stop().await;
}

#[tokio::test]
async fn who_asks_for_ids_of_a_view_is_sent_to_its_sequence() {
    let running = Running::start(Options { views: vec![orders_seq()], ..Options::default() }).await;
    for request in ["POST /v1/sequences/orders_seq/ids", "GET /v1/sequences/orders_seq"] {
        let answer = ask(running.http, request, "").await;
        assert_eq!(answer.status, 404);
        assert!(answer.problem().contains("is a view of `orders`, for PostgreSQL"), "{answer:?}");
    }
    running.stop().await;
}

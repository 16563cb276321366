//! What operators look at: metrics, the page, and the figures behind it.

use lamport_seq::store::sqlite::SqliteStore;
use lamport_seq::{Catalog, Definition, Sequence, StoreHandle};
use lamport_seq_serve::Options;
use serde_json::json;

use super::ask;
use crate::Running;
use test_support::faulty::FaultyStore;

/// An outage reaches all servers at once: if all turned unready, nobody would get the ids that they have in memory.
#[tokio::test]
async fn an_outage_of_the_store_is_seen_and_turns_nobody_away() {
    let store = FaultyStore::new();
    let options = Options { wait: std::time::Duration::from_millis(200), ..Options::default() };
    let running = Running::over(store.handle(), options).await;
    let post = "POST /v1/sequences/orders/ids";
    assert_eq!(ask(running.http, post, "").await.status, 200);
    store.set_unavailable(true);
    let refused = loop {
        let answer = ask(running.http, post, "").await;
        if answer.status != 200 {
            break answer;
        }
    };
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    assert!(refused.problem().contains("injected fault"), "{refused:?}");
    assert_eq!(ask(running.http, "GET /readyz", "").await.status, 200);
    let status = ask(running.http, "GET /v1/sequences", "").await.json();
    assert!(status["store"]["problem"].is_string(), "{status}");
    let orders = &status["sequences"][0];
    assert_eq!((&orders["store"], &orders["server"]["state"]), (&json!(null), &json!("degraded")));
    assert_eq!(orders["problem"]["detail"], "injected fault");
    let metrics = ask(running.http, "GET /metrics", "").await.body;
    assert!(metrics.contains("lamport_seq_degraded{sequence=\"orders\"} 1"), "{metrics}");
    store.set_unavailable(false);
    while ask(running.http, post, "").await.status != 200 {}
    running.stop().await;
}

#[tokio::test]
async fn metrics_are_those_of_the_library_and_of_the_server() {
    let running = Running::start(Options::default()).await;
    let name = "with \"quotes\"\\ and\nmore".replace('\n', " ");
    Catalog::new(&running.store).create(&*name, Definition::default()).await.unwrap();
    let path = "/v1/sequences/with%20%22quotes%22%5C%20and%20more/ids";
    assert_eq!(ask(running.http, &format!("POST {path}"), "").await.status, 200);
    let metrics = ask(running.http, "GET /metrics", "").await;
    let label = r#"{sequence="with \"quotes\"\\ and more"}"#;
    for line in [
        &format!("lamport_seq_reservations_total{label} 1"),
        &format!("lamport_seq_stopped{label} 0"),
        "lamport_seq_server_ready 1",
        "lamport_seq_server_connections{protocol=\"http\"}",
        "# TYPE lamport_seq_refill_seconds histogram",
    ] {
        assert!(metrics.body.contains(line), "{line}\n{}", metrics.body);
    }
    running.stop().await;
}

#[tokio::test]
async fn the_status_has_what_the_store_knows_and_what_the_server_does() {
    let running = Running::start(Options::default()).await;
    let catalog = Catalog::new(&running.store);
    let small = Definition::builder().max_value(10).build().unwrap();
    catalog.create("a", small).await.unwrap();
    let other = Sequence::open(&running.store, "a").await.unwrap();
    other.next_ids(10).await.unwrap();
    ask(running.http, "POST /v1/sequences/orders/ids?count=7", "").await;
    let status = ask(running.http, "GET /v1/sequences", "").await.json();
    let [a, orders] = status["sequences"].as_array().unwrap().as_slice() else {
        panic!("{status}");
    };
    assert_eq!(
        (&a["name"], &a["server"], &a["store"]["left"]),
        (&"a".into(), &json!(null), &"0".into())
    );
    assert_eq!(a["problem"]["kind"], "exhausted");
    assert!(a["problem"]["hint"].as_str().unwrap().contains("lseq alter"), "{a}");
    assert_eq!((&orders["server"]["given"], &orders["problem"]), (&"7".into(), &json!(null)));
    running.stop().await;
}

#[tokio::test]
async fn the_doctor_says_what_is_about_to_stop() {
    let folder = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(&folder.path().join("ids.db")).await.unwrap();
    let running = Running::over(StoreHandle::new(store), Options::default()).await;
    let small = Definition::builder().max_value(10).build().unwrap();
    Catalog::new(&running.store).create("a", small).await.unwrap();
    Sequence::open(&running.store, "a").await.unwrap().next_ids(10).await.unwrap();
    let doctor = loop {
        let status = ask(running.http, "GET /v1/sequences", "").await.json();
        if !status["doctor"].is_null() {
            break status["doctor"].clone();
        }
    };
    let finding = &doctor["findings"][0];
    assert_eq!((&finding["level"], &finding["sequences"]), (&json!("outage"), &json!(["a"])));
    assert!(doctor["verdict"].as_str().unwrap().starts_with("1 outage"), "{doctor}");
    running.stop().await;
}

#[tokio::test]
async fn the_page_needs_nothing_from_elsewhere_and_writes_text_as_text() {
    let running = Running::start(Options::default()).await;
    let page = ask(running.http, "GET /", "").await;
    assert_eq!(page.header("content-type"), Some("text/html; charset=utf-8"));
    let policy = page.header("content-security-policy").unwrap();
    assert!(policy.starts_with("default-src 'none'; script-src 'sha256-"), "{policy}");
    for foreign in ["src=\"", "href=\"http", "@import", "url(", "innerHTML", "insertAdjacentHTML"] {
        assert!(!page.body.contains(foreign), "{foreign}");
    }
    let head = ask(running.http, "HEAD /", "").await;
    assert_eq!((head.status, head.body.as_str()), (200, ""));
    assert_eq!(head.header("content-length"), Some(&*page.body.len().to_string()));
    running.stop().await;
}

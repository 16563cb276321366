//! Metrics, the status page and its JSON endpoint.

use lamport_seq::__private::open_sequence;
use lamport_seq::store::sqlite::SqliteStore;
use lamport_seq::{Catalog, Definition, StoreHandle};
use lamport_seq_serve::Options;
use serde_json::json;
use test_support::faulty::FaultyStore;

use super::fetch;
use crate::TestServer;

/// An outage affects all servers at once. If all became unready, no buffered ID could be served.
#[tokio::test]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_store_outage_is_reported_without_failing_readiness() {
    let store = FaultyStore::new();
    let options = Options { wait: std::time::Duration::from_millis(200), ..Options::default() };
    let running = TestServer::with_store(store.handle(), options).await;
    let post = "POST /v1/sequences/orders/ids";
    while fetch(running.http, post, "").await.status != 200 {}
    store.set_unavailable(true);
    let refused = loop {
        let response = fetch(running.http, post, "").await;
        if response.status != 200 {
            break response;
        }
    };
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    assert!(refused.problem().contains("injected fault"), "{refused:?}");
    assert_eq!(fetch(running.http, "GET /readyz", "").await.status, 200);
    let status = fetch(running.http, "GET /v1/sequences", "").await.json();
    assert!(status["store"]["problem"].is_string(), "{status}");
    let orders = &status["sequences"][0];
    assert_eq!((&orders["store"], &orders["server"]["state"]), (&json!(null), &json!("degraded")));
    assert_eq!(orders["problem"]["detail"], "injected fault");
    let metrics = fetch(running.http, "GET /metrics", "").await.body;
    assert!(metrics.contains("lamport_seq_degraded{sequence=\"orders\"} 1"), "{metrics}");
    store.set_unavailable(false);
    while fetch(running.http, post, "").await.status != 200 {}
    running.stop().await;
}

#[tokio::test]
async fn metrics_cover_the_library_and_the_server() {
    let running = TestServer::start(Options::default()).await;
    let name = "with \"quotes\"\\ and\nmore".replace('\n', " ");
    Catalog::new(&running.store).create(&*name, Definition::default()).await.unwrap();
    let path = "/v1/sequences/with%20%22quotes%22%5C%20and%20more/ids";
    assert_eq!(fetch(running.http, &format!("POST {path}"), "").await.status, 200);
    let metrics = fetch(running.http, "GET /metrics", "").await;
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
async fn status_combines_stored_state_and_local_statistics() {
    let running = TestServer::start(Options::default()).await;
    let catalog = Catalog::new(&running.store);
    let small = Definition::builder().max_value(10).build().unwrap();
    catalog.create("a", small).await.unwrap();
    let other = open_sequence(&running.store, "a").await.unwrap();
    other.next_ids(10).await.unwrap();
    fetch(running.http, "POST /v1/sequences/orders/ids?count=7", "").await;
    let status = fetch(running.http, "GET /v1/sequences", "").await.json();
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
async fn status_includes_doctor_findings() {
    let directory = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(&directory.path().join("ids.db")).await.unwrap();
    let running = TestServer::with_store(StoreHandle::new(store), Options::default()).await;
    running.create("a", Definition::builder().max_value(10)).await;
    open_sequence(&running.store, "a").await.unwrap().next_ids(10).await.unwrap();
    let doctor = loop {
        let status = fetch(running.http, "GET /v1/sequences", "").await.json();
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
async fn status_page_is_self_contained_and_never_inserts_html() {
    let running = TestServer::start(Options::default()).await;
    let page = fetch(running.http, "GET /", "").await;
    assert_eq!(page.header("content-type"), Some("text/html; charset=utf-8"));
    let policy = page.header("content-security-policy").unwrap();
    assert!(policy.starts_with("default-src 'none'; script-src 'sha256-"), "{policy}");
    for foreign in ["src=\"", "href=\"http", "@import", "url(", "innerHTML", "insertAdjacentHTML"] {
        assert!(!page.body.contains(foreign), "{foreign}");
    }
    let head = fetch(running.http, "HEAD /", "").await;
    assert_eq!((head.status, head.body.as_str()), (200, ""));
    assert_eq!(head.header("content-length"), Some(&*page.body.len().to_string()));
    running.stop().await;
}

/// A narrow screen shows the labels of the cells instead of the headings.
#[tokio::test]
async fn status_page_labels_and_explains_its_columns() {
    let running = TestServer::start(Options::default()).await;
    let page = fetch(running.http, "GET /", "").await.body;
    for label in ["Full", "Rate", "Buffered", "Exhausted in"] {
        assert!(page.contains(&format!(">{label}</th>")), "{label} is not a heading");
        assert!(page.contains(&format!("cell(\"{label}\"")), "{label} labels no cell");
        assert!(page.contains(&format!("<b>{label}</b>")), "{label} is not explained");
    }
    running.stop().await;
}

#[tokio::test]
async fn migrated_column_is_reported_as_nearly_full() {
    let running = TestServer::start(Options::default()).await;
    let int = Definition::builder().start_value(2_000_000_000).max_value(i32::MAX.into());
    Catalog::new(&running.store).create("int", int.build().unwrap()).await.unwrap();
    fetch(running.http, "POST /v1/sequences/int/ids", "").await;
    let status = fetch(running.http, "GET /v1/sequences", "").await.json();
    for side in ["store", "server"] {
        let percent = |key: &str| status["sequences"][0][side][key].as_f64().unwrap();
        assert!((93.0..94.0).contains(&percent("full_percent")), "{status}");
        assert!(percent("used_percent") < 0.01, "{status}");
    }
    let metrics = fetch(running.http, "GET /metrics", "").await.body;
    assert!(metrics.contains("lamport_seq_full_ratio{sequence=\"int\"} 0.93"), "{metrics}");
}

#[tokio::test]
async fn metrics_show_sequences_that_other_clients_have_filled() {
    let running =
        TestServer::with_config(Options::default(), |config| config.default_block_sizes(10..=10))
            .await;
    for name in ["idle", "unopened"] {
        running.create(name, Definition::builder().max_value(10_000)).await;
    }
    let catalog = Catalog::new(&running.store);
    catalog.create_per_key("tickets", Definition::default()).await.unwrap();
    assert_eq!(fetch(running.http, "POST /v1/sequences/idle/ids", "").await.status, 200);
    for name in ["idle", "unopened"] {
        let other = open_sequence(&running.store.fresh(), name).max_jump(9_350).await.unwrap();
        other.reserve(9_350).await.unwrap();
    }
    let metrics = fetch(running.http, "GET /metrics", "").await.body;
    for name in ["idle", "unopened"] {
        let line = format!("lamport_seq_full_ratio{{sequence=\"{name}\"}} 0.93");
        assert!(metrics.contains(&line), "{line}\n{metrics}");
    }
    assert!(!metrics.contains("lamport_seq_full_ratio{sequence=\"tickets\"}"), "{metrics}");
    running.stop().await;
}

//! The contract of a watermark location.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use lamport_seq::store::{DurableWatermark, Row, WatermarkStore};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Definition, SequenceName};
use tokio::time::Instant;
use uuid::Uuid;

/// Returns a watermark of the sequence with the given increment.
pub fn watermark(value: i64, increment: i64) -> DurableWatermark {
    let definition = Definition::builder().increment_by(increment).build().unwrap();
    let unused = Row::unused(definition, Uuid::from_u64_pair(0, increment.cast_unsigned()));
    DurableWatermark::new(Row { timestamp: value.into(), ..unused }, Uuid::nil())
}

/// Asserts that `location` keeps the furthest watermark for each scope, instance and identity.
pub async fn assert_forward_only(location: &dyn WatermarkStore) {
    let deadline = Instant::now() + Duration::from_secs(120);
    let (scope, name) = ("../o'Cluster", SequenceName::new("../é'".repeat(42)).unwrap());
    assert_eq!(location.read_watermarks(scope, &name, deadline).await.unwrap(), []);
    assert_eq!(location.list_watermarks(scope, deadline).await.unwrap(), []);
    let elsewhere = DurableWatermark::new(watermark(5, 1).row, Uuid::max());
    let raised = [(10, 1), (30, 1), (20, 1), (30, 1), (-1, -1), (i64::MIN, -1), (-2, -1)];
    for raised in raised.map(|(value, by)| watermark(value, by)).into_iter().chain([elsewhere]) {
        location.raise_watermark(scope, &name, raised, deadline).await.unwrap();
    }
    location.raise_watermark("other", &name, watermark(99, 1), deadline).await.unwrap();
    let mut found = location.read_watermarks(scope, &name, deadline).await.unwrap();
    found.sort_by_key(|found| found.row.timestamp);
    assert_eq!(found, [watermark(i64::MIN, -1), elsewhere, watermark(30, 1)]);
    assert_eq!(location.list_watermarks(scope, deadline).await.unwrap(), [name]);
}

/// Returns the scope for the keys of `parent` on a store without an instance ID.
pub fn key_scope(scope: &str, parent: &str) -> String {
    format!("keys/{}/{parent}:{scope}", Uuid::nil())
}

/// Returns the row name of a key of `tickets`.
pub fn key(key: impl std::fmt::Display) -> SequenceName {
    SequenceName::new(format!("tickets:{key}")).unwrap()
}

/// Returns the watermark of a key.
pub fn key_watermark(value: i64) -> DurableWatermark {
    let identity = Uuid::from_u128(0x6b65_7972_6f77_8000_8000_0000_0000_0000);
    let unused = Row::unused(Definition::default(), identity);
    DurableWatermark::new(Row { timestamp: value.into(), ..unused }, Uuid::nil())
}

/// Scans a scope to its end, and asserts that pages are bounded and repeat no key.
pub async fn scan(location: &dyn WatermarkStore, scope: &str) -> BTreeMap<SequenceName, i64> {
    let (mut found, mut after) = (BTreeMap::new(), None);
    loop {
        let deadline = Instant::now() + Duration::from_secs(120);
        let page = location.scan_watermarks(scope, after.as_ref(), deadline).await.unwrap();
        assert!(page.len() <= 1000, "a page has {} keys", page.len());
        let Some((last, _)) = page.last() else { return found };
        after = Some(last.clone());
        for (name, watermark) in page {
            assert_eq!(found.insert(name, watermark.row.timestamp.value), None);
        }
    }
}

/// Asserts that `location` keeps the furthest watermark of each of `count` keys, apart from other
/// scopes, and finds all of them again.
pub async fn assert_keeps_keys(location: &dyn WatermarkStore, count: i64) {
    let deadline = Instant::now() + Duration::from_secs(600);
    let scope = &key_scope("../o'Cluster:1", "tickets");
    let unusual = key("../é':".repeat(35));
    assert_eq!(location.read_watermarks(scope, &unusual, deadline).await.unwrap(), []);
    assert_eq!(scan(location, scope).await, BTreeMap::new());
    let sequences = location.list_watermarks("../o'Cluster:1", deadline).await.unwrap();

    let raise = async |scope: &str, name: &SequenceName, value| {
        location.raise_watermark(scope, name, key_watermark(value), deadline).await.unwrap();
    };
    for value in [10, 30, 20, 30, 25] {
        raise(scope, &unusual, value).await;
    }
    raise(&key_scope("other", "tickets"), &unusual, 99).await;
    raise(&scope.replacen('0', "1", 1), &unusual, 99).await;
    let mut expected: BTreeMap<_, _> = (1..count).map(|number| (key(number), number)).collect();
    let raises = futures::stream::iter(&expected);
    raises.for_each_concurrent(200, |(name, value)| raise(scope, name, *value)).await;
    expected.insert(unusual.clone(), 30);

    let found = location.read_watermarks(scope, &unusual, deadline).await.unwrap();
    assert_eq!(found, [key_watermark(30)]);
    assert_eq!(location.read_watermarks(scope, &key(0), deadline).await.unwrap(), []);
    assert_eq!(scan(location, scope).await, expected);
    let mut listed = location.list_watermarks(scope, deadline).await.unwrap();
    listed.sort();
    assert!(listed.iter().eq(expected.keys()));
    assert_eq!(location.list_watermarks("../o'Cluster:1", deadline).await.unwrap(), sequences);
}

/// Asserts that a host location knows the four keys of a scope whose watermarks moved last.
pub async fn assert_knows_recent_keys(location: &dyn WatermarkStore) {
    let deadline = Instant::now() + Duration::from_secs(120);
    let (scope, other) = (key_scope("recent", "tickets"), key_scope("recent", "invoices"));
    assert_eq!(location.recent_watermarks(&scope, deadline).await.unwrap(), []);
    let raised = [("a", 1), ("b", 1), ("c", 1), ("d", 1), ("e", 1), ("c", 2), ("c", 3), ("a", 1)];
    for (name, value) in raised {
        location.raise_watermark(&scope, &key(name), key_watermark(value), deadline).await.unwrap();
    }
    location.raise_watermark(&other, &key("f"), key_watermark(1), deadline).await.unwrap();
    let recent = location.recent_watermarks(&scope, deadline).await.unwrap();
    assert_eq!(recent, ["c", "e", "d", "b"].map(key));
}

/// Deletes everything in a store's own table of watermarks, except for its declaration.
pub async fn keep_only_declaration(table: &MemoryStore) {
    let deadline = Instant::now() + Duration::from_secs(60);
    let scope = "journal/protection";
    let name = "current".parse().unwrap();
    let declaration = table.read_watermarks(scope, &name, deadline).await.unwrap()[0];
    table.clear_watermarks();
    table.raise_watermark(scope, &name, declaration, deadline).await.unwrap();
}

//! The contract of a watermark location.

use std::time::Duration;

use lamport_seq::store::{DurableWatermark, Row, WatermarkStore};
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

//! The `watermarks` table on a real cluster (S18).

use std::collections::BTreeMap;

use futures::StreamExt;
use lamport_seq::store::{Store, StoreErrorKind, WatermarkStore};
use test_support::watermarks::{
    assert_forward_only, assert_keeps_keys, key, key_scope, key_watermark, scan,
};
use tokio::time::Instant;

use crate::support::{Keyspace, TIMEOUT};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s18_watermarks_only_move_forward() {
    let keyspace = Keyspace::shared().await;
    assert_forward_only(&keyspace.store()).await;
    assert_keeps_keys(&keyspace.store(), 600).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_a_scan_pages_through_a_full_bucket() {
    let keyspace = Keyspace::shared().await;
    let (store, scope) = (keyspace.store(), key_scope("full", "tickets"));
    let crc = &crc::Crc::<u64>::new(&crc::CRC_64_XZ);
    let in_bucket = |bucket, count| {
        (0..)
            .map(key)
            .filter(move |name| crc.checksum(name.as_str().as_bytes()) % 256 == bucket)
            .take(count)
    };
    let names = in_bucket(0x0a, 450).chain(in_bucket(0x0b, 1)).chain(in_bucket(0xff, 1));
    let expected: BTreeMap<_, _> = names.map(|name| (name, 2)).collect();
    let raise = async |name| {
        // The second raise stays in the table, behind the first.
        for watermark in [2, 1].map(key_watermark) {
            store.raise_watermark(&scope, name, watermark, Instant::now() + TIMEOUT).await.unwrap();
        }
    };
    futures::stream::iter(expected.keys()).for_each_concurrent(32, raise).await;
    assert_eq!(scan(&store, &scope).await, expected);

    let table = format!("{}.watermarks", keyspace.name);
    let cql = format!("SELECT count(*) FROM {table} WHERE scope = ? AND name = '0a'");
    let rows = keyspace.session.query_unpaged(cql, (&scope,)).await.unwrap();
    assert_eq!(rows.into_rows_result().unwrap().single_row::<(i64,)>().unwrap(), (900,));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_a_store_reports_the_id_of_a_recreated_table() {
    let keyspace = Keyspace::create(1).await;
    let store = keyspace.store();
    let identity = async || store.identity(Instant::now() + TIMEOUT).await;
    let first = identity().await.unwrap();
    assert_eq!(identity().await.unwrap(), first);
    keyspace.execute("DROP TABLE {t}").await;
    assert_eq!(identity().await.unwrap_err().kind(), StoreErrorKind::Refused);
    keyspace.init(1).await;
    let second = identity().await.unwrap();
    assert_eq!(second.scope, first.scope);
    assert_ne!(second.instance, first.instance);
}

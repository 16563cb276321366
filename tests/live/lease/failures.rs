//! Crashed lease holders, and a truncated, restored or missing lease table.

use std::future::pending;
use std::time::{Duration, Instant};

use lamport_seq::store::cql::scylla::value::Row;
use lamport_seq::{Catalog, Error, Fence, Lease, LeaseLoss, StoreHandle};
use test_support::{assert_matches, replicas};

use super::hold;
use crate::support::{Keyspace, blocks_of_ten};

const TTL: Duration = Duration::from_secs(6);

async fn take_over(store: &StoreHandle, fence: &Fence<u32>, old: Lease) -> Lease {
    let (name, old_token) = (old.name().clone(), old.fencing_token());
    // The next renewal detects the loss. Otherwise, the cause would be expiry.
    let lost = old.run(pending::<()>()).await;
    assert_matches!(lost, Err(Error::LeaseLost { cause: LeaseLoss::Taken, .. }));
    let new = Lease::acquire(store, name).ttl(TTL).await.unwrap();
    assert!(new.fencing_token() > old_token);
    *fence.enter(new.fencing_token()).unwrap() += 1;
    fence.enter(old_token).unwrap_err();
    new
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_truncated_or_restored_table_never_reuses_a_token() {
    let keyspace = Keyspace::create(replicas()).await;
    let (a, b) = (keyspace.connect().await, keyspace.connect().await);
    let (fence, table) = (Fence::new(0), format!("{}.leases", keyspace.name));
    let first = hold(&a, 1, TTL).await.remove(0);
    let token = first.fencing_token();
    *fence.enter(token).unwrap() += 1;
    keyspace.execute(&format!("TRUNCATE {table}")).await;
    let second = take_over(&b, &fence, first).await;
    // Restore the first holder's token, as an old backup would.
    let restore = format!(
        "UPDATE {table} SET fencing_token = {token}, node = uuid(), renewal = now(), ttl_ms = 0, \
         holder = 'backup' WHERE name = 'shard 0'"
    );
    keyspace.execute(&restore).await;
    let third = take_over(&a, &fence, second).await;
    third.release().await.unwrap();
    assert_eq!(fence.into_inner(), 3);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_all_columns_of_a_free_lease_expire_after_30_days() {
    let keyspace = Keyspace::shared().await;
    let store = keyspace.connect().await;
    for lease in hold(&store, 2, TTL).await {
        lease.release().await.unwrap();
    }
    let again = hold(&store, 1, TTL).await;
    let columns = "TTL(fencing_token), TTL(node), TTL(renewal), TTL(ttl_ms), TTL(holder)";
    let times = async |name: &str| {
        let cql = format!("SELECT {columns} FROM {}.leases WHERE name = ?", keyspace.name);
        let rows = keyspace.session.query_unpaged(cql, (name,)).await.unwrap();
        let row = rows.into_rows_result().unwrap().single_row::<Row>().unwrap();
        row.columns.into_iter().map(|left| left.and_then(|s| s.as_int())).collect::<Vec<_>>()
    };
    let month = 30 * 24 * 3600;
    let free = times("shard 1").await;
    assert!(
        free.iter().all(|left| left.is_some_and(|s| s > month - 600 && s <= month)),
        "{free:?}"
    );
    // The row of a held lease does not expire.
    assert_eq!(times("shard 0").await, [None; 5]);
    drop(again);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_lease_table_is_required_only_for_leases() {
    let keyspace = Keyspace::create(replicas()).await;
    keyspace.execute(&format!("DROP TABLE {}.leases", keyspace.name)).await;
    let store = keyspace.connect().await;
    assert_eq!(blocks_of_ten(&store, "jobs").await.unwrap().next_id().await.unwrap(), 1);
    let error = Lease::acquire(&store, "job").no_wait().await.unwrap_err();
    assert!(matches!(error, Error::Refused { .. }), "{error:?}");
    assert!(error.hint().unwrap().contains("lseq init"), "{error:?}");
    keyspace.init(replicas()).await;
    Lease::acquire(&store, "job").no_wait().await.unwrap().release().await.unwrap();
    assert_eq!(Catalog::new(&store).lease("job").await.unwrap().unwrap().ttl, None);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_crashed_holder_is_replaced_after_110_percent_of_the_ttl() {
    let keyspace = Keyspace::shared().await;
    let (a, b) = (keyspace.connect().await, keyspace.connect().await);
    let ttl = Duration::from_secs(5);
    // Shutting down the runtime stops the renewals, as a crash would.
    let old = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let lease = runtime.block_on(async { Lease::acquire(&a, "job").ttl(ttl).await.unwrap() });
        let token = lease.fencing_token();
        std::mem::forget(lease);
        runtime.shutdown_background();
        token
    });
    let old = old.join().unwrap();
    let started = Instant::now();
    let new = Lease::acquire(&b, "job").ttl(ttl).await.unwrap();
    let took = started.elapsed();
    println!("token {} followed {old} after {took:?}", new.fencing_token());
    assert!(new.fencing_token() > old);
    // The upper bound is tested in virtual time.
    assert!(took >= ttl + ttl / 10, "{took:?}");
    new.release().await.unwrap();
}

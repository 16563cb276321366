//! Lost, delayed and misleading responses from a real cluster (S1, S2, S3, S8).

use std::time::Duration;

use lamport_seq::Catalog;
use scylla_cql::Consistency;
use scylla_cql::frame::response::error::{DbError, WriteType};
use scylla_proxy::{Reaction, RequestReaction, ResponseReaction, ResponseRule};
use test_support::{assert_distinct, take};

use crate::proxy::{ProxiedClient, TAG, forged_error, is_response};
use crate::support::{Keyspace, REQUEST_TIMEOUT, blocks_of_ten};

const SHORT_TIMEOUT: Duration = Duration::from_millis(700);

fn write_timeout(write_type: WriteType) -> DbError {
    DbError::WriteTimeout { consistency: Consistency::Serial, received: 1, required: 2, write_type }
}

/// Returns the faults that can hide the success of a write.
fn response_faults() -> Vec<(&'static str, ResponseReaction)> {
    let unavailable =
        DbError::Unavailable { consistency: Consistency::Quorum, required: 2, alive: 1 };
    let write_failure = DbError::WriteFailure {
        consistency: Consistency::Serial,
        received: 1,
        required: 2,
        numfailures: 1,
        write_type: WriteType::Cas,
    };
    vec![
        ("dropped", ResponseReaction::drop_frame()),
        ("connection cut", ResponseReaction::drop_connection()),
        ("WriteTimeout CAS", forged_error(write_timeout(WriteType::Cas))),
        ("WriteTimeout SIMPLE", forged_error(write_timeout(WriteType::Simple))),
        ("Unavailable QUORUM", forged_error(unavailable)),
        ("WriteFailure", forged_error(write_failure)),
        ("ServerError", forged_error(DbError::ServerError)),
        ("Overloaded", forged_error(DbError::Overloaded)),
        ("0x1700", forged_error(DbError::Other(0x1700))),
    ]
}

/// See JAVA-819, CASSANDRA-9328 and gocql#1075: a write is applied but reported as failed.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s1_s3_applied_write_with_a_lost_response_is_used_once() {
    let keyspace = Keyspace::shared().await;
    let mut proxied = ProxiedClient::connect(&keyspace, REQUEST_TIMEOUT).await;
    let direct = keyspace.connect().await;
    for (index, (fault, reaction)) in response_faults().into_iter().enumerate() {
        let name = format!("lost {index}");
        let sequence = blocks_of_ten(&proxied.store, &name).tag(TAG).await.unwrap();
        assert_eq!(sequence.next_id().await.unwrap(), 1, "{fault}");
        assert_eq!(proxied.attempts().len(), 1, "{fault}");
        proxied.set_response_fault(Some(&ResponseRule(is_response(1), reaction)));
        let ids: Vec<_> = take(&sequence, 19).await;
        assert_eq!(
            ids,
            (2..=20).collect::<Vec<_>>(),
            "{fault}: the read-back must confirm the range"
        );
        proxied.set_response_fault(None);
        let attempts = proxied.attempts();
        assert_eq!(attempts.values().collect::<Vec<_>>(), [&1], "{fault}: one attempt, sent once");
        let other = blocks_of_ten(&direct, &name).await.unwrap().next_id().await.unwrap();
        assert_eq!(other, 21, "{fault}: exactly one range must be reserved");
    }
}

/// Another client reserves before the first client reads the row back.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s1_s3_overtaken_write_with_a_lost_response_is_burned() {
    let keyspace = Keyspace::shared().await;
    let mut proxied = ProxiedClient::connect(&keyspace, REQUEST_TIMEOUT).await;
    let direct = keyspace.connect().await;
    let sequence = blocks_of_ten(&proxied.store, "overtaken").tag(TAG).await.unwrap();
    let rival = blocks_of_ten(&direct, "overtaken").await.unwrap();
    let mut ids = vec![sequence.next_id().await.unwrap()];
    ids.extend(take(&sequence, 9).await);
    proxied.set_response_fault(Some(&ResponseRule(is_response(1), ResponseReaction::drop_frame())));
    // The rival reserves while the client waits for the dropped response.
    let (next, overtook) = tokio::join!(sequence.next_id(), async {
        let catalog = Catalog::new(&direct);
        while catalog.get("overtaken").await.unwrap().timestamp.value < 20 {}
        take(&rival, 10).await
    });
    assert_eq!(overtook, (21..=30).collect::<Vec<_>>(), "the unconfirmed write reserved 11..=20");
    assert_eq!(next.unwrap(), 31, "11..=20 must be burned");
    ids.extend(overtook);
    ids.extend(take(&sequence, 30).await);
    assert_distinct(ids);
    assert!(proxied.attempts().values().all(|sent| *sent == 1));
}

/// See scylladb#25602: a write is applied after a serial read showed that it was not.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s3_delayed_write_is_never_claimed() {
    let keyspace = Keyspace::shared().await;
    let mut proxied = ProxiedClient::connect(&keyspace, SHORT_TIMEOUT).await;
    let direct = keyspace.connect().await;
    let sequence = blocks_of_ten(&proxied.store, "late").tag(TAG).await.unwrap();
    let rival = blocks_of_ten(&direct, "late").await.unwrap();
    let mut ids = take(&sequence, 10).await;
    proxied.set_request_fault(Some((1, RequestReaction::delay(Duration::from_secs(2)))));
    ids.extend(take(&sequence, 10).await);
    tokio::time::sleep(Duration::from_secs(3)).await;
    ids.extend(take(&rival, 30).await);
    ids.extend(take(&sequence, 30).await);
    assert_distinct(ids);
    let attempts = proxied.attempts();
    assert!(attempts.len() > 3, "delayed attempts must be abandoned: {}", attempts.len());
    assert!(attempts.values().all(|sent| *sent == 1), "no attempt may be resent");
}

/// See scylladb#7258: `Unavailable` at a serial level has no effect, and the retry is a new
/// attempt.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s2_s8_an_attempt_that_was_refused_is_not_sent_again() {
    let keyspace = Keyspace::shared().await;
    let mut proxied = ProxiedClient::connect(&keyspace, REQUEST_TIMEOUT).await;
    let sequence = blocks_of_ten(&proxied.store, "refused").tag(TAG).await.unwrap();
    let unavailable =
        DbError::Unavailable { consistency: Consistency::Serial, required: 2, alive: 1 };
    proxied.set_request_fault(Some((1, RequestReaction::forge_with_error(unavailable))));
    assert_eq!(take(&sequence, 10).await, (1..=10).collect::<Vec<_>>(), "nothing was burned");
    let attempts = proxied.attempts();
    assert!(attempts.len() >= 2, "{}", attempts.len());
    assert!(attempts.values().all(|sent| *sent == 1), "the driver must not retry");
}

/// See Titan#446: two refills with the same identity both move the row from 1 to 101.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s2_two_generators_with_one_tag_never_share_a_range() {
    let keyspace = Keyspace::shared().await;
    let (first, second) = (keyspace.connect().await, keyspace.connect().await);
    for round in 0..20 {
        let name = format!("twins {round}");
        let open = |store| blocks_of_ten(store, &name).block_size(100).tag(TAG);
        let (first, second) = (open(&first).await.unwrap(), open(&second).await.unwrap());
        let (a, b) = tokio::join!(first.next_id(), second.next_id());
        let mut firsts = [a.unwrap(), b.unwrap()];
        firsts.sort_unstable();
        assert_eq!(firsts, [1, 101]);
        assert_distinct([take(&first, 99).await, take(&second, 99).await].concat());
    }
}

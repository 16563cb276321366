//! What heartbeats show about the databases, in simulated time (S31, S35).

mod comparisons;
mod urls;

use std::time::Duration;

use lamport_seq::__private::{admin, open_sequence};
use lamport_seq::{Client, Definition, Error, Sequence, State};
use test_support::outage::Databases;
use test_support::outage::Link::{Down, Frozen, ReadOnly, Refusing, Up};
use test_support::{SharedBuffer, assert_contains};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);
const URL: &str = "postgres://sql1/lseq";
const OTHER_URL: &str = "postgres://sql2/lseq";

async fn databases() -> Databases {
    let databases = Databases::start().await;
    let strict = Definition::builder().strict(true).build().unwrap();
    databases.catalog().create("invoices", strict).await.unwrap();
    databases
}

/// Starts a client with heartbeats, and lets it idle.
async fn serve(databases: &Databases) -> (Client, Sequence) {
    let client = Client::from_handle(databases.handle()).await.unwrap();
    let sequence = client.sequence("invoices").await.unwrap();
    // Entries are then dated so far ahead of the real clock that it cannot expire them.
    sleep(120 * SECOND).await;
    (client, sequence)
}

/// Takes an ID in a process without heartbeats.
async fn command(databases: &Databases) -> Result<i64, Error> {
    open_sequence(&databases.handle(), "invoices").await?.next_id().await
}

fn is_degraded(sequence: &Sequence) -> bool {
    matches!(sequence.state(), State::Degraded { .. })
}

#[track_caller]
fn assert_other_server<T: std::fmt::Debug>(result: Result<T, Error>) {
    assert_contains!(format!("{:?}", result.unwrap_err()), "different copies");
}

#[tokio::test(start_paused = true)]
async fn an_idle_client_reports_the_start_and_the_end_of_every_outage() {
    let databases = databases().await;
    let (_client, sequence) = serve(&databases).await;
    let links = [Down, Frozen, ReadOnly, Refusing];
    for outage in links.into_iter().flat_map(|link| [(link, Up), (Up, link)]) {
        databases.set(outage.0, outage.1);
        sleep(5 * SECOND).await;
        assert!(is_degraded(&sequence), "{outage:?}");
        sequence.next_id().await.unwrap_err();
        sleep(30 * SECOND).await;
        assert!(is_degraded(&sequence), "{outage:?}");
        databases.set(Up, Up);
        sleep(12 * SECOND).await;
        assert!(!is_degraded(&sequence), "{outage:?}");
        sequence.next_id().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn the_store_does_not_end_an_outage_of_the_independent_store() {
    let databases = databases().await;
    let (_client, sequence) = serve(&databases).await;
    // A client that has seen a rival reads the row before each attempt.
    command(&databases).await.unwrap();
    sequence.next_id().await.unwrap();
    let log = SharedBuffer::default();
    let _guard = log.listen();
    databases.set(Up, Down);
    for _ in 0..10 {
        sequence.next_id().await.unwrap_err();
        sleep(2 * SECOND).await;
    }
    let error = admin::reconcile(&databases.catalog(), &mut |_| ()).await.unwrap_err();
    assert_contains!(error.to_string(), "the watermark store was not available");
    assert!(!log.text().contains("answers again"), "{}", log.text());
    databases.set(Up, Up);
    sequence.next_id().await.unwrap();
    assert_eq!(log.text().matches("answers again").count(), 1, "{}", log.text());
}

#[tokio::test(start_paused = true)]
async fn s35_a_second_server_is_used_only_once_the_first_is_not() {
    let primary = databases().await;
    let first = serve(&primary).await;
    let replica = primary.through(URL, 2);
    assert_other_server(command(&replica).await);
    assert_other_server(admin::check_admission(&replica.catalog()).await);
    let (_client, second) = serve(&replica).await;
    assert!(is_degraded(&second) && !is_degraded(&first.1));
    assert_other_server(second.next_id().await);
    assert_eq!(first.1.next_id().await.unwrap(), 1);

    drop(first);
    sleep(10 * SECOND).await;
    assert_eq!(second.next_id().await.unwrap(), 2);
    assert_other_server(command(&primary).await);
}

#[tokio::test(start_paused = true)]
async fn s35_a_client_that_sees_a_failover_continues_and_the_old_primary_is_refused() {
    let databases = databases().await;
    let late = databases.through(URL, 1);
    let ((_a, first), (_b, second)) = tokio::join!(serve(&databases), serve(&late));
    databases.switch_to(2);
    let began = Instant::now();
    assert_eq!(first.next_id().await.unwrap(), 1);
    assert!(began.elapsed() < SECOND);
    sleep(2 * SECOND).await;
    assert_other_server(second.next_id().await);
    late.switch_to(2);
    assert_eq!(second.next_id().await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s35_one_of_two_simultaneous_takeovers_remains() {
    let databases = databases().await;
    drop(serve(&databases).await);
    let [a, b] = [2, 3].map(|server| databases.through(URL, server));
    let ((_a, first), (_b, second)) = tokio::join!(serve(&a), serve(&b));
    assert_ne!(is_degraded(&first), is_degraded(&second));
    assert_ne!(first.next_id().await.is_ok(), second.next_id().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn s35_only_a_url_that_has_led_to_the_server_in_use_can_take_over() {
    let databases = databases().await;
    assert_eq!(command(&databases).await.unwrap(), 1);
    let other = databases.through(OTHER_URL, 2);
    let result = command(&other).await;
    assert!(matches!(result, Err(Error::Refused { .. })), "{result:?}");
    assert_other_server(result);
    other.switch_to(1);
    assert_eq!(command(&other).await.unwrap(), 2);
    other.switch_to(2);
    assert_eq!(command(&other).await.unwrap(), 3);
}

#[tokio::test(start_paused = true)]
async fn s35_a_copy_is_refused_before_the_first_reservation() {
    let databases = databases().await;
    let copy = databases.through(OTHER_URL, 2);
    assert_other_server(command(&copy).await);
    assert_other_server(Client::from_handle(copy.handle()).await);

    // No client has used the recorded server, so a restart causes no wait.
    databases.switch_to(3);
    let began = Instant::now();
    assert_eq!(command(&databases).await.unwrap(), 1);
    assert!(began.elapsed() < SECOND);
    assert_other_server(command(&copy).await);
}

//! A recovery that succeeds leaves no ID to repeat, whichever optional steps the operator omits.

use std::collections::BTreeSet;

use lamport_seq::__private::open_per_key;
use lamport_seq::__private::recovery::request_evidence;
use lamport_seq::recovery::Recovery;
use test_support::assert_contains;

use super::copies::TableId;
use super::*;

const KEYS: [&str; 7] = ["busy", "a", "b", "c", "d", "e", "f"];
/// More IDs than one key issues between two restores.
const KEY_MARGIN: u64 = 1000;

impl Cluster {
    /// Returns a store with `orders` and the per-key `tickets`, whose keys have all issued 1.
    async fn with_tickets() -> Self {
        let cluster = Self::new();
        let catalog = Catalog::new(&cluster.connect());
        declare(&catalog, Declaration::Skip { allows_keys: true }).await.unwrap();
        catalog.create("orders", Definition::default()).await.unwrap();
        catalog.create_per_key("tickets", Definition::default()).await.unwrap();
        for key in KEYS {
            assert_eq!(ticket(&cluster.connect(), key).await.unwrap(), 1);
        }
        cluster
    }

    /// Takes 2 to 301 for `busy`, and then uses so many keys that it is no longer a recent one.
    async fn use_tickets(client: &Client) -> lamport_seq::PerKeySequence {
        let tickets = client.per_key("tickets").await.unwrap();
        tickets.key("busy").await.unwrap().reserve(300).await.unwrap();
        for key in &KEYS[1..] {
            tickets.next_id(key).await.unwrap();
        }
        tickets
    }

    /// Continues the unfinished recovery, or begins one if there is none.
    async fn recover_or_continue(&self, mut options: RecoveryOptions) -> Result<(), Error> {
        let mut dry_run = Recovery::new(&Catalog::new(&self.connect()), options.clone());
        if dry_run.plan().await.is_err() {
            options = options.continue_recovery(dry_run.unfinished().unwrap());
        }
        self.recover(options).await
    }
}

async fn ticket(store: &StoreHandle, key: &str) -> Result<i64, Error> {
    open_per_key(store, "tickets").await?.next_id(key).await
}

#[tokio::test(start_paused = true)]
async fn s19_a_server_publishes_all_keys_in_its_memory_and_its_directory() {
    for has_directory in [false, true] {
        let cluster = Cluster::with_tickets().await;
        let backup = cluster.snapshot(0);
        let host = MemoryStore::new();
        let connect =
            || if has_directory { cluster.connect_from(&host) } else { cluster.connect() };

        let mut server = Client::from_handle(connect()).await.unwrap();
        let mut tickets = Cluster::use_tickets(&server).await;
        if has_directory {
            server = Client::from_handle(connect()).await.unwrap();
            tickets = server.per_key("tickets").await.unwrap();
            tickets.next_id("f").await.unwrap();
        }

        cluster.restore(&backup);
        cluster.recover(RecoveryOptions::default().complete(true)).await.unwrap();
        assert_eq!(ticket(&cluster.connect(), "busy").await.unwrap(), 302, "{has_directory}");
        drop(tickets);
    }
}

#[tokio::test(start_paused = true)]
async fn s22_incomplete_evidence_needs_a_margin_and_the_names_of_all_keys() {
    let cluster = Cluster::with_tickets().await;
    let incomplete = RecoveryOptions::default().complete(false);
    for (options, remedy) in [
        (incomplete.clone(), "--key-margin"),
        (incomplete.clone().without_keys(true), "--key-margin"),
        (incomplete.clone().key_margin(500), "--without-keys"),
    ] {
        assert_contains!(
            cluster.recover_or_continue(options).await.unwrap_err().to_string(),
            remedy
        );
        ticket(&cluster.connect(), "new").await.unwrap_err();
    }

    cluster.recover_or_continue(incomplete.key_margin(500).without_keys(true)).await.unwrap();
    assert_eq!(ticket(&cluster.connect(), "busy").await.unwrap(), 502);
    assert_eq!(cluster.alloc("orders").await.unwrap(), 1_000_000_001, "one margin in all runs");
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_killed_at_any_time_and_continued_adds_one_margin() {
    let options = RecoveryOptions::default().complete(false).key_margin(10).without_keys(true);
    let mut killed = 0;
    for seconds in (1..60).step_by(3) {
        let cluster = Cluster::with_tickets().await;
        let first = tokio::time::timeout(seconds * SECOND, cluster.recover(options.clone())).await;
        if first.is_err() {
            killed += 1;
            cluster.recover_or_continue(options.clone()).await.unwrap();
        }
        assert_eq!(cluster.alloc("orders").await.unwrap(), 1_000_000_001, "after {seconds} s");

        cluster.recover(options.clone()).await.unwrap();
        assert_eq!(cluster.alloc("orders").await.unwrap(), 2_000_000_002, "a new recovery");
    }
    assert!(killed > 4, "no run was killed during its wait for the disks");
}

#[tokio::test(start_paused = true)]
async fn s20_a_request_for_evidence_burns_no_buffer() {
    let cluster = Cluster::start().await;
    let server = Client::from_handle(cluster.connect()).await.unwrap();
    let orders = server.sequence("orders").block_size(100).await.unwrap();
    let before = orders.next_id().await.unwrap();

    request_evidence(&Catalog::new(&cluster.connect()), "orders").await.unwrap();
    sleep(10 * SECOND).await;
    assert_eq!(orders.next_id().await.unwrap(), before + 1);
}

#[tokio::test(start_paused = true)]
async fn s17_a_host_does_not_restart_a_sequence_of_dropped_tables_unless_it_is_told_to() {
    let cluster = Cluster::with_tickets().await;
    let host = MemoryStore::new();
    cluster.alloc_from(&host, "orders").await.unwrap();
    ticket(&cluster.connect_from(&host), "busy").await.unwrap();
    let other_nodes = cluster.copy(100, TableId::New);
    other_nodes.restore(&Tables::default());
    cluster.recreate_tables(|| SECOND).await;

    let [here, elsewhere] = [cluster, other_nodes].map(|it| Catalog::new(&it.connect_from(&host)));
    for catalog in [&here, &elsewhere] {
        declare(catalog, Declaration::Skip { allows_keys: true }).await.unwrap();
    }
    let default = Definition::default();
    for error in [
        here.create("orders", default).await.unwrap_err(),
        here.create_per_key("tickets", default).await.unwrap_err(),
    ] {
        assert_contains!(error.hint().unwrap(), "--start");
    }

    here.create("invoices", default).await.unwrap();
    elsewhere.create("orders", default).await.unwrap();
    here.create("orders", Definition::builder().start_value(1).build().unwrap()).await.unwrap();
}

/// Restores one backup twice, onto the same or new nodes. The operator may not publish, starts
/// without options, and gives the true answer to each question.
async fn restore_twice(seed: u64) {
    println!("seed {seed}");
    let mut rng = fastrand::Rng::with_seed(seed);
    let original = Cluster::with_tickets().await;
    let backup = original.snapshot(0);
    let replacements = [100, 200].map(|node| original.copy(node, TableId::Kept));
    let [operator, other] = [(); 2].map(|()| MemoryStore::new());

    let mut issued = BTreeSet::from_iter(KEYS.map(|key| (key, 1)));
    let mut cluster = original;
    let mut take_ids = async |cluster: &Cluster, store: StoreHandle| {
        let client = Client::from_handle(store).await.unwrap();
        let tickets = client.per_key("tickets").await.unwrap();
        for key in KEYS {
            let count = if key == "busy" { 300 } else { 1 };
            let ids = tickets.key(key).await.unwrap().reserve(count).await.unwrap();
            assert!(ids.into_iter().all(|id| issued.insert((key, id))), "{key} has repeated");
        }
        let id = cluster.alloc_from(&operator, "orders").await.unwrap();
        assert!(issued.insert(("orders", id)), "orders has repeated {id}");
        (client, tickets)
    };

    for (round, replacement) in (1..).zip(replacements) {
        let host = if rng.bool() { &operator } else { &other };
        let running = take_ids(&cluster, cluster.connect_from(host)).await;
        let is_moved = rng.bool();
        let _server = (!is_moved && rng.bool()).then_some(running);
        if is_moved {
            cluster = replacement;
        }
        cluster.restore(&backup);

        let has_published = rng.bool();
        if has_published {
            let all = RecoveryOptions::default().all_watermarks(true);
            if let Err(error) =
                cluster.recovery_from(&other, RecoveryOptions::default()).publish().await
            {
                // A host that has run no client has nothing to publish.
                if error.to_string().contains("--all-watermarks") {
                    cluster.recovery_from(&other, all).publish().await.unwrap();
                }
            }
        }

        let mut options = RecoveryOptions::default();
        let mut questions = 0;
        loop {
            let mut recovery = cluster.recovery_from(&operator, options.clone());
            let Err(error) = recovery.execute().await else { break };
            if let Some(id) = recovery.unfinished() {
                options = options.continue_recovery(id);
            }

            questions += 1;
            assert!(questions < 6, "dead end: {error}");
            options = match error.to_string() {
                text if text.contains("--all-watermarks") => options.all_watermarks(true),
                text if text.contains("--complete") => options.complete(has_published),
                text if text.contains("--key-margin") => options.key_margin(2 * round * KEY_MARGIN),
                text if text.contains("--without-keys") => options.without_keys(true),
                text => panic!("dead end: {text}"),
            };
        }
    }
    take_ids(&cluster, cluster.connect()).await;
}

#[tokio::test(start_paused = true)]
async fn s41_two_restores_repeat_no_id_if_the_operator_answers_truthfully() {
    for seed in 0..24 {
        restore_twice(seed).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "exhaustive: repeats the simulation with more seeds"]
async fn exhaustive_two_restores_repeat_no_id_if_the_operator_answers_truthfully() {
    for seed in 24..400 {
        restore_twice(seed).await;
    }
}

//! A command succeeds only when what it has recorded is on disk (S36).

use lamport_seq::Error;

use super::*;

const COMMANDS: [&str; 5] = ["drop", "revive", "alter", "recover", "publish"];

async fn run(site: &Arc<Site>, command: &str) -> Result<(), Error> {
    let host = WatermarkOptions::default().host(site.clone());
    let catalog = Catalog::new(&connect(site).with_watermarks(host));
    let options = RecoveryOptions::default().complete(true).wait(Duration::ZERO);
    let revival = Advance::above(9).recreate(Definition::default());
    match command {
        "drop" => catalog.drop(orders()).await.map(drop),
        "revive" => catalog.advance(orders(), revival).await.map(drop),
        "alter" => catalog.alter(orders(), Some(-5), None).await.map(drop),
        "recover" => RecoveryRun::new(&catalog, options).execute().await,
        _ => RecoveryRun::new(&catalog, options).publish().await,
    }
}

/// Returns whether a command waits for the disks. In a throwaway store, only a recovery does.
fn must_wait(command: &str, protection: Declaration) -> bool {
    protection != Declaration::Off || !["drop", "alter"].contains(&command)
}

/// Returns a store whose protection is `off`, one that skips, and one that skips on ScyllaDB.
async fn sites() -> [(Arc<Site>, Declaration); 3] {
    let scylladb = Arc::new(Site { syncs_transactions: true.into(), ..Site::default() });
    let catalog = Catalog::new(&connect(&scylladb));
    declare(&catalog, SKIP).await.unwrap();
    catalog.create(orders(), Definition::default()).await.unwrap();
    [(unprotected().await, Declaration::Off), (declared().await, SKIP), (scylladb, SKIP)]
}

#[tokio::test(start_paused = true)]
async fn s36_each_command_waits_once_unless_every_write_is_synced() {
    for (site, protection) in sites().await {
        for is_synced in [false, true] {
            site.syncs_every_write.store(is_synced, Relaxed);
            for command in COMMANDS {
                let waits = u64::from(!is_synced && must_wait(command, protection));
                let began = Instant::now();
                run(&site, command).await.unwrap();
                assert_eq!(began.elapsed().as_secs() / SYNC_TIME.as_secs(), waits, "{command}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s36_no_command_succeeds_after_a_crash_during_its_wait() {
    for command in COMMANDS {
        for (site, _) in sites().await.into_iter().filter(|site| must_wait(command, site.1)) {
            let crash = async {
                sleep(Duration::from_secs(14)).await;
                site.restart();
            };
            let (result, ()) = tokio::join!(run(&site, command), crash);
            assert!(result.is_err_and(|error| error.is_unknown()), "{command}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s36_a_change_waits_if_the_store_has_been_protected_since_the_client_started() {
    let site = unprotected().await;
    let catalog = Catalog::new(&connect(&site));
    catalog.alter(orders(), Some(-5), None).await.unwrap();
    declare(&Catalog::new(&connect(&site)), SKIP).await.unwrap();

    let began = Instant::now();
    catalog.drop(orders()).await.unwrap();
    assert!(began.elapsed() >= SYNC_TIME);
}

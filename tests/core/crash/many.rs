//! Work on many sequences overlaps, within a limit, and waits for the disks once.

use std::sync::atomic::AtomicUsize;

use lamport_seq::__private::admin::{Batch, Creation};

use super::*;

const SEQUENCES: usize = 200;
/// The time of a serial read on a slow site.
const READ: Duration = Duration::from_millis(200);

async fn with_sequences() -> (Arc<Site>, Catalog, Vec<SequenceName>) {
    let site = declared().await;
    let catalog = Catalog::new(&connect(&site));
    let names: Vec<_> = (0..SEQUENCES).map(|it| format!("s{it}").parse().unwrap()).collect();
    let creation =
        Creation { definition: Definition::default(), is_per_key: false, may_exist: false };
    let (created, failure) = creation.create_all(&catalog, &names).await.unwrap().split();
    assert_eq!((created.len(), failure.is_none()), (SEQUENCES, true));
    (site, catalog, names)
}

#[tokio::test(start_paused = true)]
async fn s36_drops_share_one_wait() {
    let (_, catalog, names) = with_sequences().await;
    let began = Instant::now();
    let drops = Batch::new(&catalog).try_run(&names, async |it, name| it.drop(name).await);

    assert!(drops.await.unwrap().iter().all(|info| info.retired));
    assert!((SYNC_TIME..2 * SYNC_TIME).contains(&began.elapsed()), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn s36_a_crash_during_the_shared_wait_fails_every_drop() {
    let (site, catalog, names) = with_sequences().await;
    let drops = Batch::new(&catalog).run(&names, async |it, name| it.drop(name).await);
    let crash = async {
        sleep(SYNC_TIME / 2).await;
        site.restart();
    };

    let (outcomes, ()) = tokio::join!(drops, crash);
    let (dropped, failure) = outcomes.split();
    assert!(dropped.is_empty() && failure.unwrap().is_unknown());
}

#[tokio::test(start_paused = true)]
async fn a_recovery_takes_less_time_than_one_read_for_each_sequence() {
    let (site, catalog, names) = with_sequences().await;
    site.is_slow.store(true, Relaxed);
    let options = RecoveryOptions::default().complete(false).wait(Duration::ZERO);

    let began = Instant::now();
    RecoveryRun::new(&catalog, options).execute().await.unwrap();
    let work = began.elapsed().saturating_sub(SYNC_TIME);
    assert!(work < READ * u32::try_from(SEQUENCES).unwrap(), "{work:?}");

    site.is_slow.store(false, Relaxed);
    for name in names {
        assert_eq!(catalog.get(name).await.unwrap().timestamp.value, 1_000_000_000);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_limits_its_jobs_and_ends_only_for_an_outage() {
    let catalog = Catalog::new(&connect(&declared().await));
    let running = &AtomicUsize::new(0);
    let run = |fails: fn(usize) -> bool| {
        Batch::new(&catalog).run(0..SEQUENCES, move |_, job| async move {
            assert!(running.fetch_add(1, Relaxed) < 32);
            sleep(if fails(job) { MINUTE } else { READ }).await;
            running.fetch_sub(1, Relaxed);

            let source = StoreError::new(StoreErrorKind::Unknown, "no response");
            if fails(job) { Err(Error::Unknown { location: "".into(), source }) } else { Ok(job) }
        })
    };

    let some_fail = run(|job| job % 10 == 0).await.all().unwrap();
    let succeeded: Vec<_> = some_fail.into_iter().flatten().collect();
    assert_eq!(succeeded, (0..SEQUENCES).filter(|job| job % 10 != 0).collect::<Vec<_>>());

    let began = Instant::now();
    let outage = run(|_| true).await;
    assert!(outage.end.is_some() && outage.results[SEQUENCES / 2].is_none());
    assert!(began.elapsed() <= 2 * MINUTE);
}

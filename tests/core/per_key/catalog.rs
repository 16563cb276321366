//! Names and administration.

use std::time::Duration;

use lamport_seq::__private::{open_per_key, open_sequence};
use lamport_seq::store::{Row, Store};
use lamport_seq::{Advance, Catalog, Definition, Error};
use test_support::{assert_contains, assert_matches};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{operator, row, set_row, tickets};

#[tokio::test(start_paused = true)]
async fn each_kind_of_sequence_is_refused_as_the_other() {
    let (store, _) = tickets().await;
    let (handle, catalog, plain) = (store.handle(), operator(&store), Definition::default());
    catalog.create("orders", plain).await.unwrap();
    assert_matches!(open_per_key(&handle, "orders").await, Err(Error::NotPerKey { .. }));
    assert_matches!(open_per_key(&handle, "typo").await, Err(Error::NotFound { .. }));
    assert_matches!(
        catalog.create_per_key_if_missing("orders", plain).await,
        Err(Error::NotPerKey { .. })
    );
    assert_matches!(catalog.create_per_key_if_missing("tickets", plain).await, Ok(false));
    let hint = open_sequence(&handle, "typo:acme").await.unwrap_err().hint().unwrap();
    assert_contains!(hint, "`lseq create --per-key typo`");
    for result in [
        open_sequence(&handle, "tickets").await.map(drop),
        catalog.create_if_missing("tickets", plain).await.map(drop),
        catalog.advance("tickets", Advance::above(5)).await.map(drop),
    ] {
        assert_matches!(result, Err(Error::KeyRequired { .. }));
    }
}

#[tokio::test(start_paused = true)]
async fn s21_the_name_of_a_key_cannot_become_an_ordinary_sequence() {
    let (store, tickets) = tickets().await;
    let (catalog, plain) = (operator(&store), Definition::default());
    tickets.next_id("used").await.unwrap();
    for name in ["tickets:used", "tickets:unused"] {
        for result in [
            catalog.create(name, plain).await.map(drop),
            catalog.advance(name, Advance::above(5).recreate(plain)).await.map(drop),
            open_sequence(&store.handle(), name).create_if_missing(plain).await.map(drop),
        ] {
            assert_matches!(result, Err(Error::IsKey { .. }));
        }
    }
    assert_eq!(tickets.next_id("used").await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s21_a_sequence_that_an_earlier_release_creates_first_keeps_the_name() {
    let (store, tickets) = tickets().await;
    let acme = tickets.key("acme").await.unwrap();
    let (name, created) = (acme.name(), Uuid::from_u128(7));
    store.memory.write_birth(name, created, None, Instant::now()).await.unwrap();
    set_row(&store, "tickets:acme", Some(Row::unused(Definition::default(), created)));
    let ordinary = open_sequence(&store.handle(), name).await.unwrap();
    assert_eq!(ordinary.next_id().await.unwrap(), 1);
    assert_matches!(acme.next_id().await, Err(Error::NotAKey { .. }));
    assert_matches!(tickets.key("acme").await, Err(Error::NotAKey { .. }));
    assert_eq!(tickets.next_id("globex").await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn creation_refuses_an_ambiguous_name() {
    let (store, _) = tickets().await;
    let (catalog, plain) = (operator(&store), Definition::default());
    for name in ["a:b", &"n".repeat(65)] {
        assert_matches!(catalog.create_per_key(name, plain).await, Err(Error::InvalidOption(_)));
    }
    catalog.create("orders:eu", plain).await.unwrap();
    assert_matches!(catalog.create_per_key("orders", plain).await, Err(Error::NotAKey { .. }));
    assert_eq!(row(&store, "orders").await, None);
    catalog.create_per_key("order", plain).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_failed_read_does_not_let_an_ambiguous_name_through() {
    let (store, _) = tickets().await;
    let catalog = Catalog::new(&store.handle()).timeout(Duration::from_secs(2));
    catalog.create("orders:eu", Definition::default()).await.unwrap();
    store.fail_reads(true);
    let (created, ()) =
        tokio::join!(catalog.create_per_key("orders", Definition::default()), async {
            sleep(Duration::from_secs(3)).await;
            store.fail_reads(false);
        });
    assert_matches!(created, Err(Error::Unavailable { .. }));
    assert_eq!(row(&store, "orders").await, None);
}

#[tokio::test(start_paused = true)]
async fn advancing_a_key_moves_it_only_forward() {
    let (store, tickets) = tickets().await;
    let keys = operator(&store).keys("tickets").await.unwrap();
    let planned = keys.advance("acme", Advance::above(41).dry_run()).await.unwrap();
    assert_eq!(keys.get("acme").await.unwrap(), None);
    assert_eq!(keys.advance("acme", Advance::above(41)).await.unwrap(), planned);
    assert_eq!((planned.before, planned.next), (None, Some(42)));
    assert_eq!(tickets.next_id("acme").await.unwrap(), 42);
    assert_eq!(keys.advance("acme", Advance::above(7)).await.unwrap().after, 42);
    keys.advance("acme", Advance::above(99)).await.unwrap();
    assert_eq!(tickets.next_id("acme").await.unwrap(), 100);
}

//! Sequence administration through the catalog.

use lamport_seq::__private::open_sequence;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Advance, Catalog, Definition, Error, SequenceName, StoreHandle};
use test_support::assert_matches;

fn catalog() -> (Catalog, StoreHandle) {
    let store = StoreHandle::new(MemoryStore::new());
    (Catalog::new(&store), store)
}

#[tokio::test]
async fn create_rejects_an_existing_sequence_but_create_if_missing_accepts_it() {
    let (catalog, _) = catalog();
    let definition = Definition::builder().start_value(100).build().unwrap();
    let info = catalog.create("s", definition).await.unwrap();
    assert_eq!((info.timestamp.value, info.remaining()), (99, i64::MAX.unsigned_abs() - 99));
    assert!(matches!(catalog.create("s", definition).await, Err(Error::AlreadyExists { .. })));
    assert!(!catalog.create_if_missing("s", definition).await.unwrap());
    let other = catalog.create_if_missing("s", Definition::default()).await;
    assert_matches!(other, Err(Error::DefinitionMismatch { .. }));
}

#[tokio::test]
async fn operations_on_a_missing_sequence_return_not_found() {
    let (catalog, store) = catalog();
    for error in [
        catalog.get("s").await.unwrap_err(),
        catalog.advance("s", Advance::above(1)).await.unwrap_err(),
        catalog.alter("s", None, Some(5)).await.unwrap_err(),
        catalog.drop("s").await.unwrap_err(),
        open_sequence(&store, "s").await.unwrap_err(),
    ] {
        assert_matches!(error, Error::NotFound { .. });
    }
}

/// This is the recovery path after losing the whole store.
#[tokio::test]
async fn recreating_an_unknown_sequence_starts_beyond_the_given_id() {
    let (catalog, store) = catalog();
    let back = Advance::above(500).recreate(Definition::default());
    let dry = catalog.advance("s", back.dry_run()).await.unwrap();
    assert!(matches!(catalog.get("s").await, Err(Error::NotFound { .. })), "nothing was changed");
    let real = catalog.advance("s", back).await.unwrap();
    assert_eq!((dry, real.before, real.after, real.recreated), (real, None, 500, true));
    // The definition must still match the one that applications pass to `create_if_missing`.
    let opened = open_sequence(&store, "s").create_if_missing(Definition::default()).await;
    assert_eq!(opened.unwrap().next_id().await.unwrap(), 501);
}

#[tokio::test]
async fn advance_only_moves_forward_and_aligns_to_the_increment() {
    let (catalog, _) = catalog();
    let sevens = Definition::builder().start_value(3).increment_by(7).build().unwrap();
    catalog.create("s", sevens).await.unwrap();
    let dry = catalog.advance("s", Advance::above(20).dry_run()).await.unwrap();
    assert_eq!(catalog.get("s").await.unwrap().timestamp.value, -4, "a dry run changes nothing");
    let real = catalog.advance("s", Advance::above(20)).await.unwrap();
    assert_eq!(dry, real);
    assert_eq!((real.before, real.after, real.next), (Some(-4), 17, Some(24)));
    let node = catalog.get("s").await.unwrap().timestamp.node;
    let back = catalog.advance("s", Advance::above(5)).await.unwrap();
    assert_eq!((back.before, back.after), (Some(17), 17));
    let info = catalog.get("s").await.unwrap();
    assert_eq!(info.timestamp.node, node, "S4: a no-op advance does not write");
}

#[tokio::test]
async fn s12_a_large_advance_needs_confirmation() {
    let (catalog, _) = catalog();
    let int = Definition::builder().int().build().unwrap();
    catalog.create("s", int).await.unwrap();
    let far = Advance::above(100_000_000);
    assert_matches!(catalog.advance("s", far).await, Err(Error::JumpTooFar { .. }));
    catalog.advance("s", far.max_jump(100_000_000)).await.unwrap();
    let beyond = catalog.advance("s", Advance::above(i64::MAX)).await;
    assert_matches!(beyond, Err(Error::InvalidOption(_)));
}

#[tokio::test]
async fn s10_bounds_only_widen() {
    let (catalog, store) = catalog();
    let small = Definition::builder().max_value(10).build().unwrap();
    catalog.create("s", small).await.unwrap();
    let sequence = open_sequence(&store, "s").await.unwrap();
    sequence.next_ids(10).await.unwrap();
    let before = catalog.get("s").await.unwrap().timestamp;
    assert_matches!(catalog.alter("s", None, Some(9)).await, Err(Error::NotWider { .. }));
    assert_eq!(catalog.alter("s", None, Some(12)).await.unwrap().max_value(), 12);
    assert_eq!(catalog.get("s").await.unwrap().timestamp, before, "S4: the timestamp is kept");
    assert_eq!(sequence.next_id().await.unwrap(), 11, "an open generator continues");
}

#[tokio::test]
async fn a_list_pages_through_every_name() {
    let (catalog, _) = catalog();
    let names = ["Orders", "a\"b", "naïve", "o'brien", "orders"];
    for name in names {
        catalog.create(name, Definition::default()).await.unwrap();
    }
    let mut listed: Vec<SequenceName> = Vec::new();
    loop {
        let page = catalog.list(listed.last(), 2).await.unwrap();
        assert!(page.len() <= 2);
        if page.is_empty() {
            break;
        }
        listed.extend(page.into_iter().map(|info| info.unwrap().name));
    }
    listed.sort();
    assert_eq!(listed.iter().map(SequenceName::as_str).collect::<Vec<_>>(), names);
}

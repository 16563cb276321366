//! Checks of per-key sequences that every store must pass.

use std::time::Duration;

use futures::future::try_join_all;
use lamport_seq::__private::open_per_key;
use lamport_seq::__private::recovery::read_inventory;
use lamport_seq::{Catalog, Definition, StoreHandle};
use tokio::time::Instant;
use uuid::Uuid;

const KEYS: usize = 30;
const SEQUENCES: usize = 25;

/// Allocates from many keys of an empty store, and checks that keys and sequences are listed apart.
pub async fn check_store(store: &StoreHandle) {
    let catalog = Catalog::new(store);
    let mut names: Vec<_> = (0..SEQUENCES).map(|number| format!("users:{number}")).collect();
    for name in &names {
        catalog.create(&**name, Definition::default()).await.unwrap();
    }
    let mut keys: Vec<_> = (0..KEYS).map(|number| format!("O'Brien:{number}")).collect();
    for name in ["tickets", "tickets2"] {
        catalog.create_per_key(name, Definition::default()).await.unwrap();
        names.push(name.to_owned());
        for number in 1..=2 {
            let client = open_per_key(&store.fresh(), name).await.unwrap();
            let numbers = try_join_all(keys.iter().map(|key| client.next_id(key))).await;
            assert_eq!(numbers.unwrap(), [number; KEYS]);
        }
    }
    names.sort_unstable();
    for page_size in [1, 4, 22, 1000] {
        assert_eq!(list(&catalog, page_size).await, names, "pages of {page_size}");
    }
    let (mut scan, mut listed) = (catalog.keys("tickets").await.unwrap().scan(), Vec::new());
    while let Some(page) = scan.next_page().await.unwrap() {
        for (key, info) in page {
            assert_eq!(info.unwrap().timestamp.value, 2);
            listed.push(key.to_string());
        }
    }
    listed.sort_unstable();
    keys.sort_unstable();
    assert_eq!(listed, keys);
    assert_eq!(read_inventory(&catalog).await.unwrap().names.len(), names.len());

    // An earlier release that loses the race for a key's name leaves its creation record behind.
    let key = format!("tickets:{}", keys[0]).parse().unwrap();
    let deadline = Instant::now() + Duration::from_secs(20);
    store.store().write_birth(&key, Uuid::from_u128(7), None, deadline).await.unwrap();
    assert_eq!(list(&catalog, 4).await, names);
}

/// Returns the sorted names of all sequences, stopping at the first page that is not full.
async fn list(catalog: &Catalog, page_size: u32) -> Vec<String> {
    let mut names = Vec::new();
    loop {
        let page = catalog.list(names.last(), page_size).await.unwrap();
        let is_full = page.len() == page_size as usize;
        names.extend(page.into_iter().map(|entry| entry.unwrap().name));
        if !is_full {
            names.sort_unstable();
            return names.iter().map(ToString::to_string).collect();
        }
    }
}

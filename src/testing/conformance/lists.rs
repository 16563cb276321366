//! Conformance cases for listing. They ignore unrelated rows, including ones added concurrently.

use std::collections::BTreeMap;

use super::support::{apply, deadline, expect_ok, fresh_row, inserted, move_to};
use crate::store::{Listed, Row, Store};
use crate::values::SequenceName;

const NAMES: u32 = 7;

/// Inserts the rows that a listing must return.
async fn insert_rows(store: &dyn Store, label: &str) -> BTreeMap<SequenceName, Row> {
    let mut rows = BTreeMap::new();
    for value in 1..=i64::from(NAMES) {
        let row = fresh_row();
        let (name, _) = inserted(store, label, row).await;
        let row = apply(store, &name, &row, move_to(value)).await;
        rows.insert(name, row);
    }
    rows
}

async fn page(store: &dyn Store, after: Option<&SequenceName>, limit: u32) -> Vec<Listed> {
    expect_ok(store.list(after, limit, deadline()).await, "list")
}

/// Reads every page and returns the rows whose names are in `among`.
async fn walk(store: &dyn Store, limit: u32, among: &BTreeMap<SequenceName, Row>) -> Vec<Listed> {
    let mut listed = Vec::new();
    let mut after = None;
    loop {
        let page = page(store, after.as_ref(), limit).await;
        let Some(last) = page.last() else {
            return listed;
        };
        let last = last.name.clone();
        assert_ne!(after.as_ref(), Some(&last), "pagination did not advance past its cursor");
        after = Some(last);
        listed.extend(page.into_iter().filter(|entry| among.contains_key(&entry.name)));
    }
}

/// Checks that pagination returns every row exactly once, for any page size.
pub async fn a_listing_shows_every_register(store: &dyn Store) {
    let rows = insert_rows(store, "listed").await;
    for limit in [1, 3, NAMES, 1000] {
        let mut shown = BTreeMap::new();
        for Listed { name, row } in walk(store, limit, &rows).await {
            let row = row.map(|row| Row { written: None, ..row });
            let again = shown.insert(name.clone(), row);
            assert_eq!(again, None, "`{name}` is listed twice in pages of {limit}");
        }

        let expected: BTreeMap<_, _> =
            rows.iter().map(|(name, row)| (name.clone(), Ok(*row))).collect();
        assert_eq!(shown, expected, "wrong rows with page size {limit}");
    }
}

/// Checks that the order is the same across listings and page sizes.
pub async fn a_listing_keeps_its_order(store: &dyn Store) {
    let rows = insert_rows(store, "ordered").await;
    let order = async |limit| -> Vec<_> {
        walk(store, limit, &rows).await.into_iter().map(|entry| entry.name).collect()
    };
    let first = order(1000).await;
    for limit in [1000, 2] {
        assert_eq!(order(limit).await, first, "order changed with page size {limit}");
    }
}

/// Checks that a page starts with the row that follows `after`.
pub async fn a_page_follows_the_one_before(store: &dyn Store) {
    let rows = insert_rows(store, "paged").await;
    let order = walk(store, 1000, &rows).await;
    for (index, entry) in order.iter().enumerate() {
        let rest = page(store, Some(&entry.name), 1000).await;
        assert!(
            rest.iter().all(|other| other.name != entry.name),
            "the page after `{}` includes its cursor",
            entry.name
        );

        let next =
            rest.iter().find(|other| rows.contains_key(&other.name)).map(|other| &other.name);
        // In a large store, a full page may end before this case's next row.
        assert!(
            next == order.get(index + 1).map(|entry| &entry.name) || rest.len() == 1000,
            "the page after `{}` unexpectedly continues with {next:?}",
            entry.name
        );
    }
}

/// Checks that the first page of a non-empty store has between 1 and `limit` rows.
pub async fn a_page_keeps_its_limit(store: &dyn Store) {
    insert_rows(store, "limited").await;
    for limit in [1, 2, NAMES] {
        let length = page(store, None, limit).await.len();
        assert!((1..=limit as usize).contains(&length), "got {length} rows, expected 1 to {limit}");
    }
}

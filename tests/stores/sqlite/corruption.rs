//! Corrupt files and rows are reported and never produce IDs.

use std::fs;

use lamport_seq::store::InvalidRow;
use lamport_seq::store::StoreErrorKind::{Corrupt, Refused};
use lamport_seq::{Catalog, StoreHandle};
use rusqlite::Connection;

use super::*;

/// Creates and closes a database with one row at value 100.
async fn closed_database() -> (TempDir, PathBuf) {
    let (directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    swap(&store, row, 100).await;
    (directory, close(store))
}

#[tokio::test]
async fn truncated_file_is_reported() {
    let (_directory, path) = closed_database().await;
    let whole = fs::read(&path).unwrap();
    // Length zero is excluded, since an empty file is indistinguishable from a new one.
    for length in [2, 100, 4096, whole.len() / 2, whole.len() - 4096] {
        fs::write(&path, &whole[..length]).unwrap();
        let error = open_and_read(&path).await.expect_err("the row is in the last page");
        assert_eq!(error.kind(), Corrupt, "cut to {length}: {error}");
    }
}

/// A copy onto a full disk can empty the file. A leftover WAL shows that the store was in use.
#[tokio::test]
async fn empty_file_with_a_wal_is_not_treated_as_new() {
    let (_directory, path) = closed_database().await;
    let log = format!("{}-wal", path.display());
    fs::write(&log, "").unwrap();
    fs::write(&path, "").unwrap();
    for _ in 0..2 {
        assert_error(SqliteStore::open(&path).await, Refused, "is empty, but");
    }
    fs::remove_file(log).unwrap();
    SqliteStore::open(&path).await.unwrap();
}

#[tokio::test]
async fn junk_in_the_file_is_reported() {
    let (_directory, path) = closed_database().await;
    let whole = fs::read(&path).unwrap();
    for from in [0, 100, 4096] {
        let mut junk = whole.clone();
        junk[from..].fill(0xa5);
        fs::write(&path, &junk).unwrap();
        let error = open_and_read(&path).await.expect_err("the row was overwritten");
        assert_eq!(error.kind(), Corrupt, "junk from {from} on: {error}");
    }
}

/// The client either continues from its cache and WAL, or reports corruption.
#[tokio::test]
async fn corruption_of_an_open_file_never_regresses_the_row() {
    let (_directory, path) = closed_database().await;
    for damage in ["cut", "junk", "emptied"] {
        let whole = fs::read(&path).unwrap();
        let store = SqliteStore::open(&path).await.unwrap();
        let mut row = read(&store).await.unwrap().unwrap();
        match damage {
            "cut" => fs::OpenOptions::new().write(true).open(&path).unwrap().set_len(4096).unwrap(),
            "junk" => fs::write(&path, vec![0xa5; whole.len()]).unwrap(),
            _ => fs::write(&path, "").unwrap(),
        }
        for value in [200, 300, 400] {
            match store.swap(&name(), &row, move_to(value), deadline()).await {
                Ok(response) => {
                    assert_eq!(response, Swapped::Applied);
                    row = row.changed(move_to(value));
                }
                Err(error) => assert_eq!(error.kind(), Corrupt, "{damage}: {error}"),
            }
            match read(&store).await {
                Ok(found) => assert_eq!(found, Some(row), "{damage}"),
                Err(error) => assert_eq!(error.kind(), Corrupt, "{damage}: {error}"),
            }
        }
        drop(store);
        fs::write(&path, whole).unwrap();
    }
}

#[tokio::test]
async fn s9_invalid_row_is_reported_and_listed_as_corrupt() {
    let (_directory, store) = crate::new_file().await;
    let other = Connection::open(store.path()).unwrap();
    for (column, value, expected) in [
        ("node", "'zebra'", "not a UUID"),
        ("created", "'7'", "not a UUID"),
        ("start_value", "NULL", "some columns"),
        ("strict", "NULL", "some columns"),
        ("increment_by", "0", "must not be 0"),
        ("max_value", "-9", "must be less"),
    ] {
        other.execute_batch("DELETE FROM counters").unwrap();
        insert(&store).await;
        other.execute_batch(&format!("UPDATE counters SET {column} = {value}")).unwrap();
        for error in [
            read(&store).await.unwrap_err(),
            store.swap(&name(), &fresh(), move_to(5), deadline()).await.unwrap_err(),
            store.insert(&name(), &fresh(), deadline()).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), Corrupt, "{error}");
            let text = error.to_string();
            assert!(text.contains("sequence `orders`") && text.contains(expected), "{text}");
        }
        let listed = store.list(None, 10, deadline()).await.unwrap();
        let [entry] = listed.as_slice() else { panic!("{listed:?}") };
        assert!(entry.row.as_ref().unwrap_err().contains(expected), "{entry:?}");
    }
}

/// A row with an invalid name is skipped and does not count toward the limit.
#[tokio::test]
async fn listing_continues_after_invalid_rows() {
    let (_directory, store) = crate::new_file().await;
    for name in ["a", "c", "e"] {
        store.insert(&name.parse().unwrap(), &fresh(), deadline()).await.unwrap();
    }
    let other = Connection::open(store.path()).unwrap();
    let copy = "INSERT INTO counters SELECT ?1, node, value, created, start_value, increment_by, \
        min_value, max_value, strict, retired FROM counters WHERE name = 'a'";
    other.execute(copy, ["b\n"]).unwrap();
    other.execute_batch("UPDATE counters SET node = '' WHERE name = 'c'").unwrap();
    let listed = store.list(None, 3, deadline()).await.unwrap();
    let entries: Vec<_> =
        listed.iter().map(|entry| (entry.name.as_str(), entry.row.is_ok())).collect();
    assert_eq!(entries, [("a", true), ("c", false), ("e", true)]);
}

#[tokio::test]
async fn lost_tables_are_corrupt() {
    let (_directory, store) = crate::new_file().await;
    execute(store.path(), "DROP TABLE counters");
    assert_error(read(&store).await, Corrupt, "no longer has the expected tables");
    let response = store.insert(&name(), &fresh(), deadline()).await;
    assert_error(response, Corrupt, "no longer has the expected tables");
}

#[tokio::test]
async fn s6_missing_rows_are_listed_across_pages() {
    let (_directory, store) = crate::new_file().await;
    let other = Connection::open(store.path()).unwrap();
    let catalog = Catalog::new(&StoreHandle::new(store));
    let create = "
        WITH RECURSIVE n(i) AS (SELECT 1000 UNION ALL SELECT i + 1 FROM n WHERE i < 3500)
        INSERT INTO sequences SELECT 's' || i, hex(zeroblob(16)), 0 FROM n;
        INSERT INTO counters (name, node, value, retired) SELECT name, created, 0, 0 FROM sequences;
        UPDATE counters SET node = 'corrupt' WHERE name = 's3000'";
    other.execute_batch(create).unwrap();
    assert!(catalog.list_missing().await.unwrap().is_empty());
    other.execute_batch("DELETE FROM counters WHERE name IN ('s1000', 's2000', 's3500')").unwrap();
    let missing = catalog.list_missing().await.unwrap();
    let missing: Vec<_> = missing.iter().map(SequenceName::as_str).collect();
    assert_eq!(missing, ["s1000", "s2000", "s3500"]);
}

#[tokio::test]
async fn s9_invalid_rows_have_typed_errors() {
    let (_directory, store) = crate::new_file().await;
    let other = Connection::open(store.path()).unwrap();
    let validate = async || store.list(None, 1, deadline()).await.unwrap()[0].validate();
    let row = insert(&store).await;
    assert_eq!(validate().await, Ok(row));
    other.execute_batch("UPDATE counters SET value = -5").unwrap();
    assert_eq!(validate().await, Err(InvalidRow::BeforeStart { value: -5, start: 1 }));
    other.execute_batch("UPDATE counters SET node = ''").unwrap();
    assert!(matches!(validate().await, Err(InvalidRow::Undecodable(_))));
}

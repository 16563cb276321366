//! Conformance cases for creation records and the absence check (S6).

use super::support::{
    assert_not_applied, confirm_absent, fresh_name, fresh_row, fresh_uuid, inserted, read,
    read_birth, write_birth,
};
use crate::store::{Store, Swapped};

/// Checks that an unused name is confirmed absent.
pub async fn absence_is_confirmed(store: &dyn Store) {
    assert!(confirm_absent(store, &fresh_name("absence")).await);
}

/// Checks that a name with only a creation record is not absent, since its row may be lost.
pub async fn a_birth_denies_absence(store: &dyn Store) {
    let name = fresh_name("creation record");
    write_birth(store, &name, fresh_uuid(), None).await;
    assert!(!confirm_absent(store, &name).await, "reported absent despite a creation record");
}

/// Checks that a name with only a row, such as one inserted manually, is not absent.
pub async fn a_register_denies_absence(store: &dyn Store) {
    let (name, _) = inserted(store, "row", fresh_row()).await;
    assert!(!confirm_absent(store, &name).await, "reported absent despite a row");
}

/// Checks that an existing creation record is kept when `replaces` is `None`.
pub async fn the_first_birth_stays(store: &dyn Store) {
    let name = fresh_name("first creation record");
    let first = fresh_uuid();
    assert_eq!(write_birth(store, &name, first, None).await, Swapped::Applied);
    assert_not_applied(write_birth(store, &name, fresh_uuid(), None).await, None);
    assert_eq!(read_birth(store, &name).await, Some(first), "creation record was overwritten");
}

/// Checks that a creation record is replaced when `replaces` matches, as recreation requires.
pub async fn a_birth_is_replaced_by_who_knows_it(store: &dyn Store) {
    let name = fresh_name("replaced creation record");
    let first = fresh_uuid();
    let second = fresh_uuid();
    assert_eq!(write_birth(store, &name, first, None).await, Swapped::Applied);
    assert_eq!(write_birth(store, &name, second, Some(first)).await, Swapped::Applied);
    assert_eq!(read_birth(store, &name).await, Some(second), "creation record was not replaced");
}

/// Checks that a creation record is kept when `replaces` does not match.
pub async fn a_birth_is_not_replaced_by_who_knows_another(store: &dyn Store) {
    let name = fresh_name("kept creation record");
    let first = fresh_uuid();
    assert_eq!(write_birth(store, &name, first, None).await, Swapped::Applied);
    assert_not_applied(write_birth(store, &name, fresh_uuid(), Some(fresh_uuid())).await, None);
    assert_eq!(read_birth(store, &name).await, Some(first), "creation record was overwritten");
}

/// Checks that replacing a missing creation record writes nothing.
pub async fn a_missing_birth_is_not_replaced(store: &dyn Store) {
    let name = fresh_name("missing creation record");
    assert_not_applied(write_birth(store, &name, fresh_uuid(), Some(fresh_uuid())).await, None);
    assert_eq!(read_birth(store, &name).await, None, "rejected write left a creation record");
}

/// Checks that writing a creation record does not create a row, and vice versa.
pub async fn births_and_registers_are_written_apart(store: &dyn Store) {
    let name = fresh_name("creation record alone");
    write_birth(store, &name, fresh_uuid(), None).await;
    assert_eq!(read(store, &name).await, None, "writing a creation record created a row");
    let (name, _) = inserted(store, "row alone", fresh_row()).await;
    assert_eq!(read_birth(store, &name).await, None, "inserting a row wrote a creation record");
}

//! Conformance cases for inserting and reading rows.

use super::support::{
    assert_not_applied, at, deadline, defined, expect_ok, fresh_name, fresh_row, fresh_uuid,
    insert, inserted, read, read_birth,
};
use crate::store::{Row, Store};
use crate::values::Definition;

/// Checks that a healthy store passes [`Store::check`] and reports its location.
pub async fn a_sound_store_passes_its_check(store: &dyn Store) {
    expect_ok(store.check(deadline()).await, "check");
    assert!(!store.location().is_empty(), "the store's location is empty");
}

/// Checks that an unused name has neither a row nor a creation record.
pub async fn an_absent_name_has_nothing(store: &dyn Store) {
    let name = fresh_name("absent");
    assert_eq!(read(store, &name).await, None);
    assert_eq!(read_birth(store, &name).await, None);
}

/// Checks that rows round-trip, including every definition field and the extremes of `i64`.
pub async fn an_inserted_register_is_read_back(store: &dyn Store) {
    let definitions = [
        Definition::builder(),
        Definition::builder().int().increment_by(-1),
        Definition::builder().start_value(i64::MIN + 1).min_value(i64::MIN),
        Definition::builder().start_value(i64::MAX - 1).increment_by(-1).max_value(i64::MAX),
        Definition::builder().start_value(-1).increment_by(i64::MAX).min_value(-1),
        Definition::builder().start_value(-1).increment_by(i64::MIN).max_value(0),
        Definition::builder().javascript_safe().increment_by(10).start_value(5).strict(true),
    ];
    for definition in definitions.map(defined) {
        let row = Row::unused(definition, fresh_uuid());
        let (name, _) = inserted(store, "definition", row).await;
        assert_eq!(read(store, &name).await, Some(row), "the row of {definition}");
    }

    for value in [i64::MIN, i64::MIN + 1, -1, 0, i64::MAX - 1, i64::MAX] {
        let row = Row { timestamp: at(value), ..fresh_row() };
        let (name, _) = inserted(store, "value", row).await;
        assert_eq!(read(store, &name).await, Some(row), "the row that holds {value}");
    }
}

/// Checks that an insert does not overwrite an existing row.
pub async fn the_first_register_stays(store: &dyn Store) {
    let first = Row { timestamp: at(7), ..fresh_row() };
    let (name, _) = inserted(store, "first row", first).await;
    let second = Row { timestamp: at(8), ..fresh_row() };
    assert_not_applied(insert(store, &name, &second).await, Some(first.timestamp));
    assert_eq!(read(store, &name).await, Some(first), "the row was overwritten");
}

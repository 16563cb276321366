//! Conformance cases for the conditions and effects of each [`Change`].

use super::support::{
    apply, assert_not_applied, at, deadline, defined, expect_ok, fresh_name, fresh_row, fresh_uuid,
    insert, inserted, move_to, read, read_birth, reject, swap,
};
use crate::store::{Change, Row, Store};
use crate::values::Definition;

/// Returns a definition from 1 to 1000, which can be widened in both directions.
fn narrow() -> Definition {
    defined(Definition::builder().max_value(1000))
}

fn narrow_row() -> Row {
    Row::unused(narrow(), fresh_uuid())
}

fn widening() -> Change {
    let definition = defined(Definition::builder().start_value(1).min_value(-5).max_value(5000));
    Change::Widen { definition }
}

fn revival() -> Change {
    Change::Revive { to: at(900), created: fresh_uuid() }
}

/// Checks that consecutive moves are applied when the expected row matches.
pub async fn a_move_is_applied(store: &dyn Store) {
    let (name, mut row) = inserted(store, "move", fresh_row()).await;
    for value in [1, 101, 102, 5_000_000_000] {
        row = apply(store, &name, &row, move_to(value)).await;
    }
}

/// Checks that a row can hold any `i64`, since a sequence may end at either extreme.
pub async fn a_move_reaches_both_ends(store: &dyn Store) {
    let (name, mut row) = inserted(store, "ends", fresh_row()).await;
    for value in [i64::MAX, i64::MIN, -1, i64::MIN + 1, 0] {
        row = apply(store, &name, &row, move_to(value)).await;
    }
}

/// Checks that a move is rejected if the expected value differs.
pub async fn a_move_from_another_value_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "other value", fresh_row()).await;
    let moved = apply(store, &name, &row, move_to(100)).await;
    reject(store, &name, &row, move_to(50), &moved).await;
    let ahead = Row { timestamp: at(101), ..moved };
    reject(store, &name, &ahead, move_to(200), &moved).await;
}

/// Checks that a move is rejected if `created` differs, as it does after recreation.
pub async fn a_move_under_another_identity_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "other identity", fresh_row()).await;
    let other = Row { created: Some(fresh_uuid()), ..row };
    reject(store, &name, &other, move_to(100), &row).await;
    let without_identity = Row { created: None, ..row };
    reject(store, &name, &without_identity, move_to(100), &row).await;
}

/// Checks that a move is rejected if the value matches but the node differs.
pub async fn a_move_from_another_node_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "other node", fresh_row()).await;
    let moved = apply(store, &name, &row, move_to(100)).await;
    let by_another = Row { timestamp: at(100), ..moved };
    reject(store, &name, &by_another, move_to(200), &moved).await;
}

/// Checks that a move neither compares nor overwrites the definition, so that widening the bounds
/// does not disturb running clients.
pub async fn a_move_does_not_compare_the_definition(store: &dyn Store) {
    let (name, row) = inserted(store, "stale knowledge", narrow_row()).await;
    let widened = apply(store, &name, &row, widening()).await;
    let change = move_to(10);
    swap(store, &name, &row, change).await;
    assert_eq!(
        read(store, &name).await,
        Some(widened.changed(change)),
        "a move must apply and keep the widened definition"
    );
}

/// Checks that a swap of a missing row is rejected and creates nothing.
pub async fn a_swap_of_a_missing_register_creates_nothing(store: &dyn Store) {
    for change in [move_to(100), widening(), Change::Retire, revival()] {
        let name = fresh_name("missing");
        assert_not_applied(swap(store, &name, &narrow_row(), change).await, None);
        assert_eq!(read(store, &name).await, None, "{change:?} created a row");
        assert_eq!(read_birth(store, &name).await, None, "{change:?} wrote a creation record");
    }
}

/// Checks that the optional hint of a rejected write is the row's current timestamp.
pub async fn a_hint_is_the_current_timestamp(store: &dyn Store) {
    let (name, row) = inserted(store, "hint", fresh_row()).await;
    let mut stored = row;
    for value in [3, 500, i64::MAX] {
        stored = apply(store, &name, &stored, move_to(value)).await;
        let current = Some(stored.timestamp);
        assert_not_applied(swap(store, &name, &row, move_to(9)).await, current);
        assert_not_applied(insert(store, &name, &row).await, current);
    }
}

/// Checks that a peek returns the current or an earlier timestamp of the row.
pub async fn a_peek_shows_what_was_there(store: &dyn Store) {
    let (name, mut stored) = inserted(store, "peek", fresh_row()).await;
    let mut held = vec![stored.timestamp];
    for value in [3, 500, i64::MAX] {
        stored = apply(store, &name, &stored, move_to(value)).await;
        held.push(stored.timestamp);
        let Some(peek) = store.peek(&name, deadline()) else { return };
        if let Some(found) = expect_ok(peek.await, "peek") {
            assert!(held.contains(&found), "peek returned {found}, expected one of {held:?}");
        }
    }
}

/// Checks that widening the bounds neither compares nor changes the value and node.
pub async fn a_widening_changes_the_definition_only(store: &dyn Store) {
    let (name, row) = inserted(store, "widening", narrow_row()).await;
    let moved = apply(store, &name, &row, move_to(77)).await;
    let change = widening();
    swap(store, &name, &row, change).await;
    assert_eq!(
        read(store, &name).await,
        Some(moved.changed(change)),
        "widening must apply and keep the value and node"
    );
}

/// Checks that widening is rejected if the expected definition is stale.
pub async fn a_widening_of_another_definition_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "other definition", narrow_row()).await;
    let widened = apply(store, &name, &row, widening()).await;
    let definition = defined(Definition::builder().max_value(2000));
    reject(store, &name, &row, Change::Widen { definition }, &widened).await;
}

/// Checks that widening is rejected if `created` differs.
pub async fn a_widening_under_another_identity_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "widening another", narrow_row()).await;
    let other = Row { created: Some(fresh_uuid()), ..row };
    reject(store, &name, &other, widening(), &row).await;
}

/// Checks that dropping a sequence keeps its value and node.
pub async fn a_retirement_leaves_the_timestamp(store: &dyn Store) {
    let (name, row) = inserted(store, "retirement", narrow_row()).await;
    let moved = apply(store, &name, &row, move_to(42)).await;
    let retired = apply(store, &name, &moved, Change::Retire).await;
    assert!(retired.retired && retired.timestamp == moved.timestamp);
}

/// Checks that a drop is rejected if the expected value or identity differs.
pub async fn a_retirement_from_another_value_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "no retirement", fresh_row()).await;
    let moved = apply(store, &name, &row, move_to(42)).await;
    reject(store, &name, &row, Change::Retire, &moved).await;
    let other = Row { created: Some(fresh_uuid()), ..moved };
    reject(store, &name, &other, Change::Retire, &moved).await;
}

/// Checks that recreating a dropped sequence changes its identity and keeps its definition.
pub async fn a_revival_changes_the_identity(store: &dyn Store) {
    let (name, row) = inserted(store, "revival", narrow_row()).await;
    let retired = apply(store, &name, &row, Change::Retire).await;
    let revived = apply(store, &name, &retired, revival()).await;
    // A client with the old identity is rejected even if its value matches.
    let before = Row { created: row.created, ..revived };
    reject(store, &name, &before, move_to(950), &revived).await;
    apply(store, &name, &revived, move_to(950)).await;
}

/// Checks that recreation is rejected if the expected identity or value differs.
pub async fn a_revival_under_another_identity_is_not_applied(store: &dyn Store) {
    let (name, row) = inserted(store, "no revival", fresh_row()).await;
    let retired = apply(store, &name, &row, Change::Retire).await;
    let other = Row { created: Some(fresh_uuid()), ..retired };
    reject(store, &name, &other, revival(), &retired).await;
    let elsewhere = Row { timestamp: at(1), ..retired };
    reject(store, &name, &elsewhere, revival(), &retired).await;
}

//! A conformance suite for [`Store`] implementations, with one case per clause of the contract.
//!
//! [`conformance_tests!`](crate::conformance_tests) generates a `#[test]` for each case, each with
//! a new store. If stores are expensive to create, run [`CLAUSES`] sequentially on one store
//! instead. Every case uses unique names and ignores other rows, but does not delete its own.
//!
//! A case panics if the store violates the contract. Cases require Tokio's multi-threaded runtime
//! because some call the store from several threads.
//!
//! In case names, `register` stands for a sequence's row, and `birth` for its creation record.
#![expect(clippy::missing_panics_doc, reason = "every case reports failure by panicking")]

mod creation;
mod deadlines;
mod leases;
mod lists;
mod names;
mod races;
mod rows;
mod support;
mod swaps;

pub use self::creation::*;
pub use self::deadlines::*;
pub use self::leases::*;
pub use self::lists::*;
pub use self::names::*;
pub use self::races::*;
pub use self::rows::*;
pub use self::swaps::*;
use crate::runtime::BoxFuture;
use crate::store::Store;

/// Generates a `#[test]` for each requirement of [`Store`](crate::store::Store) that concerns
/// sequences.
///
/// The argument is an async function or closure that is called once per test and returns
/// `(guard, store)`. The store should be empty. The guard is dropped after the store and can own a
/// temporary directory or a process; use `()` if none is needed.
///
/// # Example
///
/// ```
/// mod memory {
///     use lamport_seq::testing::MemoryStore;
///
///     lamport_seq::conformance_tests!(async || ((), MemoryStore::new()));
/// }
/// ```
#[macro_export]
macro_rules! conformance_tests {
    ($make_store:expr) => {
        $crate::conformance_tests! { @clauses tests $make_store }
    };
    (@clauses $what:ident $($make_store:expr)?) => {
        $crate::conformance_tests! { @$what [$($make_store)?]
            a_sound_store_passes_its_check
            an_absent_name_has_nothing
            absence_is_confirmed
            a_birth_denies_absence
            a_register_denies_absence
            the_first_birth_stays
            a_birth_is_replaced_by_who_knows_it
            a_birth_is_not_replaced_by_who_knows_another
            a_missing_birth_is_not_replaced
            births_and_registers_are_written_apart
            an_inserted_register_is_read_back
            the_first_register_stays
            a_move_is_applied
            a_move_reaches_both_ends
            a_move_from_another_value_is_not_applied
            a_move_under_another_identity_is_not_applied
            a_move_from_another_node_is_not_applied
            a_move_does_not_compare_the_definition
            a_swap_of_a_missing_register_creates_nothing
            a_hint_is_the_current_timestamp
            a_peek_shows_what_was_there
            a_widening_changes_the_definition_only
            a_widening_of_another_definition_is_not_applied
            a_widening_under_another_identity_is_not_applied
            a_retirement_leaves_the_timestamp
            a_retirement_from_another_value_is_not_applied
            a_revival_changes_the_identity
            a_revival_under_another_identity_is_not_applied
            names_are_registers_of_their_own
            of_racing_swaps_one_is_applied
            of_racing_births_one_is_applied
            of_racing_insertions_one_is_applied
            no_applied_swap_is_lost
            an_applied_swap_is_seen_at_once
            a_listing_shows_every_register
            a_listing_keeps_its_order
            a_page_follows_the_one_before
            a_page_keeps_its_limit
            a_passed_deadline_changes_nothing_unsaid
            a_read_ends_by_its_deadline
            a_dropped_swap_happens_or_does_not
        }
    };
    (@leases $what:ident $($make_store:expr)?) => {
        $crate::conformance_tests! { @$what [$($make_store)?]
            a_lease_without_a_row_is_granted_once
            a_lease_is_taken_over_only_as_it_was_seen
            a_renewal_changes_the_renewal_alone
            a_renewal_of_another_grant_is_not_applied
            a_release_frees_its_own_grant_alone
            a_peek_at_a_lease_shows_what_was_there
            of_racing_grants_one_is_applied
            a_listing_shows_every_lease
        }
    };
    (@tests [$make_store:expr] $($clause:ident)*) => {
        $(
            #[test]
            fn $clause() {
                $crate::__private::conformance::run(
                    $make_store,
                    $crate::__private::conformance::$clause,
                );
            }
        )*
    };
    (@catalog [] $($clause:ident)*) => {
        &[$(Clause { name: stringify!($clause), check: |store| Box::pin($clause(store)) }),*]
    };
}

/// Generates a `#[test]` for every lease case. Takes the same argument as
/// [`conformance_tests!`](crate::conformance_tests).
///
/// # Example
///
/// ```
/// mod memory {
///     use lamport_seq::testing::MemoryStore;
///
///     lamport_seq::lease_conformance_tests!(async || ((), MemoryStore::new()));
/// }
/// ```
#[macro_export]
macro_rules! lease_conformance_tests {
    ($make_store:expr) => {
        $crate::conformance_tests! { @leases tests $make_store }
    };
}

/// A conformance case, for use with a custom test runner.
#[derive(Clone, Copy, Debug)]
pub struct Clause {
    /// The name of the function in this module that implements and documents the case.
    pub name: &'static str,
    check: fn(&dyn Store) -> BoxFuture<'_, ()>,
}

impl Clause {
    /// Runs the case against `store`.
    ///
    /// # Panics
    ///
    /// Panics if the store violates the contract.
    pub async fn check(&self, store: &dyn Store) {
        (self.check)(store).await;
    }
}

/// All sequence cases.
pub const CLAUSES: &[Clause] = crate::conformance_tests! { @clauses catalog };

/// All lease cases, for stores that support leases.
pub const LEASE_CLAUSES: &[Clause] = crate::conformance_tests! { @leases catalog };

/// Runs one case with a new store and runtime. The tests generated by
/// [`conformance_tests!`](crate::conformance_tests) call this function.
///
/// # Panics
///
/// Panics if the store violates the contract or the runtime cannot be created.
pub fn run<Guard, S: Store>(
    make_store: impl AsyncFnOnce() -> (Guard, S),
    clause: impl AsyncFnOnce(&dyn Store),
) {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(4).enable_all().build();
    runtime.expect("failed to create a Tokio runtime").block_on(async {
        let (_guard, store) = make_store().await;
        clause(&store).await;
    });
}

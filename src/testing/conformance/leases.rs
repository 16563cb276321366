//! Conformance cases for leases.

use uuid::Uuid;

use super::support::{concurrently, deadline, expect_ok, expect_read, fresh_name, fresh_uuid};
use crate::store::{LeaseChange, LeaseRow, Store, Swapped};
use crate::values::SequenceName;

/// Returns the row of a held lease with new UUIDs.
fn held(fencing_token: i64) -> LeaseRow {
    let holder = "it's the host \"ü\"".to_owned();
    LeaseRow { fencing_token, node: fresh_uuid(), renewal: fresh_uuid(), ttl_ms: 30_000, holder }
}

fn free(fencing_token: i64) -> LeaseRow {
    LeaseRow { ttl_ms: 0, ..held(fencing_token) }
}

fn grant(seen: Option<&LeaseRow>, row: &LeaseRow) -> LeaseChange {
    LeaseChange::Grant { seen: seen.cloned(), row: row.clone() }
}

fn renew(held: &LeaseRow, renewal: Uuid) -> LeaseChange {
    LeaseChange::Renew { fencing_token: held.fencing_token, node: held.node, renewal }
}

fn release(held: &LeaseRow, row: &LeaseRow) -> LeaseChange {
    LeaseChange::Free { fencing_token: held.fencing_token, node: held.node, row: row.clone() }
}

async fn read(store: &dyn Store, name: &SequenceName) -> Option<LeaseRow> {
    expect_read(|deadline| store.read_lease(name, deadline), "read_lease").await
}

/// The outcome that a case requires of a write.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Applied,
    Rejected,
}

/// Sends `change` and asserts its outcome and the resulting row.
async fn expect(
    store: &dyn Store,
    name: &SequenceName,
    change: &LeaseChange,
    outcome: Outcome,
    after: Option<&LeaseRow>,
) {
    let swapped = expect_ok(store.swap_lease(name, change, deadline()).await, "swap_lease");
    assert_eq!(
        swapped == Swapped::Applied,
        outcome == Outcome::Applied,
        "{change:?} is {swapped:?}"
    );
    assert_eq!(read(store, name).await.as_ref(), after, "wrong row after {change:?}");
}

/// Grants a lease under an unused name.
async fn granted(store: &dyn Store, label: &str) -> (SequenceName, LeaseRow) {
    let name = fresh_name(label);
    let row = held(7);
    expect(store, &name, &grant(None, &row), Outcome::Applied, Some(&row)).await;
    (name, row)
}

/// Checks that only the first of two grants that expect no row is applied.
pub async fn a_lease_without_a_row_is_granted_once(store: &dyn Store) {
    let name = fresh_name("first grant");
    assert_eq!(read(store, &name).await, None, "an unused name has a lease");

    let first = held(7);
    let second = held(8);
    expect(store, &name, &grant(None, &first), Outcome::Applied, Some(&first)).await;
    expect(store, &name, &grant(None, &second), Outcome::Rejected, Some(&first)).await;
}

/// Checks that a takeover requires the observed token, node and renewal.
pub async fn a_lease_is_taken_over_only_as_it_was_seen(store: &dyn Store) {
    let (name, row) = granted(store, "take over").await;
    let next = held(8);
    for seen in [
        LeaseRow { fencing_token: 6, ..row.clone() },
        LeaseRow { node: fresh_uuid(), ..row.clone() },
        LeaseRow { renewal: fresh_uuid(), ..row.clone() },
    ] {
        expect(store, &name, &grant(Some(&seen), &next), Outcome::Rejected, Some(&row)).await;
    }
    expect(store, &name, &grant(Some(&row), &next), Outcome::Applied, Some(&next)).await;

    let missing = fresh_name("take over nothing");
    expect(store, &missing, &grant(Some(&row), &next), Outcome::Rejected, None).await;
}

/// Checks that repeated renewals change only the `renewal` column.
pub async fn a_renewal_changes_the_renewal_alone(store: &dyn Store) {
    let (name, mut row) = granted(store, "renewal").await;
    for _ in 0..3 {
        let renewal = fresh_uuid();
        let change = renew(&row, renewal);
        row.renewal = renewal;
        expect(store, &name, &change, Outcome::Applied, Some(&row)).await;
    }
}

/// Checks that a delayed renewal is rejected after a release or a new grant.
pub async fn a_renewal_of_another_grant_is_not_applied(store: &dyn Store) {
    let (name, old) = granted(store, "late renewal").await;
    let freed = free(8);
    let next = held(9);
    expect(store, &name, &release(&old, &freed), Outcome::Applied, Some(&freed)).await;
    expect(store, &name, &renew(&old, fresh_uuid()), Outcome::Rejected, Some(&freed)).await;

    expect(store, &name, &grant(Some(&freed), &next), Outcome::Applied, Some(&next)).await;
    for late in [
        old,
        LeaseRow { fencing_token: 7, ..next.clone() },
        LeaseRow { node: fresh_uuid(), ..next.clone() },
    ] {
        expect(store, &name, &renew(&late, fresh_uuid()), Outcome::Rejected, Some(&next)).await;
    }

    let missing = fresh_name("renewal of nothing");
    expect(store, &missing, &renew(&next, fresh_uuid()), Outcome::Rejected, None).await;
}

/// Checks that a delayed release does not free the next holder's lease.
pub async fn a_release_frees_its_own_grant_alone(store: &dyn Store) {
    let (name, old) = granted(store, "release").await;
    // A renewal must not prevent the holder from releasing.
    let renewal = fresh_uuid();
    let renewed = LeaseRow { renewal, ..old.clone() };
    expect(store, &name, &renew(&old, renewal), Outcome::Applied, Some(&renewed)).await;

    let freed = free(8);
    let next = held(9);
    expect(store, &name, &release(&old, &freed), Outcome::Applied, Some(&freed)).await;
    expect(store, &name, &grant(Some(&freed), &next), Outcome::Applied, Some(&next)).await;
    expect(store, &name, &release(&old, &free(10)), Outcome::Rejected, Some(&next)).await;

    let missing = fresh_name("release of nothing");
    expect(store, &missing, &release(&old, &freed), Outcome::Rejected, None).await;
}

/// Checks that a peek returns the current or an earlier version of the lease.
pub async fn a_peek_at_a_lease_shows_what_was_there(store: &dyn Store) {
    let (name, first) = granted(store, "peek at a lease").await;
    let second = held(i64::MAX);
    expect(store, &name, &grant(Some(&first), &second), Outcome::Applied, Some(&second)).await;
    let found = expect_ok(store.peek_lease(&name, deadline()).await, "peek_lease");
    let versions = [None, Some(first), Some(second)];
    assert!(versions.contains(&found), "peek returned {found:?}, which was never written");
}

/// Checks that concurrent grants have exactly one winner.
pub async fn of_racing_grants_one_is_applied(store: &dyn Store) {
    let (name, row) = granted(store, "racing grants").await;
    let contenders: Vec<_> = (0..8).map(|_| held(8)).collect();
    let race = async |contender: &LeaseRow| {
        let result = store.swap_lease(&name, &grant(Some(&row), contender), deadline()).await;
        (matches!(result, Ok(Swapped::Applied)), read(store, &name).await)
    };
    let results = concurrently(8, |contender| race(&contenders[contender as usize]));

    let applied = results.iter().filter(|(is_applied, _)| *is_applied).count();
    assert!(applied <= 1, "{applied} grants of one race were applied");

    // On a busy cluster, every outcome may be unknown, so only the reads show the winner.
    let winner = read(store, &name).await;
    assert!(winner.as_ref().is_some_and(|winner| contenders.contains(winner)), "{winner:?}");
    let is_agreed = results.iter().all(|(_, seen)| *seen == winner);
    assert!(is_agreed, "contenders disagree about the winner");
}

/// Checks that pagination lists every lease, and that a lease does not create a sequence.
pub async fn a_listing_shows_every_lease(store: &dyn Store) {
    let mut left = Vec::new();
    for _ in 0..3 {
        left.push(granted(store, "listed lease").await);
    }
    let row = expect_ok(store.read(&left[0].0, deadline()).await, "read");
    assert_eq!(row, None, "granting a lease created a sequence");

    let mut last = None;
    loop {
        let page = store.list_leases(last.as_ref(), 2, deadline()).await;
        let page = expect_ok(page, "list_leases");
        assert!(page.len() <= 2, "a page of 2 has {} leases", page.len());

        let Some(end) = page.last() else { break };
        last = Some(end.name.clone());
        left.retain(|(name, row)| {
            !page.iter().any(|entry| entry.name == *name && entry.row.as_ref() == Ok(row))
        });
    }
    assert!(left.is_empty(), "not listed: {left:?}");
}

//! Checks that each lease conformance case detects a deliberately broken store.

use lamport_seq::__private::conformance;
use lamport_seq::SequenceName;
use lamport_seq::store::{LeaseChange, LeaseRow, ListedLease, Store, Swapped};
use lamport_seq::testing::MemoryStore;
use test_support::{Interceptor, StoreResult};
use tokio::time::Instant;
use uuid::Uuid;

use crate::broken::{Race, assert_detected};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Bug {
    #[default]
    None,
    GrantsOverAnyRow,
    ForgetsTheRenewal,
    RaisesTokenAtRenewal,
    RenewsBlindly,
    FreesBlindly,
    FabricatesPeeks,
    NonAtomic,
    ListsNoLastLease,
}

/// Each bug, with the conformance case that must detect it.
const CAUGHT: [(Bug, &str); 8] = [
    (Bug::GrantsOverAnyRow, "a_lease_without_a_row_is_granted_once"),
    (Bug::ForgetsTheRenewal, "a_lease_is_taken_over_only_as_it_was_seen"),
    (Bug::RaisesTokenAtRenewal, "a_renewal_changes_the_renewal_alone"),
    (Bug::RenewsBlindly, "a_renewal_of_another_grant_is_not_applied"),
    (Bug::FreesBlindly, "a_release_frees_its_own_grant_alone"),
    (Bug::FabricatesPeeks, "a_peek_at_a_lease_shows_what_was_there"),
    (Bug::NonAtomic, "of_racing_grants_one_is_applied"),
    (Bug::ListsNoLastLease, "a_listing_shows_every_lease"),
];

#[test]
fn each_lease_conformance_case_detects_a_bug() {
    let broken = |bug| Broken { bug, memory: MemoryStore::new(), race: Race::default() };
    assert_detected(conformance::LEASE_CLAUSES, &CAUGHT, broken);
}

/// A memory store with one injected bug.
struct Broken {
    bug: Bug,
    memory: MemoryStore,
    race: Race,
}

impl Broken {
    fn weaken_condition(&self, change: &LeaseChange, row: Option<LeaseRow>) -> LeaseChange {
        match (self.bug, change.clone(), row) {
            (Bug::GrantsOverAnyRow, LeaseChange::Grant { seen: None, row }, current) => {
                LeaseChange::Grant { seen: current, row }
            }
            (
                Bug::ForgetsTheRenewal,
                LeaseChange::Grant { seen: Some(seen), row },
                Some(current),
            ) => {
                let seen = Some(LeaseRow { renewal: current.renewal, ..seen });
                LeaseChange::Grant { seen, row }
            }
            (Bug::RenewsBlindly, LeaseChange::Renew { renewal, .. }, Some(current)) => {
                let LeaseRow { fencing_token, node, .. } = current;
                LeaseChange::Renew { fencing_token, node, renewal }
            }
            (Bug::FreesBlindly, LeaseChange::Free { row, .. }, Some(current)) => {
                let LeaseRow { fencing_token, node, .. } = current;
                LeaseChange::Free { fencing_token, node, row }
            }
            (_, change, _) => change,
        }
    }
}

impl Interceptor for Broken {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    async fn peek_lease(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<LeaseRow>> {
        let found = self.memory.read_lease(name, deadline).await?;
        let is_made_up = self.bug == Bug::FabricatesPeeks;
        let node = |row: &LeaseRow| if is_made_up { Uuid::nil() } else { row.node };
        Ok(found.map(|row| LeaseRow { node: node(&row), ..row }))
    }

    async fn swap_lease(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let current = self.memory.read_lease(name, deadline).await?;
        // The first grant of a lease only prepares the race, so it has no rival to wait for.
        if self.bug == Bug::NonAtomic
            && current.is_some()
            && let Some(row) = change.of(current.as_ref())
        {
            self.race.wait_for_a_rival(deadline).await;
            self.memory.tamper_lease(name, Some(row));
            return Ok(Swapped::Applied);
        }
        let change = self.weaken_condition(change, current);
        let swapped = self.memory.swap_lease(name, &change, deadline).await?;
        if self.bug == Bug::RaisesTokenAtRenewal && matches!(change, LeaseChange::Renew { .. }) {
            let row = self.memory.read_lease(name, deadline).await?;
            let raised = |row: LeaseRow| LeaseRow { fencing_token: row.fencing_token + 1, ..row };
            self.memory.tamper_lease(name, row.map(raised));
        }
        Ok(swapped)
    }

    async fn list_leases(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreResult<Vec<ListedLease>> {
        let limit = if self.bug == Bug::ListsNoLastLease { limit - 1 } else { limit };
        let mut listed = self.memory.list_leases(after, limit, deadline).await?;
        if self.bug == Bug::ListsNoLastLease {
            listed.pop();
        }
        Ok(listed)
    }
}

//! Lets only one of several simultaneous moves proceed (S28).
//!
//! A run writes its claim and then reads all claims, so of two runs, at least one sees the other.
//! A run that sees a claim for another target withdraws its own. It gives up only if that claim is
//! still there afterward, so the last run to withdraw always tries again.

use uuid::Uuid;

use crate::catalog::Catalog;
use crate::error::Error;
use crate::evidence::{Kind, name_of};
use crate::runtime::Backoff;
use crate::values::SequenceName;

impl Catalog {
    /// Claims this store for a move to `target`. Returns `false` if another move has it.
    pub(super) async fn claim(&self, target: Uuid) -> Result<bool, Error> {
        let (rng, deadline) = self.begin().await?;
        let (run, mut backoff) = (&name_of(rng.creation()?), Backoff::default());
        while !self.has_rival(target).await? {
            self.set_entry(Kind::Claim, run, true, target).await?;
            if !self.has_rival(target).await? {
                return Ok(true);
            }
            self.set_entry(Kind::Claim, run, false, target).await?;
            if !backoff.wait(&rng, deadline).await {
                break;
            }
        }
        Ok(false)
    }

    async fn has_rival(&self, target: Uuid) -> Result<bool, Error> {
        let claims = self.list_entries(Kind::Claim).await?;
        Ok(claims.values().any(|claim| claim.is_open && claim.tag != target))
    }

    /// Returns whether this store has an unfinished move of a sequence to `target`.
    pub(super) async fn is_moving(&self, name: &SequenceName, target: Uuid) -> Result<bool, Error> {
        let entry = self.read_entry(Kind::Move, name).await?;
        Ok(entry.is_some_and(|entry| entry.is_open && entry.tag == target))
    }
}

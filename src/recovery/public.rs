//! The recovery that applications can run. `run/` does the work.

use uuid::Uuid;

use super::{Action, Plan, RecoveryOptions, RecoveryRun};
use crate::catalog::Catalog;
use crate::error::Error;
use crate::values::SequenceName;

/// Recovers the sequences of a store, as `lseq recover` does.
///
/// If the store has lost writes and the evidence may be incomplete, every sequence moves by the
/// [margin](RecoveryOptions::margin), even if nothing shows it to be behind. Keys and strict
/// sequences get such a gap only after [`RecoveryOptions::complete`] has asked for it.
///
/// Rows only move forward. An error or a cancellation can leave a recovery
/// [unfinished](Self::unfinished). Later runs then fail unless their options
/// [continue](RecoveryOptions::continue_recovery) it or [start over](RecoveryOptions::start_over).
///
/// # Examples
///
/// ```no_run
/// use lamport_seq::recovery::{Recovery, RecoveryOptions};
///
/// # async fn example(catalog: lamport_seq::Catalog) -> Result<(), lamport_seq::Error> {
/// // Every client host has called `publish`.
/// let mut recovery = Recovery::new(&catalog, RecoveryOptions::default().complete(true));
/// recovery.execute().await?;
/// for (name, plan) in recovery.plans() {
///     println!("{name}: {:?}", plan.map(|plan| plan.action));
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Recovery(RecoveryRun);

/// What a [`Recovery`] does to one sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlanSummary {
    /// The proposed change.
    pub action: Action,
    /// The row's value afterward, or `None` if the sequence is skipped or no value can be proposed.
    /// For a per-key sequence, this is the value of an unused key.
    pub value: Option<i64>,
    /// Descriptions of the conditions that prevent the recovery.
    pub blockers: Vec<String>,
    /// Descriptions of facts that do not prevent the recovery.
    pub warnings: Vec<String>,
}

impl Recovery {
    /// Prepares a recovery of every sequence that the store or its watermarks know.
    pub fn new(catalog: &Catalog, options: RecoveryOptions) -> Self {
        Self(RecoveryRun::new(catalog, options))
    }

    /// Applies the options only to these sequences. Others are included with the default options if
    /// a loss may have affected them too, or if the evidence is declared incomplete.
    #[must_use]
    pub fn only(self, names: impl IntoIterator<Item = SequenceName>) -> Self {
        Self(self.0.only(names))
    }

    /// Gathers the evidence and proposes a [plan](Self::plans) for each sequence. Changes nothing.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot be read, or has an [unfinished](Self::unfinished) recovery that
    /// the options do not account for. A problem with one sequence appears in its plan instead.
    pub async fn plan(&mut self) -> Result<(), Error> {
        self.0.plan().await
    }

    /// Asks running servers for their evidence, plans, and carries out the plans. The sequences of
    /// every [`Client`](crate::Client) then resume.
    ///
    /// # Errors
    ///
    /// [`Error::RecoveryBlocked`] if a plan has a blocker, or the first error of any sequence. The
    /// other sequences are still recovered, unless the store is unavailable.
    pub async fn execute(&mut self) -> Result<(), Error> {
        self.0.execute().await
    }

    /// Copies this host's evidence of lost writes to the store, where all clients and a recovery
    /// on any host find it. Covers every sequence, and moves no row.
    ///
    /// # Errors
    ///
    /// Like [`execute`](Self::execute), if any evidence could not be copied.
    pub async fn publish(&mut self) -> Result<(), Error> {
        self.0.publish().await
    }

    /// Returns the ID of the recovery that the latest run has left unfinished, or was refused for.
    pub fn unfinished(&self) -> Option<Uuid> {
        self.0.unfinished()
    }

    /// Returns the plan of each sequence in the latest run, or the reason why it failed.
    pub fn plans(&self) -> impl Iterator<Item = (&SequenceName, Result<PlanSummary, &Error>)> {
        self.0.plans().map(|(name, plan)| (name, plan.map(PlanSummary::of)))
    }
}

impl PlanSummary {
    fn of(plan: &Plan) -> Self {
        Self {
            action: plan.action,
            value: plan.target.map(|target| target.value),
            blockers: plan.blockers.iter().map(ToString::to_string).collect(),
            warnings: plan.warnings.iter().map(ToString::to_string).collect(),
        }
    }
}

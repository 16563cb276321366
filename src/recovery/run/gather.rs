//! Selects the sequences of a run, and reads its [`Facts`](super::facts::Facts).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::data::Tables;
use super::decision::{Decision, Job, Planned, Request, decide};
use super::earlier::InputKind;
use super::facts::Examined;
use super::{Input, RecoveryRun};
use crate::catalog::{Batch, Catalog, moves};
use crate::error::Error;
use crate::evidence::{Declaration, Entry, Journal, Kind};
use crate::recovery::answers::Completeness::Incomplete;
use crate::recovery::answers::Selection;
use crate::recovery::{
    Concern, Evidence, Inventory, RecoveryOptions, plan_recovery, read_inventory, request_evidence,
};
use crate::store::{DurableWatermark, StoreError, StoreErrorKind};
use crate::values::{Key, SequenceName};

/// The time within which a running server reacts to a notice (S20).
const FOLLOWER_DELAY: Duration = Duration::from_secs(5);
/// How many times longer a server may take to act on a request for evidence than that took to post.
const CHECK_TIME_PER_REQUEST: u32 = 2;

/// Whether a run asks running servers to publish their evidence, which takes writes and a wait.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Servers {
    Ask,
    Ignore,
}

type Names = BTreeSet<SequenceName>;
/// The watermarks that this host has from clusters that look like copies of the store.
type Copies = BTreeMap<SequenceName, Vec<DurableWatermark>>;

/// Which sequences exist, and which of them the operator has selected.
struct Scope {
    request: Request,
    inventory: Inventory,
    copies: Copies,
    selected: Names,
    selection: Selection,
}

impl<I: Input> RecoveryRun<I> {
    /// Examines the selected sequences and those that are stopped. Also examines all others if the
    /// store may have lost writes.
    pub(super) async fn gather(&mut self, request: Request, servers: Servers) -> Result<(), Error> {
        let scope = self.read_scope(request, servers).await?;
        self.read_store(&scope).await?;

        let stopped = scope.inventory.names.iter().filter(|name| self.facts.margins.is_open(name));
        let first: Names = stopped.chain(&scope.selected).cloned().collect();
        self.examine(&first, &scope, Tables::ScanIfNeeded).await?;
        if matches!(request.job, Job::Check | Job::Publish) {
            return Ok(());
        }
        let others = scope.inventory.names.difference(&first).cloned().collect();
        self.examine_others(&others, &scope, servers).await?;

        // A sequence that another's loss may have affected needs its tables and all of its keys.
        let sequences = decide(&self.facts, request)?.sequences;
        let premises: Vec<_> = sequences.into_iter().map(|it| (it.name, it.premises)).collect();
        self.scan_tables_in_doubt(&premises).await;
        self.preview_keys(&premises).await;
        Ok(())
    }

    async fn read_scope(&mut self, request: Request, servers: Servers) -> Result<Scope, Error> {
        // A host always publishes all of its evidence.
        let is_named = !self.names.is_empty() && request.job != Job::Publish;
        let mut inventory = read_inventory(&self.catalog).await?;
        let asked = if is_named { &self.names } else { &inventory.names };
        if self.ask_servers(asked, servers).await? == Servers::Ask {
            // A server may have published a sequence that no other source knows.
            inventory = read_inventory(&self.catalog).await?;
        }

        // S41: an earlier production cluster looks just like a rehearsal, so the operator must say
        // whether its watermarks apply.
        let mut copies = Copies::new();
        if !request.answers.all_watermarks && !request.answers.own_watermarks {
            let locations = self.catalog.store.locations();
            match self.catalog.retry(&|until| Box::pin(locations.read_copies(until))).await {
                // The location is reported as unreadable.
                Err(_) if !inventory.unreadable.is_empty() => {}
                read => copies = read?,
            }
        }

        let known = inventory.names.iter().chain(copies.keys()).cloned().chain(self.input.names());
        let (selected, selection) = if is_named {
            (self.names.clone(), Selection::Named)
        } else {
            (known.collect(), Selection::All)
        };
        Ok(Scope { request, inventory, copies, selected, selection })
    }

    /// Reads the facts about the store as a whole.
    async fn read_store(&mut self, scope: &Scope) -> Result<(), Error> {
        let Scope { request: Request { job, answers }, inventory, selected, .. } = scope;
        self.facts.unlisted.clone_from(&inventory.unreadable);
        // The location may know further sequences. With names, each plan has it as a blocker.
        if let Some(unreadable) = inventory.unreadable.first()
            && scope.selection == Selection::All
            && !answers.ignore_unreadable
        {
            let error = StoreError::new(StoreErrorKind::Refused, unreadable.to_string());
            return Err(self.catalog.store.refused(error));
        }

        let mut entries = self.list_entries(Kind::Margin).await?;
        // A name that was once mistyped must not stay unfinished forever.
        let is_known = |name: &_| inventory.names.contains(name) || selected.contains(name);
        entries.retain(|name, entry| is_known(name) || !entry.is_open);
        let recovery = self.list_entries(Kind::Recovery).await?.into_values().next();
        (self.facts.margins.entries, self.facts.margins.recovery) = (entries, recovery);
        if matches!(job, Job::Recover | Job::Revive) {
            let inputs = self.list_entries(Kind::Inputs).await?;
            for (name, entry) in inputs.into_iter().filter(|(_, entry)| entry.is_open) {
                self.facts.earlier_inputs.insert(name, InputKind::decode(entry.tag));
            }

            let chosen = self.facts.margins.choose(*answers);
            chosen.map_err(|error| self.catalog.store.refused(error))?;
        }

        let lost = self.catalog.with_journal(|journal: Journal<'_>| async move {
            journal.lost_protection(&journal.read_declarations().await?).await
        });
        self.facts.lost_protection = match lost.await {
            // The operator has been told which locations are unreadable.
            Err(_) if !inventory.unreadable.is_empty() => None,
            // `lseq init` declares a watermark store again, because that needs its own checks.
            lost => lost?.filter(|protection| *protection != Declaration::Independent),
        };

        // This comes before the evidence, so that a restore during the run still shows afterward.
        self.facts.signs = if matches!(self.facts.lost_protection, Some(Declaration::Skip { .. })) {
            self.catalog.with_journal(Journal::present_signs).await?
        } else {
            self.catalog.with_journal(Journal::signs_of_restored_store).await?
        };

        for name in self.input.names().into_iter().filter(|name| !inventory.names.contains(name)) {
            let saved = self.input.saved(&name, RecoveryOptions::default()).supplied.saved;
            self.facts.unknown.insert(name, saved);
        }
        if !self.facts.unknown.is_empty() && inventory.unreadable.is_empty() {
            self.facts.is_replaced = moves::replacement(&self.catalog).await?.is_some();
        }
        Ok(())
    }

    /// Lists the journal's entries, unless the operator has been told that they are unreadable.
    pub(super) async fn list_entries(
        &self,
        kind: Kind,
    ) -> Result<BTreeMap<SequenceName, Entry>, Error> {
        match self.catalog.list_entries(kind).await {
            Err(Error::Refused { .. }) if !self.facts.unlisted.is_empty() => Ok(BTreeMap::new()),
            result => result,
        }
    }

    /// Examines the sequences that were not selected, if the store may have lost writes.
    async fn examine_others(
        &mut self,
        others: &Names,
        scope: &Scope,
        servers: Servers,
    ) -> Result<(), Error> {
        let so_far = Decision::for_each_sequence(&self.facts, scope.request);
        let may_have_loss = so_far.has_new_loss
            || scope.request.answers.stated == Incomplete
            || self.facts.margins.current.is_some()
            || so_far.sequences.iter().any(Planned::continues_table);
        if !may_have_loss || others.is_empty() {
            return Ok(());
        }
        self.ask_servers(others, servers).await?;

        // Starting a sequence from a named column must not cost a scan of all other tables.
        let is_started = |sequence: &Planned| {
            sequence.is(|plan| plan.continues_table() && plan.evidence.has_no_history())
                && self.input.is_data_requested(&sequence.name)
        };
        if !so_far.has_new_loss && so_far.sequences.iter().all(is_started) {
            self.examine(others, scope, Tables::Omit).await?;
            if !Decision::for_each_sequence(&self.facts, scope.request).has_new_loss {
                return Ok(());
            }
        }
        self.examine(others, scope, Tables::ScanIfNeeded).await
    }

    /// Adds the evidence for each of `names` to the facts.
    async fn examine(&mut self, names: &Names, scope: &Scope, tables: Tables) -> Result<(), Error> {
        let reads = Batch::new(&self.catalog)
            .run(names, |catalog, name| read_stored(catalog, name, self.options_for(name, scope)));
        let reads = reads.await.all()?;

        // The input serves one sequence at a time.
        let mut examined = Vec::new();
        for (name, mut evidence) in names.iter().zip(reads) {
            let selection = scope.selection_of(name);
            if let Ok(evidence) = &evidence {
                self.facts.margins.update(evidence);
                if selection == Selection::Unnamed
                    && stays_in_target(evidence)
                    && !self.facts.margins.is_open(name)
                {
                    continue;
                }
            }

            let premises =
                self.facts.premises(scope.request, name, selection, evidence.as_ref().ok());
            if let Ok(stored) = evidence {
                evidence = self.add_input(stored, premises, tables).await?;
            }
            self.facts.sequences.insert(name.clone(), Examined { selection, evidence });
            examined.push((name.clone(), premises));
        }

        self.compare_keys(names).await;
        self.preview_keys(&examined).await;
        Ok(())
    }

    /// Returns the options with which to read the evidence for a sequence.
    fn options_for(&self, name: &SequenceName, scope: &Scope) -> RecoveryOptions {
        let selection = scope.selection_of(name);
        let premises = self.facts.premises(scope.request, name, selection, None);
        let mut options = RecoveryOptions { answers: premises.answers, ..Default::default() };
        if selection != Selection::Unnamed {
            options.supplied = self.options.supplied.clone();
        }
        options.supplied.of_copies = scope.copies.get(name).cloned().unwrap_or_default();
        options.omits_dropped_records = self.options.omits_dropped_records
            && selection == Selection::All
            && !premises.is_in_doubt();
        self.input.saved(name, options.instances(scope.inventory.instances.clone()))
    }

    /// Lets running servers publish the reservations that only they remember (S19). Returns whether
    /// any may have been asked.
    async fn ask_servers(&self, names: &Names, servers: Servers) -> Result<Servers, Error> {
        if servers == Servers::Ignore || self.server_delay().is_zero() {
            return Ok(Servers::Ignore);
        }

        let began = Instant::now();
        let requests = Batch::new(&self.catalog)
            .try_run(names, |catalog, name| async move { request_evidence(&catalog, name).await });
        match requests.await {
            // Without notices, no server follows the store.
            Err(Error::Refused { .. }) => return Ok(Servers::Ignore),
            result => result?,
        };

        sleep(CHECK_TIME_PER_REQUEST * began.elapsed()).await;
        self.wait_for_servers().await;
        Ok(Servers::Ask)
    }

    pub(super) async fn wait_for_servers(&self) {
        let delay = self.server_delay();
        if !delay.is_zero() {
            self.input.waiting(delay);
            sleep(delay).await;
        }
    }

    fn server_delay(&self) -> Duration {
        let store = &self.catalog.store;
        // In both cases, all clients share their evidence before they issue an ID.
        let is_shared = store.location().starts_with("sqlite:") || store.has_independent_store();
        self.options.wait.unwrap_or(if is_shared { Duration::ZERO } else { FOLLOWER_DELAY })
    }
}

impl Scope {
    fn selection_of(&self, name: &SequenceName) -> Selection {
        if self.selected.contains(name) { self.selection } else { Selection::Unnamed }
    }
}

/// Reads the evidence that the store and the watermarks have for a sequence's own row.
async fn read_stored(
    catalog: Catalog,
    name: &SequenceName,
    options: RecoveryOptions,
) -> Result<Evidence, Error> {
    let plan = plan_recovery(&catalog, name, &options).await?;

    // A key that has no row must not be restored as an ordinary sequence. The watermarks of other
    // tables may yet show that the name belongs to a dropped one.
    let is_unknown = plan.evidence.row.is_none() && plan.evidence.creation.is_none();
    let may_be_dropped = plan.stays_dropped
        || plan.blockers.iter().any(|blocker| matches!(blocker, Concern::ForeignWatermark(_)));
    if is_unknown
        && !may_be_dropped
        && let Some((parent, _)) = Key::split(name.as_str())
        && let Ok(parent) = SequenceName::new(parent)
        && catalog.is_per_key(parent).await?
    {
        return Err(Error::IsKey { name: name.clone() });
    }
    Ok(plan.evidence)
}

/// Returns whether a backup comes from the store that a sequence was moved to. It is then ahead of
/// the row, although nothing was lost.
fn stays_in_target(evidence: &Evidence) -> bool {
    let target = evidence.moved_to();
    target.is_some() && evidence.supplied.saved.iter().any(|saved| saved.store_tag == target)
}

//! Reads what the databases have recorded about a store's protection, and takes the planned steps.
//!
//! The command writes a heartbeat entry to the store, whose later absence reveals a restore.

use std::sync::Arc;

use tokio::time::sleep;
use uuid::Uuid;

use super::copy::copy_evidence;
use super::plan::{ChangeStep, Database, Former, Recorded, Side, plan};
use super::{checks, signs};
use crate::catalog::admission::{self, Admission};
use crate::catalog::protection::watch_nodes;
use crate::catalog::{Batch, Catalog, inventory};
use crate::claim::reconcile::{Reconciled, reconcile_into};
use crate::error::Error;
use crate::evidence::{
    Access, Choice, DECLARATION_LIFETIME, Declaration, DeclarationEntry, Declarations, Entry,
    Journal, Kind, name_of,
};
use crate::runtime::boxed;
use crate::store::WatermarkStore;

/// How often a conversion begins if crashes of the cluster interrupt it.
const CONVERSION_TRIES: u32 = 3;

/// Gives the store the `wanted` protection. Without that request, completes its own, or gives a
/// cluster that has none the default. Returns what the store and the watermark store have received
/// from each other. `on_progress` receives the rows done.
#[boxed]
pub async fn change_protection(
    catalog: &Catalog,
    wanted: Option<Declaration>,
    former: Former<Arc<dyn WatermarkStore>>,
    on_progress: &mut (dyn FnMut(u64) + Send),
) -> Result<Reconciled, Error> {
    let mut tries = 1;
    loop {
        let old = with_former(catalog, &former);
        let declarations = old.with_journal(Journal::read_declarations).await?;
        old.with_journal(|journal| journal.stop_if_removal_is_lost(declarations)).await?;

        let (driver, steps) = prepare(catalog, old, declarations, wanted, former.clone()).await?;
        let converts = steps.iter().any(|step| matches!(step, ChangeStep::BeginConversion(_)));
        match driver.take_all(steps, on_progress).await {
            // No client reserves until the conversion ends, so it does not wait for the operator.
            Err(error) if converts && error.is_unknown() && tries < CONVERSION_TRIES => {
                tracing::warn!(%error, "starting the conversion again");
            }
            result => return result,
        }
        tries += 1;
    }
}

/// Fails if [`change_protection`] would refuse the request, as far as reads can show that.
#[boxed]
pub async fn check_change(
    catalog: &Catalog,
    wanted: Option<Declaration>,
    former: Former<Arc<dyn WatermarkStore>>,
) -> Result<(), Error> {
    let old = with_former(catalog, &former);
    let declarations = old.with_journal(Journal::read_declarations).await?;

    let (mut driver, steps) = prepare(catalog, old, declarations, wanted, former).await?;
    for step in steps {
        match step {
            ChangeStep::CheckSettings(..) | ChangeStep::CheckNodes | ChangeStep::CheckKeys => {
                driver.take(step, &mut |_| ()).await?;
            }
            ChangeStep::Repair(side) => {
                checks::check_no_stop(&driver.assuming(side, Declaration::Independent)).await?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns whether `candidate` has the tag of the declared watermark store or, if the store
/// declares none, any watermark of the store. Changes nothing.
#[boxed]
pub async fn holds_evidence(
    catalog: &Catalog,
    candidate: Arc<dyn WatermarkStore>,
) -> Result<bool, Error> {
    let declarations = catalog.with_journal(Journal::read_declarations).await?;
    let declared = declarations.current().unwrap_or_default().choice;
    let catalog = with_independent(catalog, Some(candidate));
    if declared.is_independent() {
        return Ok(catalog.read_entry(Kind::Registered, &name_of(declared.tag())).await?.is_some());
    }

    let locations = catalog.store.locations();
    let Some(store) = locations.independent_store() else { return Ok(false) };
    let scope = catalog.retry(&|until| Box::pin(locations.identity(until))).await?.scope;
    Ok(!catalog.retry(&|until| store.list_watermarks(&scope, until)).await?.is_empty())
}

/// Plans a change without writing anything, and returns its steps and a driver to take them.
///
/// `catalog` has the new settings. `old` has the former watermark store instead, if one is given,
/// and has read `declarations`.
#[boxed]
async fn prepare(
    catalog: &Catalog,
    old: Catalog,
    declarations: Declarations,
    wanted: Option<Declaration>,
    former: Former<Arc<dyn WatermarkStore>>,
) -> Result<(Driver, Vec<ChangeStep>), Error> {
    // This random UUID identifies the command's heartbeat, and any watermark store that it
    // declares.
    let run_id = catalog.begin().await?.0.attempt()?;
    // A store can require a watermark store through a registration, even without a declaration.
    let registration = old.read_entry(Kind::Registration, &Kind::Registration.name()).await?;
    let registration = registration.map(DeclarationEntry::decode);
    let mut recorded = Recorded {
        declarations,
        registration: registration
            .map(|entry| entry.choice)
            .filter(|choice| choice.is_independent()),
        new: None,
        is_cluster: catalog.store.locations().has_nodes(),
        has_ceilings: catalog.store.store().ceilings().is_some(),
        is_empty: is_empty(catalog).await?,
        note: catalog.with_journal(Journal::read_note).await?,
        lost: old.with_journal(|journal| journal.lost_protection(&declarations)).await?,
    };

    // Find out whether the new and the former database are the watermark store that is required
    // now.
    recorded.new = examine(catalog, recorded.required(), run_id).await?;

    // A table without the tag counts as emptied only if the clients cannot be using another (S35).
    let seems_emptied = recorded.new.is_some_and(|new| new.has_url && !new.has_tag);
    if seems_emptied
        && matches!(former, Former::Kept)
        && let Some(store) = catalog.store.locations().independent_store()
    {
        catalog.retry(&|until| store.check_only_table(until)).await?;
    }

    let former = match former {
        Former::Given(_) => {
            examine(&old, recorded.required(), run_id).await?.map_or(Former::Kept, Former::Given)
        }
        Former::Kept => Former::Kept,
        Former::Lost => Former::Lost,
    };
    let steps =
        plan(&recorded, wanted, former).map_err(|refusal| checks::refusal(catalog, refusal))?;

    // The latest declaration counts, so the next one must be later than the entry in every
    // location.
    let declaration_in_new = catalog.with_journal(Journal::read_declarations).await?.independent;
    let entries = [declarations.current(), declarations.host, registration, declaration_in_new];
    let driver = Driver {
        alone: with_independent(catalog, None),
        old,
        new: catalog.clone(),
        entry: declarations.current().unwrap_or_default(),
        latest_time: entries.into_iter().flatten().fold(0, |time, entry| entry.time.max(time)),
        watch: None,
        heartbeat: Entry { tag: run_id, ..Entry::default() },
        has_lost_writes: false,
        reconciled: Reconciled::default(),
    };
    Ok((driver, steps))
}

/// Compares the catalog's watermark store with the `required` one.
#[boxed]
async fn examine(
    catalog: &Catalog,
    required: Option<Choice>,
    run: Uuid,
) -> Result<Option<Database>, Error> {
    let Some(store) = catalog.store.locations().independent_store() else { return Ok(None) };
    let required = required.unwrap_or_default();
    let has_tag = catalog.read_entry(Kind::Registered, &name_of(required.tag())).await?.is_some();

    // Another user may fill a lost database, but a copy must not keep the original's tag.
    let url = catalog.with_journal(|journal| journal.read_url(&required)).await?;
    let has_url = if has_tag { url.is_declared() } else { url.is_at_declared_location() };

    let candidate = store.claims().map(|_| Choice::independent(&store.watermark_location(), run));
    Ok(Some(Database { has_tag, has_url, candidate }))
}

/// The catalog for each [`Side`], and what one step passes to later ones.
struct Driver {
    alone: Catalog,
    old: Catalog,
    new: Catalog,
    /// The declaration as of the latest step.
    entry: DeclarationEntry,
    /// The time that a new declaration must exceed to count in every location.
    latest_time: i64,
    watch: Option<Admission>,
    heartbeat: Entry,
    has_lost_writes: bool,
    reconciled: Reconciled,
}

impl Driver {
    fn on(&self, side: Side) -> &Catalog {
        match side {
            Side::Neither => &self.alone,
            Side::Old => &self.old,
            Side::New => &self.new,
        }
    }

    /// Returns a catalog that follows `declaration`, whatever the journal says.
    fn assuming(&self, side: Side, declaration: Declaration) -> Catalog {
        let catalog = self.on(side);
        let options = catalog.store.locations().options().assume(declaration);
        Catalog { store: catalog.store.with_watermarks(options), ..catalog.clone() }
    }

    async fn take_all(
        mut self,
        steps: Vec<ChangeStep>,
        on_progress: &mut (dyn FnMut(u64) + Send),
    ) -> Result<Reconciled, Error> {
        for step in steps {
            tracing::debug!(?step, "changing the store's protection");
            self.take(step, on_progress).await?;
        }
        if self.has_lost_writes { Err(checks::lost_writes(&self.new)) } else { Ok(self.reconciled) }
    }

    /// Carries out one step of the plan. [`ChangeStep`] describes the purpose of each.
    /// `on_progress` receives the number of rows that a reconciliation has done.
    #[boxed]
    async fn take(
        &mut self,
        step: ChangeStep,
        on_progress: &mut (dyn FnMut(u64) + Send),
    ) -> Result<(), Error> {
        let new = &self.new;
        let entry = self.entry;

        match step {
            ChangeStep::CheckSettings(side, choice) => {
                self.on(side)
                    .with_journal(|journal| journal.check_server(&choice, Access::Read))
                    .await?;
            }
            ChangeStep::CheckNodes => {
                watch_nodes(&new.store, new.timeout).await?;
            }
            ChangeStep::CheckNoLoss(side) => {
                checks::check_no_loss(&self.assuming(side, entry.choice.declaration())).await?;
            }
            ChangeStep::Repair(side) => {
                let catalog = &self.assuming(side, Declaration::Independent);
                reconcile_into(&mut self.reconciled, catalog, on_progress).await?;
                checks::check_no_stop(catalog).await?;
            }
            ChangeStep::CheckKeys => checks::check_keys(new).await?,
            ChangeStep::PrepareCeilings => {
                if let Some(table) = new.store.store().ceilings() {
                    new.retry(&|until| table.prepare(until)).await?;
                }
            }
            ChangeStep::BeginConversion(begun) => {
                self.entry = self
                    .alone
                    .with_journal(|journal| journal.begin_conversion(entry, begun))
                    .await?;
            }
            ChangeStep::RecordNodes => self.record_nodes().await?,
            ChangeStep::RecordSigns(history) => signs::record(&self.alone, history).await?,
            ChangeStep::Watch(declaration) => {
                let catalog = self.assuming(Side::Neither, declaration);
                self.watch = Some(admission::enter(&catalog).await?);
            }
            ChangeStep::AwaitDisk => self.await_disk().await?,
            ChangeStep::WriteHeartbeat => self.write_heartbeat().await?,
            ChangeStep::StopIfRestored => self.stop_if_restored().await?,
            ChangeStep::CheckNotRestored => {
                if !self.has_heartbeat().await? {
                    return Err(checks::repair_lost(new));
                }
            }
            ChangeStep::Register(choice) => self.register(choice).await?,
            ChangeStep::Suspend(side) => {
                self.entry = self.on(side).with_journal(|journal| journal.suspend(entry)).await?;
                // After this time, every client must read the declaration again before it reserves.
                sleep(DECLARATION_LIFETIME).await;
            }
            ChangeStep::Copy(choice) => {
                copy_evidence(&self.old, new).await?;
                // The copies protect only the clients that use the same scope. A check for
                // reserving registers that scope, so that all others are refused.
                new.with_journal(|journal| journal.check_registered(&choice, Access::Reserve))
                    .await?;
            }
            ChangeStep::Fill => {
                let catalog = self.assuming(Side::New, Declaration::Independent);
                reconcile_into(&mut self.reconciled, &catalog, on_progress).await?;
            }
            ChangeStep::Decide(side, choice) => {
                self.entry = self
                    .on(side)
                    .with_journal(|journal| journal.choose_successor(entry, choice))
                    .await?;
                // The declaration must be later than all that exist, to count in every location.
                self.entry.time = self.entry.time.max(self.latest_time + 1);
            }
            ChangeStep::Unregister => {
                let name = &Kind::Registration.name();
                self.old.close_entry(Kind::Registration, name, Uuid::nil()).await?;
            }
            ChangeStep::Spread => {
                new.with_journal(|journal| journal.spread_declaration(entry)).await?;
                // A crash may have lost the entry of `Register`, and earlier releases wrote none.
                if entry.choice.is_independent() {
                    new.with_journal(|journal| journal.record_first_server(&entry.choice)).await?;
                }
            }
            ChangeStep::AwaitClients => self.await_clients().await?,
            ChangeStep::Reconcile => reconcile_into(&mut self.reconciled, new, on_progress).await?,
            ChangeStep::Note(protection) => {
                new.with_journal(|journal| journal.write_note(protection)).await?;
            }
        }
        Ok(())
    }

    async fn await_disk(&mut self) -> Result<(), Error> {
        let watch = self.watch.take().expect("every plan watches before it waits");
        let rows = inventory::rows(&self.new).all().await?;
        watch.leave(rows.into_iter().map(|listed| listed.name).collect()).await
    }

    async fn await_clients(&self) -> Result<(), Error> {
        if !is_empty(&self.new).await? {
            sleep(DECLARATION_LIFETIME).await;
        }
        Ok(())
    }

    async fn register(&self, choice: Choice) -> Result<(), Error> {
        let tag = choice.tag();
        self.new.open_entry(Kind::Registered, &name_of(tag), tag).await?;

        // The tag alone would also admit a copy whose URL differs only in its parameters.
        let url = self.new.with_journal(|journal| journal.read_url(&choice)).await?;
        self.new.with_journal(|journal| journal.write_url(&url)).await?;
        self.new.with_journal(|journal| journal.record_first_server(&choice)).await
    }

    async fn record_nodes(&self) -> Result<(), Error> {
        let nodes = watch_nodes(&self.new.store, self.new.timeout).await?;

        // Once another operator has declared skipping, a restart does need a skip.
        let declared = self.old.with_journal(Journal::read_declarations).await?.current();
        let has_claims = declared.is_some_and(|entry| entry.choice.is_independent());
        if !has_claims {
            return Ok(());
        }

        for (id, node) in nodes.all {
            let Some(node) = node else { continue };
            self.new.with_journal(|journal| journal.write_reported_node(id, node)).await?;
        }
        Ok(())
    }

    async fn write_heartbeat(&mut self) -> Result<(), Error> {
        let run = self.heartbeat.tag;
        let name = &name_of(run);
        self.heartbeat =
            self.new.with_journal(|journal| journal.close(Kind::Heartbeat, name, run)).await?;
        Ok(())
    }

    async fn has_heartbeat(&self) -> Result<bool, Error> {
        let name = &name_of(self.heartbeat.tag);
        self.new
            .with_journal(|journal| journal.has_kept(Kind::Heartbeat, name, self.heartbeat))
            .await
    }

    /// The evidence of a watermark store counts as complete. If it was filled from rows that have
    /// lost writes, only a stop makes a later recovery add the margin.
    async fn stop_if_restored(&mut self) -> Result<(), Error> {
        if !self.has_heartbeat().await? {
            self.has_lost_writes = true;
            let names = inventory::created_names(&self.new).await?;
            let stop = |catalog: Catalog, name| async move { catalog.stop(&name).await };
            Batch::new(&self.new).try_run(names, stop).await?;
        }
        Ok(())
    }
}

async fn is_empty(catalog: &Catalog) -> Result<bool, Error> {
    Ok(catalog.retry(&|until| catalog.store.store().list(None, 1, until)).await?.is_empty())
}

/// Returns the catalog with the watermark store that clients have used so far, if it is given.
fn with_former(catalog: &Catalog, former: &Former<Arc<dyn WatermarkStore>>) -> Catalog {
    match former {
        Former::Given(old) => with_independent(catalog, Some(old.clone())),
        Former::Kept | Former::Lost => catalog.clone(),
    }
}

fn with_independent(catalog: &Catalog, store: Option<Arc<dyn WatermarkStore>>) -> Catalog {
    let options = catalog.store.locations().options().replace_independent(store);
    Catalog { store: catalog.store.with_watermarks(options), ..catalog.clone() }
}

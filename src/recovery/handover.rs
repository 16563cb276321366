//! Takes a store from one protection to another while its clients run (S34).

use std::collections::BTreeSet;

use tokio::time::sleep;

use super::{addition, reconcile};
use crate::catalog::{Catalog, inventory, skipping};
use crate::error::{Error, Suggestion};
use crate::evidence::Declaration::{Independent, Skip};
use crate::evidence::{
    Access, Choice, DECLARATION_LIFETIME, Declaration, Entry, Journal, Kind, WatermarkKind,
    name_of, refused,
};
use crate::runtime::concurrent::try_join_limited;
use crate::store::watermark::key_scope::key_scope;
use crate::store::{Nodes, WatermarkStore};

/// How many watermarks are copied at a time.
const CONCURRENCY: usize = 8;

/// Ends the current protection once `wanted` covers every ID so far. Call `declare` afterward. An
/// independent store is given up only with a `former` catalog, which has it unless it is lost.
pub async fn hand_over(
    catalog: &Catalog,
    former: Option<&Catalog>,
    wanted: Declaration,
) -> Result<(), Error> {
    let (may_give_up, former) = (former.is_some(), former.unwrap_or(catalog));
    let (old, new) = (former.store.locations(), catalog.store.locations());
    let Some(entry) = former.with_journal(Journal::read_declaration).await? else { return Ok(()) };
    let (current, is_resumed) = (entry.choice.declaration(), entry.is_suspended);
    let is_due = match current {
        Independent if is_resumed => may_give_up || wanted == Independent,
        Independent => may_give_up && !catalog.with_journal(|it| it.holds(entry.choice)).await?,
        Skip { .. } => is_resumed || wanted == Independent,
        Declaration::None => false,
    };
    if !is_due {
        if may_give_up {
            // An interrupted command may have told only the former independent store.
            catalog.with_journal(|it| it.write_declaration(entry)).await?;
        }
        return Ok(());
    }

    let (random, has_old) = (catalog.begin().await?.0.attempt()?, old.decides(entry));
    if has_old {
        former.with_journal(|it| it.check_registered(&entry.choice, Access::Read)).await?;
    }
    let choice = match (wanted, current) {
        (Independent, _) => catalog.with_journal(|it| it.choose_independent(None, random)).await?,
        (Skip { allows_keys }, _) | (_, Skip { allows_keys }) => Choice::Skip { allows_keys },
        _ => Choice::None,
    };
    let repair = async || {
        if has_old && wanted != Independent {
            reconcile::reconcile(&assuming(former, Independent), &mut |_| ()).await?;
        }
        Ok::<_, Error>(())
    };
    repair().await?;
    if let (Independent, Skip { allows_keys }) = (current, wanted) {
        prepare_skipping(catalog, allows_keys, has_old).await?;
    }

    let watcher = assuming(catalog, if current == Independent { wanted } else { current });
    let entered = skipping::enter(&watcher).await?;
    let is_addition = current != Independent && wanted == Independent;
    let heartbeat =
        if is_addition { Some(addition::begin(&watcher, random, is_resumed).await?) } else { None };
    let suspended = former.with_journal(|it| it.suspend(entry)).await?;
    sleep(DECLARATION_LIFETIME).await;
    repair().await?;
    if let Some((from, to)) = old.independent_store().zip(new.independent_store())
        && has_old
        && may_give_up
    {
        copy_evidence(catalog, from, to).await?;
        // The copies protect only the clients that have this scope.
        catalog.with_journal(|it| it.check_registered(&choice, Access::Reserve)).await?;
    }
    entered.leave(Vec::from_iter(inventory::created_names(catalog).await?)).await?;
    let is_intact = match heartbeat {
        Some(heartbeat) => addition::finish(&assuming(catalog, Independent), heartbeat).await?,
        None => true,
    };
    let next = former.with_journal(|it| it.choose_successor(suspended, choice)).await?;
    catalog.with_journal(|it| it.write_declaration(next)).await?;
    if is_intact { Ok(()) } else { Err(addition::lost_writes(catalog)) }
}

/// Fails unless skipping can take over every sequence. If the store `is_repaired` afterward, the
/// restarts so far need no skip, which would burn the clients' buffers.
async fn prepare_skipping(
    catalog: &Catalog,
    allows_keys: bool,
    is_repaired: bool,
) -> Result<(), Error> {
    let mut nodes = Nodes::default();
    if let Some(poll) = catalog.store.store().nodes(&Nodes::default(), catalog.begin().await?.1) {
        nodes = poll.await;
    }
    let is_synced = nodes.all.values().flatten().all(|it| it.sync_period.is_zero());
    let stops = catalog.list_entries(Kind::Margin).await?;
    for listed in inventory::rows(catalog).all().await? {
        let (name, Ok(row)) = (listed.name, listed.row) else { continue };
        let is_stopped =
            row.is_awaiting_recovery() || stops.get(&name).is_some_and(|it| it.is_open);
        let (problem, hint) = if row.retired {
            continue;
        } else if is_stopped && is_repaired {
            ("awaits a recovery", format!("first run {}", Suggestion::Recover))
        } else if row.is_per_key() && !allows_keys && !is_synced {
            let hint = "set `commitlog_sync: batch` on every node, or add --allow-unsafe-keys \
                        to accept that a crash can repeat the numbers of keys";
            ("has keys, which cannot skip ahead", hint.to_owned())
        } else {
            continue;
        };
        let message = format!("`{name}` {problem}, so the independent store was not removed");
        return Err(catalog.store.refused(refused(message, hint)));
    }
    // Once another operator has declared skipping, a restart does need a skip.
    let entry = catalog.with_journal(Journal::read_declaration).await?;
    if is_repaired && entry.is_some_and(|it| it.choice.is_independent()) {
        for (id, node) in nodes.all {
            let (name, Some(node)) = (&name_of(id), node) else { continue };
            catalog.with_journal(|it| it.write(Kind::Node, name, Entry::of_node(&node))).await?;
        }
    }
    Ok(())
}

/// Copies watermarks and decisions directly, because the store may lose writes at any time.
async fn copy_evidence(
    catalog: &Catalog,
    from: &dyn WatermarkStore,
    to: &dyn WatermarkStore,
) -> Result<(), Error> {
    let identity =
        catalog.retry(&|until| Box::pin(catalog.store.locations().identity(until))).await?;
    let decisions = |instance| {
        let kinds = [Kind::Drop, Kind::Departure, Kind::Margin, Kind::Replacement];
        kinds.map(|it| it.scope(WatermarkKind::Independent, &identity.with_instance(instance)))
    };
    let (root, mut scopes) = (&identity.scope, BTreeSet::from(decisions(identity.instance)));
    // A scan may return only one lineage of a sequence.
    for name in &catalog.retry(&|until| from.list_watermarks(root, until)).await? {
        for found in catalog.retry(&|until| from.read_watermarks(root, name, until)).await? {
            catalog.retry(&|until| to.raise_watermark(root, name, found, until)).await?;
            scopes.extend(decisions(found.instance));
            scopes.insert(found.row.is_per_key().then(|| key_scope(root, found.instance, name)));
        }
    }
    for scope in scopes.iter().flatten() {
        let mut pages = inventory::watermarks(catalog, from, scope);
        while let Some(page) = pages.next().await? {
            let raise = |(name, found)| async move {
                catalog.retry(&|until| to.raise_watermark(scope, &name, found, until)).await
            };
            try_join_limited(CONCURRENCY, page.into_iter().map(raise)).await?;
        }
    }
    Ok(())
}

/// Returns a catalog that follows `declaration`, whatever the journal says.
fn assuming(catalog: &Catalog, declaration: Declaration) -> Catalog {
    let options = catalog.store.locations().options().assume(declaration);
    Catalog { store: catalog.store.with_watermarks(options), ..catalog.clone() }
}

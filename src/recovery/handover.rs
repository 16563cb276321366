//! Takes a store from one protection to another while its clients run (S34).

use std::collections::BTreeSet;

use futures_util::{TryStreamExt as _, stream};
use tokio::time::sleep;
use uuid::Uuid;

use crate::catalog::Catalog;
use crate::error::{Error, Suggestion};
use crate::evidence::Declaration::{Independent, Skip};
use crate::evidence::{
    DECLARATION_LIFETIME, Declaration, Entry, Kind, WatermarkKind, name_of, refused,
};
use crate::handle::StoreHandle;
use crate::store::watermark::key_scope::key_scope;
use crate::store::{Nodes, WatermarkStore};

/// How many watermarks are copied at a time.
const CONCURRENCY: usize = 8;

impl StoreHandle {
    /// Returns whether the [declaration](Self::declaration) is being changed.
    #[doc(hidden)]
    pub fn is_suspended(&self) -> bool {
        self.locations().is_suspended()
    }
}

impl Catalog {
    /// Ends the current protection once `wanted` covers every ID so far. Call
    /// [`declare`](Self::declare) afterward. An independent store is given up only with a `former`
    /// catalog, which has that store unless it is lost.
    #[doc(hidden)]
    pub async fn hand_over(&self, former: Option<&Self>, wanted: Declaration) -> Result<(), Error> {
        let (may_give_up, former) = (former.is_some(), former.unwrap_or(self));
        let (old, new) = (former.store.locations(), self.store.locations());
        let name = &Kind::Protection.name();
        let Some(entry) = former.read_entry(Kind::Protection, name).await? else { return Ok(()) };
        let (current, is_resumed) = (entry.to_declaration(), entry.is_suspended());
        let is_due = match current {
            Independent if is_resumed => may_give_up || wanted == Independent,
            Independent => may_give_up && !self.with_journal(|it| new.holds(entry, it)).await?,
            Skip { .. } => is_resumed || wanted == Independent,
            Declaration::None => false,
        };
        if !is_due {
            if may_give_up {
                // An interrupted command may have told only the former independent store.
                self.with_journal(|it| new.write_declaration(entry, it)).await?;
            }
            return Ok(());
        }

        let (random, has_old) = (self.begin().await?.0.attempt()?, old.decides(entry));
        if has_old {
            former.with_journal(|it| old.check_registered(entry, it, false)).await?;
        }
        let tag = match (wanted, current) {
            (Independent, _) => self.with_journal(|it| new.choose_tag(None, random, it)).await?,
            (Skip { allows_keys }, _) | (_, Skip { allows_keys }) => Entry::skip_tag(allows_keys),
            _ => Uuid::nil(),
        };
        let repair = async || {
            if has_old && wanted != Independent {
                Box::pin(former.assuming(Independent).reconcile(|_| ())).await?;
            }
            Ok::<_, Error>(())
        };
        repair().await?;
        if let (Independent, Skip { allows_keys }) = (current, wanted) {
            self.prepare_skipping(allows_keys, has_old).await?;
        }

        let watcher = self.assuming(if current == Independent { wanted } else { current });
        let entered = watcher.enter().await?;
        let is_addition = current != Independent && wanted == Independent;
        let heartbeat = if is_addition {
            Some(watcher.begin_addition(random, is_resumed).await?)
        } else {
            None
        };
        let suspended = former.with_journal(|it| old.suspend(entry, it)).await?;
        sleep(DECLARATION_LIFETIME).await;
        repair().await?;
        if let Some((from, to)) = old.independent_store().zip(new.independent_store())
            && has_old
            && may_give_up
        {
            self.copy_evidence(from, to).await?;
            // The copies protect only the clients that have this scope.
            self.with_journal(|it| new.check_registered(Entry { tag, ..entry }, it, true)).await?;
        }
        watcher.leave(entered, Vec::from_iter(self.created_names().await?)).await?;
        let is_intact = match heartbeat {
            Some(heartbeat) => self.assuming(Independent).finish_addition(heartbeat).await?,
            None => true,
        };
        let next = former.with_journal(|it| old.choose_successor(suspended, tag, it)).await?;
        self.with_journal(|it| new.write_declaration(next, it)).await?;
        if is_intact { Ok(()) } else { Err(self.restored_during_addition()) }
    }

    /// Returns a catalog that follows `declaration`, whatever the journal says.
    fn assuming(&self, declaration: Declaration) -> Self {
        let options = self.store.locations().options().assume(declaration);
        Self { store: self.store.with_watermarks(options), ..self.clone() }
    }

    /// Fails unless skipping can take over every sequence. If the store `is_repaired` afterward, the
    /// restarts so far need no skip, which would burn the clients' buffers.
    async fn prepare_skipping(&self, allows_keys: bool, is_repaired: bool) -> Result<(), Error> {
        let mut nodes = Nodes::default();
        if let Some(poll) = self.store.store().nodes(&Nodes::default(), self.begin().await?.1) {
            nodes = poll.await;
        }
        let is_synced = nodes.all.values().flatten().all(|it| it.sync_period.is_zero());
        let stops = self.list_entries(Kind::Margin).await?;
        for listed in self.all_rows().await? {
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
            return Err(self.store.refused(refused(message, hint)));
        }
        // Once another operator has declared skipping, a restart does need a skip.
        let entry = self.read_entry(Kind::Protection, &Kind::Protection.name()).await?;
        if is_repaired && entry.is_some_and(|it| it.to_declaration() == Independent) {
            for (id, node) in nodes.all {
                let (name, Some(node)) = (&name_of(id), node) else { continue };
                self.with_journal(|it| it.write(Kind::Node, name, Entry::of_node(&node))).await?;
            }
        }
        Ok(())
    }

    /// Copies watermarks and decisions directly, because the store may lose writes at any time.
    async fn copy_evidence(
        &self,
        from: &dyn WatermarkStore,
        to: &dyn WatermarkStore,
    ) -> Result<(), Error> {
        let identity = self.retry(|until| Box::pin(self.store.locations().identity(until))).await?;
        let decisions = |instance| {
            let kinds = [Kind::Drop, Kind::Departure, Kind::Margin, Kind::Replacement];
            kinds.map(|it| it.scope(WatermarkKind::Independent, &identity.with_instance(instance)))
        };
        let (root, mut scopes) = (&identity.scope, BTreeSet::from(decisions(identity.instance)));
        // A scan may return only one lineage of a sequence.
        for name in &self.retry(|until| from.list_watermarks(root, until)).await? {
            for found in self.retry(|until| from.read_watermarks(root, name, until)).await? {
                self.retry(|until| to.raise_watermark(root, name, found, until)).await?;
                scopes.extend(decisions(found.instance));
                scopes
                    .insert(found.row.is_per_key().then(|| key_scope(root, found.instance, name)));
            }
        }
        for scope in scopes.iter().flatten() {
            let mut after = None;
            loop {
                let page =
                    self.retry(|until| from.scan_watermarks(scope, after.as_ref(), until)).await?;
                let Some((last, _)) = page.last() else { break };
                after = Some(last.clone());
                let raise = |(name, found)| async move {
                    self.retry(|until| to.raise_watermark(scope, &name, found, until)).await
                };
                let page = stream::iter(page.into_iter().map(Ok));
                page.try_for_each_concurrent(CONCURRENCY, raise).await?;
            }
        }
        Ok(())
    }
}

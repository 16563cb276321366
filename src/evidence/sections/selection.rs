//! Decides which sections of a host directory a client reads, and which one it writes (S41).

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::index::{Index, Section, SectionId};
use crate::evidence::{Entry, Kind, WatermarkKind, name_of};
use crate::runtime::boxed;
use crate::runtime::concurrent::try_join_all;
use crate::store::{StoreError, WatermarkStore, is_derived_id};

/// What happens to the sections that look like those of copies of the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::evidence) enum Copies {
    #[default]
    Ignore,
    /// The operator has said that they hold this store's past.
    Read,
}

/// The sections that apply to one cluster.
#[derive(Debug)]
pub(super) struct Selection {
    /// The section that receives new evidence.
    pub(super) own: SectionId,
    /// The sections to read, including `own`.
    pub(super) read: BTreeSet<SectionId>,
    /// The sections that are not read.
    pub(super) ignored: BTreeSet<SectionId>,
    /// What the index says about `own`, and about the cluster's other sections.
    pub(super) listed: BTreeMap<SectionId, Section>,
    /// What it must say about each of them before evidence is written.
    current: Section,
}

/// The inputs of a [`Selection`].
pub(super) struct Selector<'a> {
    pub(super) index: Index<'a>,
    /// The store's own table of watermarks.
    pub(super) table: Option<&'a dyn WatermarkStore>,
    /// The cluster as the client sees it now.
    pub(super) cluster: Section,
    pub(super) copies: Copies,
}

impl Selector<'_> {
    /// Selects the sections without changing the directory.
    #[boxed]
    pub(super) async fn for_reading(&self) -> Result<Selection, StoreError> {
        let mut listed = self.index.read().await?;
        let mut sections = listed.clone();

        // Releases up to 0.1.8 write to the first section without updating the index.
        let first = sections.entry(SectionId::FIRST).or_default();
        if !self.is_own(first) {
            let instances = &first.instances | &self.cluster.instances;
            let recorded = self.index.node_records(SectionId::FIRST, &instances).await?;
            first.nodes.extend(recorded.nodes);
            first.instances.extend(recorded.instances);
        }

        let (own, others): (BTreeMap<_, _>, _) =
            sections.into_iter().partition(|(_, section)| self.is_own(section));
        let existing = own.keys().copied().find(|id| *id != SectionId::FIRST);
        let own_id = match (existing, self.cluster.nodes.first()) {
            (Some(id), _) => id,
            (None, Some(node)) => SectionId(*node),
            // Without host IDs, the evidence belongs to no known cluster.
            (None, None) => SectionId::FIRST,
        };

        let read: BTreeSet<_> = own.into_keys().chain([own_id]).collect();
        let listed = read.iter().map(|id| (*id, listed.remove(id).unwrap_or_default())).collect();
        let current = self.cluster.clone();
        let mut selection =
            Selection { own: own_id, read, ignored: BTreeSet::new(), listed, current };
        self.add_others(&mut selection, others).await?;
        Ok(selection)
    }

    /// Selects the sections, and describes the client's own in the index. Evidence that was written
    /// before that could not be attributed to a cluster.
    #[boxed]
    pub(super) async fn for_writing(&self) -> Result<Selection, StoreError> {
        let selection = self.for_reading().await?;
        if self.cluster.nodes.is_empty() {
            return Ok(selection);
        }

        for (id, listed) in &selection.listed {
            self.index.extend(*id, listed, &selection.current).await?;
        }
        self.record_derived_node().await?;
        Ok(selection)
    }

    /// Records one node in the store's journal if its ID is made from its address and token
    /// (`is_derived_id`). The start times there are under host IDs, which then do not show where a
    /// restored store came from.
    async fn record_derived_node(&self) -> Result<(), StoreError> {
        let Index { store, deadline, .. } = self.index;
        let node = self.cluster.nodes.iter().copied().find(is_derived_id);
        let scope = Kind::Node.scope(WatermarkKind::Store, store);
        let (Some(table), Some(node), Some(scope)) = (self.table, node, scope) else {
            return Ok(());
        };

        let entry = Entry::default().encode(Kind::Node);
        match table.raise_watermark(&scope, &name_of(node), entry, deadline).await {
            Err(error) if error.is_transient() => Err(error),
            // A client that cannot write this table reserves nothing.
            _ => Ok(()),
        }
    }

    fn is_own(&self, section: &Section) -> bool {
        !section.nodes.is_disjoint(&self.cluster.nodes)
    }

    /// Adds the sections of `others` to those that are read, except for copies of this store.
    async fn add_others(
        &self,
        selection: &mut Selection,
        others: BTreeMap<SectionId, Section>,
    ) -> Result<(), StoreError> {
        // A store that has recorded the nodes of another cluster was restored from that one.
        let mut sources = BTreeSet::new();
        let mut unrecorded = Vec::new();
        for (id, section) in others {
            if self.store_records(&section).await? {
                selection.read.insert(id);
                sources.extend(section.instances);
            } else {
                unrecorded.push((id, section));
            }
        }
        selection.current.origins.extend(&sources);

        let own_sections = selection.listed.values().chain([&self.cluster]);
        let own_instances = own_sections.flat_map(|section| &section.instances).copied().collect();
        let related = &own_instances | &sources;
        for (id, section) in unrecorded {
            // The lack of a record means nothing in a store whose clients record no nodes.
            let is_copy = self.copies == Copies::Ignore
                && section.shares_data(&related)
                && !section.is_shared
                && (!sources.is_empty() || self.records_nodes(selection, &own_instances).await?);
            if is_copy {
                selection.ignored.insert(id);
            } else {
                selection.read.insert(id);
            }
        }
        Ok(())
    }

    /// Returns whether the clients of this cluster record its nodes (S24). The host still shows
    /// that while the store's tables are being restored.
    async fn records_nodes(
        &self,
        selection: &Selection,
        instances: &BTreeSet<Uuid>,
    ) -> Result<bool, StoreError> {
        for id in selection.listed.keys() {
            if self.is_own(&self.index.node_records(*id, instances).await?) {
                return Ok(true);
            }
        }
        self.store_records(&self.cluster).await
    }

    /// Returns whether the store's own journal has the start time of a node of `section`.
    #[boxed]
    async fn store_records(&self, section: &Section) -> Result<bool, StoreError> {
        let Some(table) = self.table else { return Ok(false) };
        let Index { store, deadline, .. } = self.index;
        let names: Vec<_> = section.nodes.iter().copied().map(name_of).collect();

        for &instance in section.instances.union(&section.origins) {
            let store = store.with_instance(instance);
            let Some(scope) = Kind::Node.scope(WatermarkKind::Store, &store) else { continue };

            // A listing would scan the whole table, on every node.
            let reads = names.iter().map(|name| table.read_watermarks(&scope, name, deadline));
            match try_join_all(reads).await {
                Ok(found) if found.iter().all(Vec::is_empty) => {}
                Ok(_) => return Ok(true),
                Err(error) if error.is_transient() => return Err(error),
                // The table is optional, and a store without it has recorded nothing.
                Err(_) => {}
            }
        }
        Ok(false)
    }
}

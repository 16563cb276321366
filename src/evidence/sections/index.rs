//! The list of a host directory's sections. `store/watermark/README.md` has its stored form.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;
use uuid::Uuid;

use crate::evidence::{Entry, Kind, WatermarkKind};
use crate::runtime::boxed;
use crate::runtime::concurrent::try_join_all;
use crate::store::{DurableWatermark, StoreError, StoreIdentity, WatermarkStore};
use crate::values::SequenceName;

/// Identifies a section by a host ID that its cluster had when the section was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SectionId(pub(super) Uuid);

impl SectionId {
    /// The section in which releases up to 0.1.9 kept a host's first cluster.
    pub(super) const FIRST: Self = Self(Uuid::nil());

    /// Returns the scope under which this section keeps the evidence of `scope`.
    pub(super) fn scope(self, scope: &str) -> String {
        if self == Self::FIRST { scope.to_owned() } else { format!("{scope}#{}", self.0) }
    }
}

/// What a host knows about the cluster of one section.
#[derive(Clone, Debug, Default)]
pub(super) struct Section {
    /// The host IDs that the cluster has had.
    pub(super) nodes: BTreeSet<Uuid>,
    /// The store instances that were used there.
    pub(super) instances: BTreeSet<Uuid>,
    /// The store instances that its data was restored from.
    pub(super) origins: BTreeSet<Uuid>,
    /// Whether it also holds evidence from an unknown cluster.
    pub(super) is_shared: bool,
}

impl Section {
    /// Returns whether its store has the data of one of `instances`. If not, it may be a lost store
    /// that this one replaces, whose evidence a recovery needs.
    pub(super) fn shares_data(&self, instances: &BTreeSet<Uuid>) -> bool {
        !self.origins.is_disjoint(instances) || !self.instances.is_disjoint(instances)
    }
}

/// The lists that make up the index. Each only grows.
#[derive(Clone, Copy)]
enum List {
    Nodes,
    Instances,
    Origins,
    /// Marks the first section if it also has evidence from an unknown cluster. It is only read.
    Shared,
    /// One node of the cluster that has taken the first section. It is only read.
    Owner,
}

impl List {
    const ALL: [Self; 5] = [Self::Owner, Self::Nodes, Self::Instances, Self::Origins, Self::Shared];

    fn name(self) -> SequenceName {
        let name = match self {
            Self::Nodes => "nodes",
            Self::Instances => "instances",
            Self::Origins => "origins",
            Self::Shared => "shared",
            Self::Owner => "owner",
        };
        SequenceName::new(name).expect("the name is valid")
    }
}

/// The index of one scope, for requests with one deadline.
pub(super) struct Index<'a> {
    pub(super) host: &'a dyn WatermarkStore,
    pub(super) store: &'a StoreIdentity,
    pub(super) deadline: Instant,
}

impl Index<'_> {
    fn scope(&self) -> String {
        format!("sections/{}", self.store.scope)
    }

    /// Reads all sections. The result always includes the first.
    #[boxed]
    pub(super) async fn read(&self) -> Result<BTreeMap<SectionId, Section>, StoreError> {
        let mut sections = BTreeMap::from([(SectionId::FIRST, Section::default())]);
        let scope = self.scope();

        for list in List::ALL {
            for item in self.host.read_watermarks(&scope, &list.name(), self.deadline).await? {
                let section = sections.entry(SectionId(item.instance)).or_default();
                match list {
                    List::Nodes => section.nodes.extend(item.row.created),
                    List::Instances => section.instances.extend(item.row.created),
                    List::Origins => section.origins.extend(item.row.created),
                    List::Shared => section.is_shared = true,
                    List::Owner => section.nodes.extend([item.row.timestamp.node]),
                }
            }
        }
        Ok(sections)
    }

    /// Stores what `new` adds to the `known` state of a section.
    #[boxed]
    pub(super) async fn extend(
        &self,
        id: SectionId,
        known: &Section,
        new: &Section,
    ) -> Result<(), StoreError> {
        // The nodes come last, so that a section whose cluster is known is also described in full.
        for (list, items) in [
            (List::Origins, &new.origins - &known.origins),
            (List::Instances, &new.instances - &known.instances),
            (List::Nodes, &new.nodes - &known.nodes),
        ] {
            let writes = items.into_iter().map(|item| {
                let mut stored = blank_item(id);
                stored.row.created = Some(item);
                self.write(list, stored)
            });
            try_join_all(writes).await?;
        }
        Ok(())
    }

    /// Describes a section by the start times that it holds for any of `instances` (S24).
    #[boxed]
    pub(super) async fn node_records(
        &self,
        id: SectionId,
        instances: &BTreeSet<Uuid>,
    ) -> Result<Section, StoreError> {
        let mut section = Section::default();
        for &instance in instances {
            let store = self.store.with_instance(instance);
            let Some(scope) = Kind::Node.scope(WatermarkKind::Host, &store) else { continue };
            for name in self.host.list_watermarks(&id.scope(&scope), self.deadline).await? {
                section.nodes.extend(Uuid::try_parse(name.as_str()));
                section.instances.insert(instance);
            }
        }
        Ok(section)
    }

    async fn write(&self, list: List, item: DurableWatermark) -> Result<(), StoreError> {
        self.host.raise_watermark(&self.scope(), &list.name(), item, self.deadline).await
    }
}

/// Items are stored as watermarks with the value 0. A location keeps one for each pair of
/// `instance` and `created`, and never replaces it.
fn blank_item(section: SectionId) -> DurableWatermark {
    DurableWatermark::new(Entry::default().encode(Kind::Node).row, section.0)
}

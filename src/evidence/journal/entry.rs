//! The kinds of journal entry and their stored form, as listed in `docs/formats.md`.

use std::num::NonZeroU64;
use std::time::Duration;

use uuid::Uuid;

use crate::evidence::WatermarkKind;
use crate::runtime::{Clock as _, OsClock};
use crate::store::{DurableWatermark, NodeStatus, Row, Run, StoreIdentity};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// What an entry is about. Unless stated otherwise, it is named after a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Open if the sequence was dropped. The tag is the target if a move dropped it, and the new
    /// identity after a revival.
    Drop,
    /// Open if the sequence was moved to the store in the tag.
    Departure,
    /// Open while the store in the tag has yet to hand the sequence over to this one.
    Arrival,
    /// The widest bounds that the sequence has had. See [`Entry::of_bounds`].
    Bounds,
    /// Named after the tag of a store that is known not to be a clone.
    Original,
    /// Open until a recovery has moved the sequence by a margin. The tag identifies an operator's
    /// recovery, and is nil if an automatic one has refused the sequence. See also
    /// [`Entry::RESTORE`].
    Margin,
    /// [Single](Self::name). Open until the operator's recovery in the tag has succeeded.
    Recovery,
    /// Open until a recovery has moved the sequence. The tag says which kinds of input from the
    /// operator the runs so far have had for it.
    Inputs,
    /// Open while a move to the store in the tag is unfinished, in both stores. The tag is nil once
    /// the sequence may be in service in this store.
    Move,
    /// Named after a sequence's identity. The tag is the target of its latest skip. Only the store
    /// keeps it, because on a host, the skip of a clone could pass for that of the original (S25).
    Target,
    /// Open if the user has chosen the headroom in the tag.
    Headroom,
    /// The furthest ID that an advance has excluded. See [`Entry::of_floor`].
    Floor,
    /// Named after one run of a move. Open if it has locked this store for the target in the tag.
    MoveLock,
    /// [Single](Self::name). A set of entries; see [`Identities`](super::Identities).
    Identity,
    /// Named after a host. Open if it has published since the last recovery.
    Host,
    /// Named after a node. See [`Entry::of_node`].
    Node,
    /// [Single](Self::name). The tag is the checksum of a ring. The restarts in all earlier rings
    /// have been dealt with (S24).
    Ring,
    /// The tag is a digest of the cluster's signs when the sequence was created or recovered (S43).
    Signs,
    /// [Single](Self::name). The same for the whole store.
    StoreSigns,
    /// Named after such a digest and a node. The time is that of the node's latest truncation, in
    /// milliseconds. Open if the node was silent.
    Truncation,
    /// [Single](Self::name). Open if the store in the tag has replaced this one.
    Replacement,
    /// [Single](Self::name). Open while clients need the watermark store that knows the tag.
    Registration,
    /// Named after the tag of a registration, by which a watermark store is recognized.
    Registered,
    /// Named likewise. The tag identifies the scope that all clients must use.
    Scope,
    /// [Single](Self::name). Open once an operator has chosen a protection. See
    /// [`DeclarationEntry`](super::DeclarationEntry).
    Protection,
    /// Named after a small number. Servers keep raising its time, so that they notice a restore.
    Heartbeat,
}

/// The locations that keep a kind of entry.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Store,
    /// Likewise, but the scope names the instance.
    StoreByInstance,
    Independent,
    /// Likewise, but the scope names the store.
    IndependentByStore,
    /// Outside the store, the scope names the store and its instance.
    Everywhere,
    /// The store's own scope names the instance too.
    EverywhereByInstance,
    /// In the watermark store, the scope names no instance, so the entry outlasts the tables.
    EverywhereForAllInstances,
    /// Likewise, but not on the host.
    BothStores,
}

impl Kind {
    fn layout(self) -> (&'static str, Place) {
        match self {
            Self::Drop => ("journal/drops", Place::EverywhereByInstance),
            Self::Departure => ("journal/departures", Place::Everywhere),
            Self::Arrival => ("journal/arrivals", Place::Everywhere),
            Self::Bounds => ("journal/bounds", Place::IndependentByStore),
            Self::Original => ("journal/originals", Place::IndependentByStore),
            Self::Margin => ("journal/margins", Place::Everywhere),
            Self::Recovery => ("journal/recovery", Place::Store),
            Self::Inputs => ("journal/inputs", Place::Store),
            Self::Move => ("journal/moves", Place::Store),
            Self::Target => ("journal/targets", Place::StoreByInstance),
            Self::Headroom => ("journal/headrooms", Place::Store),
            Self::Floor => ("journal/floors", Place::Store),
            Self::MoveLock => ("journal/claims", Place::BothStores),
            Self::Identity => ("journal/identities", Place::BothStores),
            Self::Host => ("journal/hosts", Place::Store),
            Self::Node => ("journal/nodes", Place::EverywhereByInstance),
            Self::Ring => ("journal/ring", Place::StoreByInstance),
            Self::Signs => ("journal/signs", Place::Store),
            Self::StoreSigns => ("journal/store-signs", Place::Store),
            Self::Truncation => ("journal/truncations", Place::Store),
            Self::Replacement => ("journal/store", Place::Everywhere),
            Self::Registration => ("journal/independent", Place::Everywhere),
            Self::Registered => ("journal/independent", Place::Independent),
            Self::Scope => ("journal/scopes", Place::Independent),
            Self::Protection => ("journal/protection", Place::EverywhereForAllInstances),
            Self::Heartbeat => ("journal/heartbeat", Place::BothStores),
        }
    }

    /// Returns the scope of these entries in a location, or `None` if it keeps none.
    pub(crate) fn scope(self, location: WatermarkKind, store: &StoreIdentity) -> Option<String> {
        let (prefix, place) = self.layout();
        let StoreIdentity { scope, instance } = store;
        match (place, location) {
            (Place::Store, WatermarkKind::Store)
            | (Place::Independent, WatermarkKind::Independent) => Some(prefix.to_owned()),
            (
                Place::IndependentByStore | Place::EverywhereForAllInstances | Place::BothStores,
                WatermarkKind::Independent,
            ) => Some(format!("{prefix}/{scope}")),
            (Place::StoreByInstance | Place::EverywhereByInstance, WatermarkKind::Store) => {
                Some(format!("{prefix}/{instance}/"))
            }
            (
                Place::Store
                | Place::StoreByInstance
                | Place::Independent
                | Place::IndependentByStore,
                _,
            )
            | (Place::BothStores, WatermarkKind::Host) => None,
            (_, WatermarkKind::Store) => Some(prefix.to_owned()),
            _ => Some(format!("{prefix}/{instance}/{scope}")),
        }
    }

    /// Returns whether no other location can make up for the store's own table.
    pub(super) fn is_only_in_store(self) -> bool {
        self.layout().1 == Place::Store
    }

    /// Returns whether these entries can be written to a store that lacks its table of watermarks.
    pub(super) fn works_without_table(self) -> bool {
        matches!(self.layout().1, Place::StoreByInstance | Place::EverywhereByInstance)
    }

    /// Returns the name of the only entry of a kind that concerns the whole store.
    pub(crate) fn name(self) -> SequenceName {
        let name = if self == Self::Replacement { "moved" } else { "current" };
        SequenceName::new(name).expect("the name is valid")
    }
}

/// Returns the name of an entry about a node, a run or a registration.
pub(crate) fn name_of(id: Uuid) -> SequenceName {
    SequenceName::new(id.to_string()).expect("a UUID is a valid name")
}

/// The state of an entry. A later one replaces an earlier one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    /// The time of the change, in Unix seconds.
    pub(crate) time: i64,
    pub(crate) is_open: bool,
    /// What the entry refers to, as its [`Kind`] describes. Some kinds store other data here, and
    /// are used only in their decoded forms.
    pub(crate) tag: Uuid,
}

impl Entry {
    /// The tag of a margin entry that was opened because another sequence has shown a restore
    /// (S39). It starts with `backup` in ASCII.
    pub(crate) const RESTORE: Uuid = Uuid::from_u128(0x6261_636b_7570_8000_8000_0000_0000_0000);

    /// Returns whether this margin entry stops its sequence because of a [restore](Self::RESTORE).
    pub(crate) fn is_restore_stop(self) -> bool {
        self.is_open && self.tag == Self::RESTORE
    }

    /// Returns the tag of the operator's recovery that has written this margin entry, if one has.
    pub(crate) fn recovery(self) -> Option<Uuid> {
        Some(self.tag).filter(|tag| !tag.is_nil() && *tag != Self::RESTORE)
    }

    /// Returns the time of an entry that replaces `previous`, whose writer's clock may be ahead.
    pub(in crate::evidence) fn time_after(previous: Option<Self>) -> i64 {
        now().max(previous.map_or(0, |previous| previous.time.saturating_add(1)))
    }

    /// Returns the entry for a node's latest run that needs no further skip. It is open if the node
    /// syncs every write. If the run has an ID, the tag describes it, and the time only
    /// [orders](Self::replacing_node) the entries.
    pub(crate) fn of_node(node: &NodeStatus) -> Self {
        let Run { generation, id } = node.run;
        let times = generation.cast_unsigned() << 32 | node.started.cast_unsigned();
        let tag = id.map_or(Uuid::nil(), |id| Uuid::from_u64_pair(times, id.get()));
        Self { time: generation, is_open: node.sync_period.is_zero(), tag }
    }

    /// Returns whether two entries of a node say the same, apart from when its run was first seen.
    pub(super) fn is_same_run(self, other: Self) -> bool {
        self.to_node().run == other.to_node().run && self.is_open == other.is_open
    }

    /// Returns what to write in place of the `previous` entry of a node, which may have the same
    /// generation.
    pub(super) fn replacing_node(self, previous: Option<Self>) -> Self {
        match previous {
            Some(previous) if previous.is_same_run(self) => previous,
            // A slow client must not replace the record of a later generation.
            Some(previous) if previous.to_node().run.generation > self.time => previous,
            Some(previous) if !self.tag.is_nil() => {
                Self { time: self.time.max(previous.time.saturating_add(1)), ..self }
            }
            _ => self,
        }
    }

    /// Reverses [`of_node`](Self::of_node).
    pub(super) fn to_node(self) -> NodeStatus {
        let sync_period =
            if self.is_open { Duration::ZERO } else { NodeStatus::DEFAULT_SYNC_PERIOD };
        let (times, id) = self.tag.as_u64_pair();
        let Some(id) = NonZeroU64::new(id) else {
            return NodeStatus::new(self.time, self.time, sync_period);
        };

        let run = Run { generation: (times >> 32).cast_signed(), id: Some(id) };
        let started = (times & u64::from(u32::MAX)).cast_signed();
        NodeStatus { run, ..NodeStatus::new(started, started, sync_period) }
    }

    /// Returns the entry for a floor of the sequence with `row`. A further floor is a later entry.
    pub(crate) fn of_floor(floor: i64, row: &Row) -> Self {
        let time = if row.definition().increment_by() > 0 { floor } else { !floor };
        Self { time, ..Self::default() }
    }

    /// Reverses [`of_floor`](Self::of_floor).
    pub(crate) fn to_floor(self, row: &Row) -> i64 {
        Self::of_floor(self.time, row).time
    }

    /// Returns the entry for a definition's bounds. Their distance takes the place of the time, so
    /// that the widest bounds stay, in whatever order they are written.
    pub(crate) fn of_bounds(definition: Definition) -> Self {
        let min = definition.min_value();
        let max = definition.max_value();
        let tag = Uuid::from_u64_pair(min.cast_unsigned(), max.cast_unsigned());
        Self { time: i64::MIN.saturating_add_unsigned(max.abs_diff(min)), is_open: false, tag }
    }

    /// Returns the minimum and maximum that were given to [`of_bounds`](Self::of_bounds).
    pub(in crate::evidence) fn to_bounds(self) -> (i64, i64) {
        let (min, max) = self.tag.as_u64_pair();
        (min.cast_signed(), max.cast_signed())
    }

    /// Returns the time since the entry last changed.
    pub(crate) fn age(self) -> Duration {
        Duration::from_secs(now().saturating_sub(self.time).try_into().unwrap_or(0))
    }

    /// Returns the watermark that stores this entry. Its value only grows, like the entry's time.
    pub(in crate::evidence) fn encode(self, kind: Kind) -> DurableWatermark {
        let value = match kind {
            Kind::Target | Kind::Floor | Kind::Bounds => self.time,
            _ => self.time.saturating_mul(2).saturating_add(self.is_open.into()),
        };
        let timestamp = LamportTimestamp::new(value, self.tag);
        let row = Row { timestamp, created: None, definition: None, retired: false, written: None };
        DurableWatermark::new(row, Uuid::nil())
    }

    pub(crate) fn decode(kind: Kind, watermark: &DurableWatermark) -> Self {
        let LamportTimestamp { value, node: tag } = watermark.row.timestamp;
        match kind {
            Kind::Target | Kind::Floor | Kind::Bounds => Self { time: value, is_open: false, tag },
            _ => Self { time: value / 2, is_open: value % 2 == 1, tag },
        }
    }
}

fn now() -> i64 {
    OsClock.time_of_day().as_secs().try_into().unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NIL: &str = "00000000-0000-0000-0000-000000000000";

    #[test]
    fn stored_form_is_that_of_earlier_releases() {
        let store = StoreIdentity::new("Production/shop.counters", Uuid::nil());
        let (own, outside) = (format!("/{NIL}/"), format!("/{NIL}/Production/shop.counters"));
        for (kind, location, prefix, suffix, value) in [
            (Kind::Drop, WatermarkKind::Store, "drops", &*own, 15),
            (Kind::Drop, WatermarkKind::Host, "drops", &outside, 15),
            (Kind::Node, WatermarkKind::Independent, "nodes", &outside, 15),
            (Kind::Target, WatermarkKind::Store, "targets", &own, 7),
            (Kind::Headroom, WatermarkKind::Store, "headrooms", "", 15),
            (Kind::Ring, WatermarkKind::Store, "ring", &own, 15),
            (Kind::Signs, WatermarkKind::Store, "signs", "", 15),
            (Kind::StoreSigns, WatermarkKind::Store, "store-signs", "", 15),
            (Kind::Truncation, WatermarkKind::Store, "truncations", "", 15),
            (Kind::Margin, WatermarkKind::Store, "margins", "", 15),
            (Kind::Recovery, WatermarkKind::Store, "recovery", "", 15),
            (Kind::Identity, WatermarkKind::Store, "identities", "", 15),
            (Kind::Inputs, WatermarkKind::Store, "inputs", "", 15),
            (Kind::Move, WatermarkKind::Store, "moves", "", 15),
            (Kind::Host, WatermarkKind::Store, "hosts", "", 15),
            (Kind::Replacement, WatermarkKind::Store, "store", "", 15),
            (Kind::Registration, WatermarkKind::Store, "independent", "", 15),
            (Kind::Registered, WatermarkKind::Independent, "independent", "", 15),
        ] {
            assert_eq!(kind.scope(location, &store), Some(format!("journal/{prefix}{suffix}")));
            let entry = Entry { time: 7, is_open: kind != Kind::Target, tag: Uuid::nil() };
            let stored = format!("v1 {value}@{NIL} {NIL} -");
            assert_eq!(entry.encode(kind).to_string(), stored);
            assert_eq!(Entry::decode(kind, &stored.parse().unwrap()), entry);
        }
    }

    #[test]
    fn s24_the_record_of_a_run_replaces_any_other_of_its_generation() {
        let record = |id, started| {
            let status = NodeStatus::new(started, started, NodeStatus::DEFAULT_SYNC_PERIOD);
            let run = Run { generation: 0x70, id: NonZeroU64::new(id) };
            Entry::of_node(&NodeStatus { run, ..status })
        };
        let stored = |entry: Entry| entry.encode(Kind::Node).row.timestamp.to_string();

        let old = record(0, 0x70);
        assert_eq!(stored(old), format!("224@{NIL}"));

        let first = record(0xff, 0x20).replacing_node(Some(old));
        assert_eq!(stored(first), "226@00000070-0000-0020-0000-0000000000ff");
        assert_eq!(Entry::of_node(&first.to_node()), record(0xff, 0x20));
        assert_eq!(record(0xff, 0x21).replacing_node(Some(first)), first);

        let second = record(0x01, 0x10).replacing_node(Some(first));
        assert_eq!(stored(second), "228@00000070-0000-0010-0000-000000000001");
    }

    #[test]
    fn a_change_replaces_an_entry_from_a_clock_that_is_ahead() {
        let ahead = Entry { time: now() + 3600, is_open: true, tag: Uuid::max() };
        let closed = Entry { time: Entry::time_after(Some(ahead)), ..Entry::default() };
        assert!(closed.encode(Kind::Drop).position() > ahead.encode(Kind::Drop).position());
    }
}

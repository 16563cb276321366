//! Every CQL statement of the store: its text, the values that are bound to it, and its consistency levels (S8). `client.rs`
//! sends it.

use std::sync::Arc;

use scylla::policies::retry::FallthroughRetryPolicy;
use scylla::statement::{Consistency, SerialConsistency, Statement};
use scylla::value::CqlValue;
use uuid::Uuid;

use super::tables::{FORMAT, FORMAT_KEY, Tables};
use crate::store::lease::FREE_KEPT;
use crate::store::{Change, LeaseChange, LeaseRow, Row, StoreError, StoreErrorKind};
use crate::values::{Definition, SequenceName};

/// How much of a row there is to compare with. S9: a null is written out, never bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Known {
    /// A value, a node and an identity.
    Created,
    /// An adopted row: it has no `created`.
    Adopted,
    /// An adopted row that no client has moved yet: it has no `node` either.
    ByHand,
}

/// What a statement does, for its text and for errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Action {
    Read,
    Peek,
    ConfirmNoRow,
    Move(Known),
    Widen,
    Retire(Known),
    Revive(Known),
    Insert,
    ReadCreation,
    ConfirmNoCreation,
    WriteCreation,
    ReplaceCreation,
    ListFirst,
    ListAfter,
    ListFirstCreations,
    ListCreationsAfter,
    ReadFormat,
    WriteFormat,
    ReadLease,
    PeekLease,
    /// With no row there.
    GrantFirst,
    GrantNext,
    Renew,
    Free,
    ListFirstLeases,
    ListLeasesAfter,
    WriteRecord,
    /// For a rising sequence.
    RecordsUp,
    RecordsDown,
}

const COLUMNS: &str = "node, value, created, start_value, increment_by, min_value, max_value, strict, \
     retired, WRITETIME(node) AS node_written, WRITETIME(value) AS value_written";

const LEASE: &str = "fencing_token, node, renewal, ttl_ms, holder";
const SET_LEASE: &str = "fencing_token = ?, node = ?, renewal = ?, ttl_ms = ?, holder = ?";
const RECORD: &str = "last, attempt, kind, first, before_value, before_attempt, given, client, at";

impl Action {
    /// The verb of errors: "moving the row on: no answer within 3s".
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Read | Self::Peek => "reading the row",
            Self::ConfirmNoRow | Self::ConfirmNoCreation => "asking every replica for the name",
            Self::Move(_) => "moving the row on",
            Self::Widen => "widening the bounds",
            Self::Retire(_) => "marking the row as dropped",
            Self::Revive(_) => "reviving the row",
            Self::Insert => "inserting the row",
            Self::ReadCreation => "reading the creation record",
            Self::WriteCreation | Self::ReplaceCreation => "writing the creation record",
            Self::ListFirst | Self::ListAfter => "listing the rows",
            Self::ListFirstCreations | Self::ListCreationsAfter => "listing the creation records",
            Self::ReadFormat => "reading the format of the tables",
            Self::WriteFormat => "writing the format of the tables",
            Self::ReadLease | Self::PeekLease => "reading the lease",
            Self::GrantFirst | Self::GrantNext => "acquiring the lease",
            Self::Renew => "renewing the lease",
            Self::Free => "freeing the lease",
            Self::ListFirstLeases | Self::ListLeasesAfter => "listing the leases",
            Self::WriteRecord => "writing a record",
            Self::RecordsUp | Self::RecordsDown => "reading the records",
        }
    }

    pub(super) fn table(self) -> &'static str {
        match self {
            Self::ReadCreation
            | Self::ConfirmNoCreation
            | Self::WriteCreation
            | Self::ListFirstCreations
            | Self::ListCreationsAfter
            | Self::ReplaceCreation => Tables::SEQUENCES,
            Self::ReadFormat | Self::WriteFormat => Tables::META,
            Self::ReadLease
            | Self::PeekLease
            | Self::GrantFirst
            | Self::GrantNext
            | Self::Renew
            | Self::Free
            | Self::ListFirstLeases
            | Self::ListLeasesAfter => Tables::LEASES,
            Self::WriteRecord | Self::RecordsUp | Self::RecordsDown => Tables::RESERVATIONS,
            _ => Tables::COUNTERS,
        }
    }

    /// The text, exactly as it is sent.
    pub(super) fn text(self, tables: &Tables) -> String {
        let table = tables.cql(self.table());
        // S4: the node as well as the value, since the same value by another hand is another row. S9: the value is
        // bound and not null, so a missing row never matches.
        let if_unmoved = |known| match known {
            Known::Created => "value = ? AND node = ? AND created = ?",
            Known::Adopted => "value = ? AND node = ? AND created = null",
            Known::ByHand => "value = ? AND created = null",
        };
        match self {
            Self::Read => format!("SELECT {COLUMNS} FROM {table} WHERE name = ?"),
            Self::Peek => format!("SELECT node, value FROM {table} WHERE name = ?"),
            Self::ConfirmNoRow | Self::ConfirmNoCreation => {
                format!("SELECT name FROM {table} WHERE name = ?")
            }
            Self::Move(known) => format!(
                "UPDATE {table} SET node = ?, value = ? WHERE name = ? IF {}",
                if_unmoved(known)
            ),
            // S4: touches neither value nor node.
            Self::Widen => format!(
                "UPDATE {table} SET min_value = ?, max_value = ? WHERE name = ? \
                 IF created = ? AND min_value = ? AND max_value = ?"
            ),
            Self::Retire(known) => {
                format!("UPDATE {table} SET retired = true WHERE name = ? IF {}", if_unmoved(known))
            }
            Self::Revive(known) => format!(
                "UPDATE {table} SET node = ?, value = ?, created = ?, start_value = ?, \
                 increment_by = ?, min_value = ?, max_value = ?, strict = ?, retired = false \
                 WHERE name = ? IF {}",
                if_unmoved(known)
            ),
            Self::Insert => format!(
                "INSERT INTO {table} (name, node, value, created, start_value, increment_by, \
                 min_value, max_value, strict, retired) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?) \
                 IF NOT EXISTS"
            ),
            Self::ReadCreation => format!("SELECT created FROM {table} WHERE name = ?"),
            Self::WriteCreation => format!(
                "INSERT INTO {table} (name, created, created_at) \
                 VALUES (?, ?, toTimestamp(now())) IF NOT EXISTS"
            ),
            Self::ReplaceCreation => {
                format!("UPDATE {table} SET created = ? WHERE name = ? IF created = ?")
            }
            Self::ListFirst => format!("SELECT name, {COLUMNS} FROM {table} LIMIT ?"),
            Self::ListAfter => {
                format!("SELECT name, {COLUMNS} FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }
            Self::ListFirstCreations => format!("SELECT name FROM {table} LIMIT ?"),
            Self::ListCreationsAfter => {
                format!("SELECT name FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }
            Self::ReadFormat => format!("SELECT value FROM {table} WHERE key = '{FORMAT_KEY}'"),
            Self::WriteFormat => format!(
                "INSERT INTO {table} (key, value) VALUES ('{FORMAT_KEY}', '{FORMAT}') IF NOT EXISTS"
            ),
            Self::ReadLease | Self::PeekLease => {
                format!("SELECT {LEASE} FROM {table} WHERE name = ?")
            }
            // Never an INSERT: it leaves a marker without a time to live, and so a row of nulls when a free lease vanishes.
            Self::GrantFirst => {
                format!("UPDATE {table} SET {SET_LEASE} WHERE name = ? IF fencing_token = null")
            }
            // L5: the very renewal that was watched.
            Self::GrantNext => format!(
                "UPDATE {table} SET {SET_LEASE} WHERE name = ? \
                 IF fencing_token = ? AND node = ? AND renewal = ?"
            ),
            // L7: touches nothing else.
            Self::Renew => format!(
                "UPDATE {table} SET renewal = ? WHERE name = ? IF fencing_token = ? AND node = ?"
            ),
            Self::Free => format!(
                "UPDATE {table} USING TTL {} SET {SET_LEASE} WHERE name = ? \
                 IF fencing_token = ? AND node = ?",
                FREE_KEPT.as_secs()
            ),
            Self::ListFirstLeases => format!("SELECT name, {LEASE} FROM {table} LIMIT ?"),
            Self::ListLeasesAfter => {
                format!("SELECT name, {LEASE} FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }
            // S9 is about the other tables: nothing is decided by this one.
            Self::WriteRecord => format!(
                "INSERT INTO {table} (name, day, {RECORD}) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
            ),
            Self::RecordsUp => format!(
                "SELECT {RECORD} FROM {table} WHERE name = ? AND day = ? AND last >= ? LIMIT ?"
            ),
            Self::RecordsDown => format!(
                "SELECT {RECORD} FROM {table} WHERE name = ? AND day = ? AND last <= ? \
                 ORDER BY last DESC LIMIT ?"
            ),
        }
    }

    /// S8: reads of one row that decide anything are serial. Writes are committed at QUORUM of all datacenters: if they
    /// were at that of one, its loss could take committed values along. SERIAL is no level to commit at.
    pub(super) fn consistency(self) -> Consistency {
        match self {
            Self::Read | Self::ReadCreation | Self::ReadFormat | Self::ReadLease => {
                Consistency::Serial
            }
            // S4: a hint, from one replica.
            Self::Peek | Self::PeekLease => Consistency::One,
            // S6: a replica outside of every majority may be the only one that remembers.
            Self::ConfirmNoRow | Self::ConfirmNoCreation => Consistency::All,
            // Lists too: nothing is decided by them.
            _ => Consistency::Quorum,
        }
    }

    /// The statement, complete but for what differs from call to call: the time it may take and its route.
    pub(super) fn statement(self, tables: &Tables) -> Statement {
        let mut statement = Statement::new(self.text(tables));
        statement.set_consistency(self.consistency());
        by_the_rules(&mut statement);
        statement
    }
}

/// S8: what every statement has in common, over the session's own defaults.
pub(super) fn by_the_rules(statement: &mut Statement) {
    // S8: not LOCAL_SERIAL, the driver's default: two datacenters would not meet.
    statement.set_serial_consistency(Some(SerialConsistency::Serial));
    // S8: the driver repeats nothing. Not idempotent, so there is no speculative execution either.
    statement.set_is_idempotent(false);
    statement.set_retry_policy(Some(Arc::new(FallthroughRetryPolicy::new())));
}

/// A statement and its values. A null is never one of them (S9).
type Bound = (Action, Vec<CqlValue>);

/// The conditional update for a change of the row that is expected to be there.
pub(super) fn swap(
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Result<Bound, StoreError> {
    let node = Some(expected.timestamp.node).filter(|node| !node.is_nil());
    let known = match (expected.created, node) {
        (Some(_), _) => Known::Created,
        (None, Some(_)) => Known::Adopted,
        (None, None) => Known::ByHand,
    };
    let key = CqlValue::Text(name.as_str().to_owned());
    let condition = || {
        let value = CqlValue::BigInt(expected.timestamp.value);
        // S9: of an adopted row the nulls are in the text of the statement.
        let node = Some(expected.timestamp.node).filter(|_| known != Known::ByHand);
        [Some(value), node.map(CqlValue::Uuid), expected.created.map(CqlValue::Uuid)]
    };
    let (action, mut values) = match change {
        Change::Move { to } => {
            let target = vec![CqlValue::Uuid(to.node), CqlValue::BigInt(to.value)];
            (Action::Move(known), target)
        }
        Change::Widen { definition } => return widen(key, expected, &definition),
        Change::Retire => (Action::Retire(known), Vec::new()),
        Change::Revive { to, created } => {
            let mut target = vec![CqlValue::Uuid(to.node), CqlValue::BigInt(to.value)];
            target.extend(defined(created, &expected.definition()));
            (Action::Revive(known), target)
        }
    };
    values.push(key);
    values.extend(condition().into_iter().flatten());
    Ok((action, values))
}

fn widen(key: CqlValue, expected: &Row, wider: &Definition) -> Result<Bound, StoreError> {
    let (Some(created), Some(narrow)) = (expected.created, expected.definition) else {
        let message = "a row without a definition has all bigints already and can't be widened";
        return Err(StoreError::new(StoreErrorKind::Refused, message));
    };
    let values = vec![
        CqlValue::BigInt(wider.min_value()),
        CqlValue::BigInt(wider.max_value()),
        key,
        CqlValue::Uuid(created),
        CqlValue::BigInt(narrow.min_value()),
        CqlValue::BigInt(narrow.max_value()),
    ];
    Ok((Action::Widen, values))
}

/// The insertion of a whole row.
pub(super) fn insert(name: &SequenceName, row: &Row) -> Result<Bound, StoreError> {
    let Some(created) = row.created else {
        let message =
            "a row is inserted with the identity of its creation record, and this one has none";
        return Err(StoreError::new(StoreErrorKind::Refused, message));
    };
    let mut values = vec![
        CqlValue::Text(name.as_str().to_owned()),
        CqlValue::Uuid(row.timestamp.node),
        CqlValue::BigInt(row.timestamp.value),
    ];
    values.extend(defined(created, &row.definition()));
    values.push(CqlValue::Boolean(row.retired));
    Ok((Action::Insert, values))
}

/// The columns of the definition, in the order of the statements.
fn defined(created: Uuid, definition: &Definition) -> [CqlValue; 6] {
    [
        CqlValue::Uuid(created),
        CqlValue::BigInt(definition.start_value()),
        CqlValue::BigInt(definition.increment_by()),
        CqlValue::BigInt(definition.min_value()),
        CqlValue::BigInt(definition.max_value()),
        CqlValue::Boolean(definition.is_strict()),
    ]
}

/// The conditional update of a lease.
pub(super) fn swap_lease(name: &SequenceName, change: &LeaseChange) -> Result<Bound, StoreError> {
    let key = CqlValue::Text(name.as_str().to_owned());
    let granted = |token, node| [CqlValue::BigInt(token), CqlValue::Uuid(node)];
    Ok(match change {
        LeaseChange::Grant { seen: None, row } => {
            let mut values = lease(row)?;
            values.push(key);
            (Action::GrantFirst, values)
        }
        LeaseChange::Grant { seen: Some(seen), row } => {
            let mut values = lease(row)?;
            values.push(key);
            values.extend(granted(seen.fencing_token, seen.node));
            values.push(CqlValue::Uuid(seen.renewal));
            (Action::GrantNext, values)
        }
        LeaseChange::Renew { fencing_token, node, renewal } => {
            let mut values = vec![CqlValue::Uuid(*renewal), key];
            values.extend(granted(*fencing_token, *node));
            (Action::Renew, values)
        }
        LeaseChange::Free { fencing_token, node, row } => {
            let mut values = lease(row)?;
            values.push(key);
            values.extend(granted(*fencing_token, *node));
            (Action::Free, values)
        }
    })
}

/// The columns of a lease, in the order of the statements.
fn lease(row: &LeaseRow) -> Result<Vec<CqlValue>, StoreError> {
    let too_long = |_| StoreError::new(StoreErrorKind::Refused, "a ttl has up to 24 days");
    Ok(vec![
        CqlValue::BigInt(row.fencing_token),
        CqlValue::Uuid(row.node),
        CqlValue::Uuid(row.renewal),
        CqlValue::Int(i32::try_from(row.ttl_ms).map_err(too_long)?),
        CqlValue::Text(row.holder.clone()),
    ])
}

#[cfg(test)]
mod tests;

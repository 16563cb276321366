//! The text, bind values and consistency levels of the store's CQL statements (S8).

use std::sync::Arc;

use scylla::policies::retry::FallthroughRetryPolicy;
use scylla::statement::{Consistency, SerialConsistency, Statement};
use scylla::value::CqlValue;
use uuid::Uuid;

use super::tables::{
    FORMAT, FORMAT_KEY, FORMAT_WITH_CEILINGS, PROTECTION_KEY, SYNC_PERIOD_KEY, Tables,
};
use crate::store::lease::FREE_LEASE_RETENTION;
use crate::store::{Change, LeaseChange, LeaseRow, Row, StoreError, StoreErrorKind};
use crate::values::{Definition, SequenceName};

/// Determines which columns a condition compares. Nulls are literals, never bind values (S9).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum RowOrigin {
    /// A row created by this library, with `value`, `node` and `created`.
    Created,
    /// An adopted row: it has no `created`.
    Adopted,
    /// An adopted row with no reservations yet, whose `node` is null too.
    AdoptedWithoutNode,
}

impl RowOrigin {
    fn of(row: &Row) -> Self {
        match row.created {
            Some(_) => Self::Created,
            None if row.timestamp.node.is_nil() => Self::AdoptedWithoutNode,
            None => Self::Adopted,
        }
    }

    /// Returns the condition under which a row is unchanged since the client saw it.
    ///
    /// It compares the node too, because another attempt may have written the same value (S4). The
    /// bound value is never null, so a missing row never matches (S9).
    fn condition(self) -> &'static str {
        match self {
            Self::Created => "value = ? AND node = ? AND created = ?",
            Self::Adopted => "value = ? AND node = ? AND created = null",
            Self::AdoptedWithoutNode => "value = ? AND created = null",
        }
    }

    /// Returns the bind values of the [condition](Self::condition).
    fn condition_values(self, expected: &Row) -> Vec<CqlValue> {
        let mut values = vec![CqlValue::BigInt(expected.timestamp.value)];
        if self != Self::AdoptedWithoutNode {
            values.push(CqlValue::Uuid(expected.timestamp.node));
        }
        if let Some(created) = expected.created {
            values.push(CqlValue::Uuid(created));
        }
        values
    }
}

/// Identifies a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Action {
    /// Reads a sequence's row linearizably.
    Read,
    ReadQuorum,
    /// Like the other reads that end in `All`, this involves every replica (S37).
    ReadAll,
    /// Reads a row's timestamp from one replica.
    Peek,
    ConfirmNoRow,
    /// The compare-and-set of a reservation or an advance.
    Move(RowOrigin),
    Widen,
    Retire(RowOrigin),
    Revive(RowOrigin),
    Insert,

    ReadCreation,
    ReadCreationQuorum,
    ReadCreationAll,
    ConfirmNoCreation,
    WriteCreation,
    RestoreCreation,
    ReplaceCreation,

    ListFirst,
    ListAfter,
    ListNamed,
    ListFirstCreations,
    ListCreationsAfter,
    ListFirstCreationsAll,
    ListCreationsAfterAll,

    ReadFormat,
    ReadFormatQuorum,
    ReadFormatAll,
    WriteFormat,
    /// Sets the format of a store that keeps ceilings.
    UpgradeFormat,
    /// Needs the same privileges as `UpgradeFormat`, but changes nothing.
    TestFormatWrite,
    ReadProtection,
    WriteProtection,
    ReadSyncPeriod,
    WriteSyncPeriod,

    ReadLease,
    ReadLeaseQuorum,
    ReadLeaseAll,
    PeekLease,
    /// Grants a lease that has no row.
    GrantFirst,
    /// Grants a lease of which only a renewal is left.
    GrantPartial,
    GrantNext,
    Renew,
    Free,
    ListFirstLeases,
    ListLeasesAfter,

    ReadCeiling,
    ReadCeilingAll,
    /// Reads the ceiling of a name's first identity.
    ReadFirstCeiling,
    ReadFirstCeilingAll,
    /// Reads the ceiling of the identity that follows another.
    ReadNextCeiling,
    ReadNextCeilingAll,
    WriteCeiling,

    ReadWatermark,
    ReadWatermarkAll,
    ReadKeyWatermark,
    ScanKeyWatermarks,
    RaiseWatermark,
    ListFirstWatermarks,
    ListWatermarksAfter,

    ReadNotice,
    WriteNotice,
    ListNotices,

    WriteTicket,
    WriteTicketQuorum,
    ReadTickets,

    WriteRecord,
    RecordsAscending,
    RecordsDescending,
}

const COLUMNS: &str = "node, value, created, start_value, increment_by, min_value, max_value, \
    strict, retired, WRITETIME(node) AS node_written, WRITETIME(value) AS value_written";

/// Cassandra repairs only the columns that a read selects.
const CREATION: &str = "name, created, created_at";

const CEILING: &str = "created, position, revision, value, ascending, synced, stamps, headroom, \
    demand_since, demand_from, demand_previous, demand_daily";
/// Selects the furthest record. Naming the order keeps a table that was created with another one
/// from returning an earlier record.
const FIRST_CEILING: &str = "ORDER BY created ASC, position DESC, revision DESC LIMIT 1";

const LEASE: &str = "fencing_token, node, renewal, ttl_ms, holder";
const SET_LEASE: &str = "fencing_token = ?, node = ?, renewal = ?, ttl_ms = ?, holder = ?";
const RECORD: &str = "last, attempt, kind, first, before_value, before_attempt, given, client, at";

impl Action {
    /// Returns the operation name that prefixes error messages.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Read | Self::ReadQuorum | Self::Peek => "reading the row",
            Self::ConfirmNoRow | Self::ConfirmNoCreation => "checking every replica for the name",
            Self::ReadAll
            | Self::ReadCreationAll
            | Self::ListFirstCreationsAll
            | Self::ListCreationsAfterAll
            | Self::ReadFormatAll
            | Self::ReadLeaseAll
            | Self::ReadCeilingAll
            | Self::ReadFirstCeilingAll
            | Self::ReadNextCeilingAll
            | Self::ReadWatermarkAll => "reading from every replica",
            Self::Move(_) => "updating the row",
            Self::Widen => "widening the bounds",
            Self::Retire(_) => "marking the row as dropped",
            Self::Revive(_) => "recreating the row",
            Self::Insert => "inserting the row",
            Self::ReadCreation | Self::ReadCreationQuorum => "reading the creation record",
            Self::WriteCreation | Self::RestoreCreation | Self::ReplaceCreation => {
                "writing the creation record"
            }
            Self::ListFirst | Self::ListAfter | Self::ListNamed => "listing the rows",
            Self::ListFirstCreations | Self::ListCreationsAfter => "listing the creation records",
            Self::ReadFormat | Self::ReadFormatQuorum => "reading the format version",
            Self::WriteFormat | Self::UpgradeFormat | Self::TestFormatWrite => {
                "writing the format version"
            }
            Self::ReadProtection => "reading the note of the protection",
            Self::WriteProtection => "noting the protection",
            Self::ReadSyncPeriod => "reading the recorded sync period",
            Self::WriteSyncPeriod => "recording the sync period",
            Self::ReadLease | Self::ReadLeaseQuorum | Self::PeekLease => "reading the lease",
            Self::GrantFirst | Self::GrantPartial | Self::GrantNext => "acquiring the lease",
            Self::Renew => "renewing the lease",
            Self::Free => "freeing the lease",
            Self::ListFirstLeases | Self::ListLeasesAfter => "listing the leases",
            Self::ReadCeiling | Self::ReadFirstCeiling | Self::ReadNextCeiling => {
                "reading the ceiling"
            }
            Self::WriteCeiling => "writing the ceiling",
            Self::ReadWatermark | Self::ReadKeyWatermark => "reading the watermark",
            Self::RaiseWatermark => "raising the watermark",
            Self::ListFirstWatermarks | Self::ListWatermarksAfter | Self::ScanKeyWatermarks => {
                "listing the watermarks"
            }
            Self::ReadNotice | Self::ListNotices => "reading the notices",
            Self::WriteNotice => "writing a notice",
            Self::WriteTicket | Self::WriteTicketQuorum | Self::ReadTickets => {
                "using the waiting list"
            }
            Self::WriteRecord => "writing a record",
            Self::RecordsAscending | Self::RecordsDescending => "reading the records",
        }
    }

    /// Returns the table that the statement uses, without the store's prefix.
    pub(super) fn table(self) -> &'static str {
        match self {
            Self::ReadCreation
            | Self::ReadCreationQuorum
            | Self::ReadCreationAll
            | Self::ConfirmNoCreation
            | Self::WriteCreation
            | Self::RestoreCreation
            | Self::ListFirstCreations
            | Self::ListCreationsAfter
            | Self::ListFirstCreationsAll
            | Self::ListCreationsAfterAll
            | Self::ReplaceCreation => Tables::SEQUENCES,
            Self::ReadFormat
            | Self::ReadFormatQuorum
            | Self::ReadFormatAll
            | Self::WriteFormat
            | Self::UpgradeFormat
            | Self::TestFormatWrite
            | Self::ReadProtection
            | Self::WriteProtection
            | Self::ReadSyncPeriod
            | Self::WriteSyncPeriod => Tables::META,
            Self::ReadLease
            | Self::ReadLeaseQuorum
            | Self::ReadLeaseAll
            | Self::PeekLease
            | Self::GrantFirst
            | Self::GrantPartial
            | Self::GrantNext
            | Self::Renew
            | Self::Free
            | Self::ListFirstLeases
            | Self::ListLeasesAfter => Tables::LEASES,
            Self::ReadCeiling
            | Self::ReadCeilingAll
            | Self::ReadFirstCeiling
            | Self::ReadFirstCeilingAll
            | Self::ReadNextCeiling
            | Self::ReadNextCeilingAll
            | Self::WriteCeiling => Tables::CEILINGS,
            Self::ReadWatermark
            | Self::ReadWatermarkAll
            | Self::ReadKeyWatermark
            | Self::ScanKeyWatermarks
            | Self::RaiseWatermark
            | Self::ListFirstWatermarks
            | Self::ListWatermarksAfter => Tables::WATERMARKS,
            Self::ReadNotice
            | Self::WriteNotice
            | Self::ListNotices
            | Self::WriteTicket
            | Self::WriteTicketQuorum
            | Self::ReadTickets => Tables::NOTICES,
            Self::WriteRecord | Self::RecordsAscending | Self::RecordsDescending => {
                Tables::RESERVATIONS
            }
            _ => Tables::COUNTERS,
        }
    }

    /// Returns the CQL text.
    #[expect(clippy::too_many_lines, reason = "one arm per statement")]
    pub(super) fn text(self, tables: &Tables) -> String {
        let table = tables.cql(self.table());
        let read_meta = |key| format!("SELECT value FROM {table} WHERE key = '{key}'");
        // The condition also holds for a missing row, which the update then creates.
        let write_meta =
            |key| format!("UPDATE {table} SET value = ? WHERE key = '{key}' IF value != ?");
        let upgrade_format = |from| {
            format!(
                "UPDATE {table} SET value = '{FORMAT_WITH_CEILINGS}' WHERE key = '{FORMAT_KEY}' \
                 IF value = '{from}'"
            )
        };

        match self {
            Self::Read | Self::ReadQuorum | Self::ReadAll => {
                format!("SELECT {COLUMNS} FROM {table} WHERE name = ?")
            }
            Self::Peek => format!("SELECT node, value, now() AS clock FROM {table} WHERE name = ?"),
            Self::ConfirmNoRow | Self::ConfirmNoCreation => {
                format!("SELECT name FROM {table} WHERE name = ?")
            }
            Self::Move(origin) => format!(
                "UPDATE {table} SET node = ?, value = ? WHERE name = ? IF {}",
                origin.condition()
            ),
            // Value and node stay as they are, so running clients see no conflict (S4).
            Self::Widen => format!(
                "UPDATE {table} SET min_value = ?, max_value = ? WHERE name = ? \
                 IF created = ? AND min_value = ? AND max_value = ?"
            ),
            Self::Retire(origin) => {
                format!(
                    "UPDATE {table} SET retired = true WHERE name = ? IF {}",
                    origin.condition()
                )
            }
            Self::Revive(origin) => format!(
                "UPDATE {table} SET node = ?, value = ?, created = ?, start_value = ?, \
                 increment_by = ?, min_value = ?, max_value = ?, strict = ?, retired = false \
                 WHERE name = ? IF {}",
                origin.condition()
            ),
            Self::Insert => format!(
                "INSERT INTO {table} (name, node, value, created, start_value, increment_by, \
                 min_value, max_value, strict, retired) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?) \
                 IF NOT EXISTS"
            ),

            Self::ReadCreation | Self::ReadCreationQuorum => {
                format!("SELECT created FROM {table} WHERE name = ?")
            }
            Self::ReadCreationAll => format!("SELECT {CREATION} FROM {table} WHERE name = ?"),
            Self::WriteCreation => format!(
                "INSERT INTO {table} (name, created, created_at) \
                 VALUES (?, ?, toTimestamp(now())) IF NOT EXISTS"
            ),
            // `created_at` stays null, because reservation records before that time are not read.
            Self::RestoreCreation => {
                format!("INSERT INTO {table} (name, created) VALUES (?, ?) IF NOT EXISTS")
            }
            Self::ReplaceCreation => {
                format!("UPDATE {table} SET created = ? WHERE name = ? IF created = ?")
            }

            Self::ListFirst => format!("SELECT name, {COLUMNS} FROM {table} LIMIT ?"),
            Self::ListAfter => {
                format!("SELECT name, {COLUMNS} FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }
            Self::ListNamed => format!("SELECT name, {COLUMNS} FROM {table} WHERE name IN ?"),
            Self::ListFirstCreations => format!("SELECT name FROM {table} LIMIT ?"),
            Self::ListCreationsAfter => {
                format!("SELECT name FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }
            Self::ListFirstCreationsAll => format!("SELECT {CREATION} FROM {table} LIMIT ?"),
            Self::ListCreationsAfterAll => {
                format!("SELECT {CREATION} FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }

            Self::ReadFormat | Self::ReadFormatQuorum | Self::ReadFormatAll => {
                read_meta(FORMAT_KEY)
            }
            Self::WriteFormat => format!(
                "INSERT INTO {table} (key, value) VALUES ('{FORMAT_KEY}', '{FORMAT}') IF NOT EXISTS"
            ),
            Self::UpgradeFormat => upgrade_format(FORMAT),
            Self::TestFormatWrite => upgrade_format(FORMAT_WITH_CEILINGS),
            Self::ReadProtection => read_meta(PROTECTION_KEY),
            Self::WriteProtection => write_meta(PROTECTION_KEY),
            Self::ReadSyncPeriod => read_meta(SYNC_PERIOD_KEY),
            Self::WriteSyncPeriod => write_meta(SYNC_PERIOD_KEY),

            Self::ReadLease | Self::ReadLeaseQuorum | Self::ReadLeaseAll | Self::PeekLease => {
                format!("SELECT {LEASE} FROM {table} WHERE name = ?")
            }
            // An INSERT would write a row marker without a TTL, leaving a row of nulls when a free
            // lease expires. A new replica can have a holder's renewal without its token (S37).
            Self::GrantFirst => format!(
                "UPDATE {table} SET {SET_LEASE} WHERE name = ? \
                 IF fencing_token = null AND renewal = null"
            ),
            Self::GrantPartial => {
                format!("UPDATE {table} SET {SET_LEASE} WHERE name = ? IF fencing_token = null")
            }
            // The grant must fail if the holder has renewed the lease since it was observed (L5).
            Self::GrantNext => format!(
                "UPDATE {table} SET {SET_LEASE} WHERE name = ? \
                 IF fencing_token = ? AND node = ? AND renewal = ?"
            ),
            // The holder keeps its fencing token, so only the renewal is written (L7).
            Self::Renew => format!(
                "UPDATE {table} SET renewal = ? WHERE name = ? IF fencing_token = ? AND node = ?"
            ),
            Self::Free => format!(
                "UPDATE {table} USING TTL {} SET {SET_LEASE} WHERE name = ? \
                 IF fencing_token = ? AND node = ?",
                FREE_LEASE_RETENTION.as_secs()
            ),
            Self::ListFirstLeases => format!("SELECT name, {LEASE} FROM {table} LIMIT ?"),
            Self::ListLeasesAfter => {
                format!("SELECT name, {LEASE} FROM {table} WHERE token(name) > token(?) LIMIT ?")
            }

            Self::ReadCeiling | Self::ReadCeilingAll => format!(
                "SELECT {CEILING} FROM {table} WHERE name = ? AND created = ? {FIRST_CEILING}"
            ),
            Self::ReadFirstCeiling | Self::ReadFirstCeilingAll => {
                format!("SELECT {CEILING} FROM {table} WHERE name = ? {FIRST_CEILING}")
            }
            Self::ReadNextCeiling | Self::ReadNextCeilingAll => format!(
                "SELECT {CEILING} FROM {table} WHERE name = ? AND created > ? {FIRST_CEILING}"
            ),
            // A batch within one partition is atomic.
            Self::WriteCeiling => format!(
                "BEGIN UNLOGGED BATCH \
                 INSERT INTO {table} (name, {CEILING}) \
                 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?); \
                 DELETE FROM {table} \
                 WHERE name = ? AND created = ? AND (position, revision) < (?, ?); \
                 APPLY BATCH"
            ),

            Self::ReadWatermark | Self::ReadWatermarkAll => format!(
                "SELECT lineage, watermark FROM {table} \
                 WHERE scope = ? AND name = ? AND lineage > ? LIMIT 1"
            ),
            Self::ReadKeyWatermark => format!(
                "SELECT watermark FROM {table} WHERE scope = ? AND name = ? AND lineage = ? LIMIT 1"
            ),
            Self::ScanKeyWatermarks => format!(
                "SELECT lineage, watermark FROM {table} \
                 WHERE scope = ? AND name = ? AND lineage > ? LIMIT ?"
            ),
            // A batch within one partition is atomic.
            Self::RaiseWatermark => format!(
                "BEGIN UNLOGGED BATCH \
                 INSERT INTO {table} (scope, name, lineage, position, watermark) \
                 VALUES (?, ?, ?, ?, ?); \
                 DELETE FROM {table} \
                 WHERE scope = ? AND name = ? AND lineage = ? AND position < ?; \
                 APPLY BATCH"
            ),
            Self::ListFirstWatermarks => {
                format!("SELECT DISTINCT scope, name FROM {table} LIMIT ?")
            }
            Self::ListWatermarksAfter => format!(
                "SELECT DISTINCT scope, name FROM {table} \
                 WHERE token(scope, name) > token(?, ?) LIMIT ?"
            ),

            Self::ReadNotice => {
                format!("SELECT id, WRITETIME(id) FROM {table} WHERE kind = ? AND name = ?")
            }
            Self::WriteNotice => {
                format!("UPDATE {table} SET id = ? WHERE kind = ? AND name = ?")
            }
            Self::ListNotices | Self::ReadTickets => {
                format!("SELECT name, id FROM {table} WHERE kind = ? AND name > ? LIMIT ?")
            }

            Self::WriteTicket | Self::WriteTicketQuorum => {
                format!("UPDATE {table} USING TTL 86400 SET id = ? WHERE kind = ? AND name = ?")
            }

            // Records are informational, so this write needs no condition (S9).
            Self::WriteRecord => format!(
                "INSERT INTO {table} (name, day, {RECORD}) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
            ),
            Self::RecordsAscending => format!(
                "SELECT {RECORD} FROM {table} WHERE name = ? AND day = ? AND last >= ? LIMIT ?"
            ),
            Self::RecordsDescending => format!(
                "SELECT {RECORD} FROM {table} WHERE name = ? AND day = ? AND last <= ? \
                 ORDER BY last DESC LIMIT ?"
            ),
        }
    }

    /// Returns the consistency level (S8).
    ///
    /// Reads that the protocol depends on are serial. Writes commit at QUORUM across all
    /// datacenters, since with a local quorum, losing one datacenter could lose committed values.
    /// SERIAL is not a valid commit level.
    pub(super) fn consistency(self) -> Consistency {
        match self {
            Self::Read | Self::ReadCreation | Self::ReadFormat | Self::ReadLease => {
                Consistency::Serial
            }
            // These only guide or delay a conditional write, so they may be stale (S4).
            Self::Peek | Self::PeekLease | Self::WriteTicket | Self::ReadTickets => {
                Consistency::One
            }
            // S6, S37: the only replica that has a write may be outside the majority.
            Self::ConfirmNoRow
            | Self::ConfirmNoCreation
            | Self::ReadAll
            | Self::ReadCreationAll
            | Self::ListFirstCreationsAll
            | Self::ListCreationsAfterAll
            | Self::ReadFormatAll
            | Self::ReadLeaseAll
            | Self::ReadCeilingAll
            | Self::ReadFirstCeilingAll
            | Self::ReadNextCeilingAll
            | Self::ReadWatermarkAll => Consistency::All,
            // Includes listings, which are informational.
            _ => Consistency::Quorum,
        }
    }

    /// Builds the statement. The caller sets the timeout and routing.
    pub(super) fn statement(self, tables: &Tables) -> Statement {
        let mut statement = Statement::new(self.text(tables));
        statement.set_consistency(self.consistency());
        apply_safe_defaults(&mut statement);
        statement
    }
}

/// Overrides the session defaults that would be unsafe (S8).
pub(super) fn apply_safe_defaults(statement: &mut Statement) {
    // S8: with LOCAL_SERIAL, the driver's default, datacenters would decide independently.
    statement.set_serial_consistency(Some(SerialConsistency::Serial));
    // S8: disable driver retries. Non-idempotent statements are never executed speculatively.
    statement.set_is_idempotent(false);
    statement.set_retry_policy(Some(Arc::new(FallthroughRetryPolicy::new())));
}

/// Replaces each bind marker of `cql` with the literal of its value. The driver quotes any text.
pub(super) fn with_literals(cql: &str, values: &[CqlValue]) -> String {
    let literals = values.iter().map(CqlValue::to_string).chain([String::new()]);
    cql.split('?').zip(literals).flat_map(|(text, literal)| [text.to_owned(), literal]).collect()
}

/// A statement and its bind values, which are never null (S9).
type BoundStatement = (Action, Vec<CqlValue>);

/// Binds the update that applies `change` if the row matches `expected`.
pub(super) fn swap(
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Result<BoundStatement, StoreError> {
    let origin = RowOrigin::of(expected);
    let key = CqlValue::Text(name.as_str().to_owned());

    // The values follow the order of the statement's clauses: SET, WHERE and IF.
    let (action, mut values) = match change {
        Change::Move { to } => {
            let assigned = vec![CqlValue::Uuid(to.node), CqlValue::BigInt(to.value)];
            (Action::Move(origin), assigned)
        }
        Change::Widen { definition } => return widen(key, expected, &definition),
        Change::Retire => (Action::Retire(origin), Vec::new()),
        Change::Revive { to, created } => {
            let mut assigned = vec![CqlValue::Uuid(to.node), CqlValue::BigInt(to.value)];
            assigned.extend(definition_values(created, &expected.definition()));
            (Action::Revive(origin), assigned)
        }
    };
    values.push(key);
    values.extend(origin.condition_values(expected));

    Ok((action, values))
}

fn widen(key: CqlValue, expected: &Row, wider: &Definition) -> Result<BoundStatement, StoreError> {
    let Row { created: Some(created), definition: Some(narrow), .. } = *expected else {
        let message = "cannot widen an adopted sequence: it already spans the whole bigint range";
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

/// Binds the insert of a complete row.
pub(super) fn insert(name: &SequenceName, row: &Row) -> Result<BoundStatement, StoreError> {
    let Some(created) = row.created else {
        let message = "cannot insert a row without a `created` UUID";
        return Err(StoreError::new(StoreErrorKind::Refused, message));
    };

    let mut values = vec![
        CqlValue::Text(name.as_str().to_owned()),
        CqlValue::Uuid(row.timestamp.node),
        CqlValue::BigInt(row.timestamp.value),
    ];
    values.extend(definition_values(created, &row.definition()));
    values.push(CqlValue::Boolean(row.retired));
    Ok((Action::Insert, values))
}

/// Returns the definition columns in statement order.
fn definition_values(created: Uuid, definition: &Definition) -> [CqlValue; 6] {
    [
        CqlValue::Uuid(created),
        CqlValue::BigInt(definition.start_value()),
        CqlValue::BigInt(definition.increment_by()),
        CqlValue::BigInt(definition.min_value()),
        CqlValue::BigInt(definition.max_value()),
        CqlValue::Boolean(definition.is_strict()),
    ]
}

/// Binds the conditional update of a lease.
pub(super) fn swap_lease(
    name: &SequenceName,
    change: &LeaseChange,
) -> Result<BoundStatement, StoreError> {
    let key = CqlValue::Text(name.as_str().to_owned());
    let grant_condition = |token, node| [CqlValue::BigInt(token), CqlValue::Uuid(node)];

    // The values follow the order of the statement's clauses: SET, WHERE and IF.
    Ok(match change {
        LeaseChange::Grant { seen: None, row } => {
            let mut values = lease_values(row)?;
            values.push(key);
            (Action::GrantFirst, values)
        }
        LeaseChange::Grant { seen: Some(seen), row } => {
            let mut values = lease_values(row)?;
            values.push(key);
            values.extend(grant_condition(seen.fencing_token, seen.node));
            values.push(CqlValue::Uuid(seen.renewal));
            (Action::GrantNext, values)
        }
        LeaseChange::Renew { fencing_token, node, renewal } => {
            let mut values = vec![CqlValue::Uuid(*renewal), key];
            values.extend(grant_condition(*fencing_token, *node));
            (Action::Renew, values)
        }
        LeaseChange::Free { fencing_token, node, row } => {
            let mut values = lease_values(row)?;
            values.push(key);
            values.extend(grant_condition(*fencing_token, *node));
            (Action::Free, values)
        }
    })
}

/// Returns the lease columns in statement order.
fn lease_values(row: &LeaseRow) -> Result<Vec<CqlValue>, StoreError> {
    let too_long = |_| StoreError::new(StoreErrorKind::Refused, "the lease TTL exceeds 24 days");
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

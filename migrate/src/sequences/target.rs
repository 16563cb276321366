//! Scans target tables by token range to find IDs that were never reserved.

use std::sync::Arc;

use lamport_seq::__private::BoxFuture;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::response::query_result::QueryRowsResult;
use lamport_seq::store::cql::scylla::serialize::row::SerializeRow;
use lamport_seq::store::cql::scylla::statement::{Consistency, Statement};
use lamport_seq::store::cql::scylla::value::CqlValue;
use lamport_seq::{SequenceName, StoreHandle};

use super::Sequences;
use super::concurrent::run_concurrently;
use crate::direction::Direction;
use crate::error::Problem;
use crate::plan::Plan;
use crate::source::{SourceOptions, quoted};

/// Enough ranges that each query finishes well within the node's read timeout.
const TOKEN_RANGES: u16 = 1024;

/// A Cassandra column that stores IDs from a sequence, written as `orders=shop.orders.id`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The sequence that issues the column's IDs.
    pub sequence: SequenceName,
    keyspace: String,
    table: String,
    column: String,
}

impl Target {
    /// Parses `SEQUENCE=KEYSPACE.TABLE.COLUMN`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let usage =
            || "expected SEQUENCE=KEYSPACE.TABLE.COLUMN, such as orders=shop.orders.id".to_owned();
        let (sequence, path) = text.rsplit_once('=').ok_or_else(usage)?;
        let sequence = SequenceName::new(sequence).map_err(|error| error.to_string())?;
        let mut ranges = path.split('.').map(str::to_owned).filter(|range| !range.is_empty());
        match (ranges.next(), ranges.next(), ranges.next(), ranges.next()) {
            (Some(keyspace), Some(table), Some(column), None) => {
                Ok(Self { sequence, keyspace, table, column })
            }
            _ => Err(usage()),
        }
    }
}

/// The result of scanning a target table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Targeted {
    /// The sequence that issues the table's IDs.
    pub sequence: SequenceName,
    /// The last ID that the sequence has reserved.
    pub value: i64,
    /// The table's high-water mark, or `None` if it is empty.
    pub furthest: Option<i64>,
}

/// Checks that no target table contains an ID beyond its sequence's last reservation.
///
/// `session` must connect to the cluster that stores the sequences. Each table is scanned in full,
/// in 1,024 token ranges.
pub async fn verify_targets(
    targets: &[Target],
    plan: &Plan,
    session: &Arc<Session>,
    store: &StoreHandle,
    options: &SourceOptions,
) -> (Vec<Targeted>, Vec<Problem>) {
    let sequences = Sequences::new(store, options);
    let (mut verified, mut problems) = (Vec::new(), Vec::new());
    for target in targets {
        match sequences.check_target(target, plan, session).await {
            Ok(targeted) => verified.push(targeted),
            Err(problem) => problems.push(problem),
        }
    }
    (verified, problems)
}

impl Sequences {
    async fn check_target(
        &self,
        target: &Target,
        plan: &Plan,
        session: &Arc<Session>,
    ) -> Result<Targeted, Problem> {
        let name = &target.sequence;
        let planned = plan.sequences.iter().find(|planned| planned.name == *name);
        let planned = planned
            .ok_or_else(|| Problem::new(name, "the target's sequence is not in the plan"))?;
        let direction = planned.direction();
        let furthest = self.furthest(session, target, direction).await;
        let furthest = furthest.map_err(|problem| Problem::new(name, problem))?;
        // Read the sequence after the table, so that its value covers every row that was scanned.
        let info = self.catalog().get(name).await;
        let value = info.map_err(|error| Problem::from_store(name, &error))?.timestamp.value;
        if let Some(furthest) = furthest.filter(|id| direction.is_beyond(*id, value)) {
            let problem = format!(
                "the target table contains ID {furthest}, but only IDs up to {value} were reserved"
            );
            return Err(Problem::new(name, problem));
        }
        Ok(Targeted { sequence: name.clone(), value, furthest })
    }

    /// Returns the table's high-water mark, or `None` if it is empty.
    async fn furthest(
        &self,
        session: &Arc<Session>,
        target: &Target,
        direction: Direction,
    ) -> Result<Option<i64>, String> {
        let scan = Scan::prepare(session.clone(), target, direction).await?;
        let call = |range| {
            let scan = scan.clone();
            async move { scan.range(range).await }
        };
        let step = |done| self.progress("parts", done, TOKEN_RANGES.into());
        // Every error is fatal, because a partial scan proves nothing.
        let ranges = run_concurrently(0..TOKEN_RANGES, call, |_| true, step).await;
        let ranges: Vec<Option<i64>> = ranges.into_iter().flatten().collect::<Result<_, _>>()?;
        Ok(ranges.into_iter().flatten().reduce(|a, b| direction.furthest(a, b)))
    }
}

/// The query for the high-water mark of a token range.
#[derive(Clone)]
struct Scan {
    session: Arc<Session>,
    statement: Statement,
}

impl Scan {
    async fn prepare(
        session: Arc<Session>,
        target: &Target,
        direction: Direction,
    ) -> Result<Self, String> {
        let Target { keyspace, table, column, .. } = target;
        let columns = columns(&session, target).await?;
        if !columns.iter().any(|(name, ..)| name == column) {
            return Err(format!("column {keyspace}.{table}.{column} does not exist"));
        }
        let mut key: Vec<_> =
            columns.iter().filter(|(_, kind, _)| kind == "partition_key").collect();
        key.sort_by_key(|(_, _, position)| *position);
        let key = key.iter().map(|(name, ..)| quoted(name)).collect::<Vec<_>>().join(", ");
        let furthest = if direction.unit() > 0 { "max" } else { "min" };
        let (column, table) = (quoted(column), format!("{}.{}", quoted(keyspace), quoted(table)));
        let mut statement = Statement::new(format!(
            "SELECT {furthest}({column}) FROM {table} WHERE token({key}) > ? AND token({key}) <= ?"
        ));
        // QUORUM reads see every write that a quorum acknowledged.
        statement.set_consistency(Consistency::Quorum);
        statement.set_is_idempotent(true);
        Ok(Self { session, statement })
    }

    /// Returns the high-water mark of one token range, or `None` if it is empty.
    async fn range(&self, range: u16) -> Result<Option<i64>, String> {
        let bounds = (range_start(range), range_start(range + 1));
        let rows = rows(&self.session, self.statement.clone(), &bounds).await?;
        let (furthest,) = rows.first_row::<(Option<CqlValue>,)>().map_err(message)?;
        match furthest {
            None => Ok(None),
            Some(CqlValue::BigInt(id)) => Ok(Some(id)),
            Some(CqlValue::Int(id)) => Ok(Some(id.into())),
            Some(CqlValue::SmallInt(id)) => Ok(Some(id.into())),
            Some(CqlValue::TinyInt(id)) => Ok(Some(id.into())),
            Some(CqlValue::Varint(id)) => bigint(id.as_signed_bytes_be_slice()).map(Some),
            Some(other) => Err(format!("the target column is not an integer: {other:?}")),
        }
    }
}

/// Decodes a CQL `varint` that fits in an `i64`.
fn bigint(bytes: &[u8]) -> Result<i64, String> {
    let sign = if bytes.first().is_some_and(|byte| byte >> 7 == 1) { u8::MAX } else { 0 };
    let (more, last) = bytes.split_at(bytes.len().saturating_sub(8));
    let mut id = [sign; 8];
    id[8 - last.len()..].copy_from_slice(last);
    let fits = more.iter().all(|byte| *byte == sign) && (id[0] >> 7 == 1) == (sign == u8::MAX);
    if fits {
        Ok(i64::from_be_bytes(id))
    } else {
        Err("the target table contains an ID outside the bigint range".to_owned())
    }
}

/// Returns the name, kind and position of each column of the table.
async fn columns(session: &Session, target: &Target) -> Result<Vec<(String, String, i32)>, String> {
    let cql = "SELECT column_name, kind, position FROM system_schema.columns \
               WHERE keyspace_name = ? AND table_name = ?";
    let rows = rows(session, Statement::new(cql), &(&target.keyspace, &target.table)).await?;
    let rows = rows.rows::<(String, String, i32)>().map_err(message)?;
    rows.collect::<Result<_, _>>().map_err(message)
}

/// Runs a query. `values` is type-erased because the driver's generic request code is slow to
/// compile.
fn rows<'a>(
    session: &'a Session,
    statement: Statement,
    values: &'a (dyn SerializeRow + Sync),
) -> BoxFuture<'a, Result<QueryRowsResult, String>> {
    Box::pin(async move {
        let response = session.query_unpaged(statement, values).await.map_err(message)?;
        response.into_rows_result().map_err(message)
    })
}

/// Returns the exclusive lower bound of a token range.
fn range_start(range: u16) -> i64 {
    let width = (1_i128 << 64) / i128::from(TOKEN_RANGES);
    let range_start = i128::from(i64::MIN) + width * i128::from(range);
    i64::try_from(range_start).unwrap_or(i64::MAX)
}

fn message(error: impl std::fmt::Display) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_ranges_cover_the_ring() {
        assert_eq!(range_start(0), i64::MIN);
        assert_eq!(range_start(TOKEN_RANGES / 2), 0);
        assert_eq!(range_start(TOKEN_RANGES), i64::MAX);
        assert!((0..TOKEN_RANGES).all(|range| range_start(range) < range_start(range + 1)));
    }

    #[test]
    fn varints_of_any_length_are_decoded() {
        for id in [0, 1, -1, 127, 128, -128, -129, 1 << 40, i64::MAX, i64::MIN] {
            let all = i128::from(id).to_be_bytes();
            for length in 8..=16 {
                assert_eq!(bigint(&all[16 - length..]), Ok(id));
            }
        }
        assert_eq!(bigint(&[]), Ok(0));
        assert_eq!(bigint(&[0xff]), Ok(-1));
        assert_eq!(bigint(&[0, 0x80]), Ok(128));
        for beyond in [i128::from(i64::MAX) + 1, i128::from(i64::MIN) - 1] {
            assert!(bigint(&beyond.to_be_bytes()).is_err());
        }
    }

    #[test]
    fn target_requires_a_sequence_and_a_full_column_path() {
        let target = Target::parse("a=b=shop.orders.id").unwrap();
        assert_eq!((target.sequence.as_str(), target.keyspace.as_str()), ("a=b", "shop"));
        for text in ["", "orders", "orders=shop.orders", "orders=a.b.c.d", "=a.b.c", "orders=a..c"]
        {
            assert!(Target::parse(text).is_err(), "{text}");
        }
    }
}

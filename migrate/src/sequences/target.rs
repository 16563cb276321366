//! The furthest id in a table of the new side, found part by part of the token ring.

use std::sync::Arc;

use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::response::query_result::QueryRowsResult;
use lamport_seq::store::cql::scylla::serialize::row::SerializeRow;
use lamport_seq::store::cql::scylla::statement::{Consistency, Statement};
use lamport_seq::store::cql::scylla::value::CqlValue;
use lamport_seq::{BoxFuture, SequenceName, StoreHandle};

use super::Sequences;
use super::concurrent::each;
use crate::direction::Direction;
use crate::error::Problem;
use crate::plan::Plan;
use crate::source::{SourceOptions, quoted};

/// Into how many parts a table is cut, so that each is read well within a node's own timeout.
const PARTS: u16 = 1024;

/// A column that takes ids of a sequence, as in `orders=shop.orders.id`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The sequence that its ids come from.
    pub sequence: SequenceName,
    keyspace: String,
    table: String,
    column: String,
}

impl Target {
    /// Reads `SEQUENCE=KEYSPACE.TABLE.COLUMN`; the error says how it is written.
    pub fn parse(text: &str) -> Result<Self, String> {
        let form =
            || "write SEQUENCE=KEYSPACE.TABLE.COLUMN, as in orders=shop.orders.id".to_owned();
        let (sequence, path) = text.rsplit_once('=').ok_or_else(form)?;
        let sequence = SequenceName::new(sequence).map_err(|error| error.to_string())?;
        let mut parts = path.split('.').map(str::to_owned).filter(|part| !part.is_empty());
        match (parts.next(), parts.next(), parts.next(), parts.next()) {
            (Some(keyspace), Some(table), Some(column), None) => {
                Ok(Self { sequence, keyspace, table, column })
            }
            _ => Err(form()),
        }
    }
}

/// How far the ids in a table of the new side have come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Targeted {
    /// The sequence that they come from.
    pub sequence: SequenceName,
    /// The last id that it has reserved.
    pub value: i64,
    /// The furthest id in the table; `None` if it is empty.
    pub furthest: Option<i64>,
}

/// Reads tables of the new side as a whole: no id in them may lie beyond what its sequence has reserved.
///
/// `session` is one on the cluster that the sequences live in. Each table is read in 1024 parts.
pub async fn verify_targets(
    targets: &[Target],
    plan: &Plan,
    session: &Arc<Session>,
    store: &StoreHandle,
    options: &SourceOptions,
) -> (Vec<Targeted>, Vec<Problem>) {
    let sequences = Sequences::new(store, options);
    let (mut right, mut problems) = (Vec::new(), Vec::new());
    for target in targets {
        match sequences.check_target(target, plan, session).await {
            Ok(targeted) => right.push(targeted),
            Err(problem) => problems.push(problem),
        }
    }
    (right, problems)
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
            .ok_or_else(|| Problem::new(name, "it is a target, and the plan does not know it"))?;
        let direction = planned.direction();
        let furthest = self.furthest(session, target, direction).await;
        let furthest = furthest.map_err(|problem| Problem::new(name, problem))?;
        // Read after the table: it only goes on.
        let info = self.catalog().get(name).await;
        let value = info.map_err(|error| Problem::from_store(name, &error))?.timestamp.value;
        if let Some(furthest) = furthest.filter(|id| direction.is_beyond(*id, value)) {
            let problem =
                format!("its table holds id {furthest}, and only ids up to {value} were reserved");
            return Err(Problem::new(name, problem));
        }
        Ok(Targeted { sequence: name.clone(), value, furthest })
    }

    /// The furthest id in a table; `None` if it is empty.
    async fn furthest(
        &self,
        session: &Arc<Session>,
        target: &Target,
        direction: Direction,
    ) -> Result<Option<i64>, String> {
        let scan = Scan::prepare(session.clone(), target, direction).await?;
        let call = |part| {
            let scan = scan.clone();
            async move { scan.part(part).await }
        };
        let step = |done| self.progress("parts", done, PARTS.into());
        // A part that can't be read leaves the others worthless.
        let parts = each(0..PARTS, call, |_| true, step).await;
        let parts: Vec<Option<i64>> = parts.into_iter().flatten().collect::<Result<_, _>>()?;
        Ok(parts.into_iter().flatten().reduce(|a, b| direction.furthest(a, b)))
    }
}

/// A table that is ready to be read.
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
            return Err(format!("there is no column {keyspace}.{table}.{column}"));
        }
        let mut key: Vec<_> =
            columns.iter().filter(|(_, kind, _)| kind == "partition_key").collect();
        key.sort_by_key(|(_, _, position)| *position);
        let key = key.iter().map(|(name, ..)| quoted(name)).collect::<Vec<_>>().join(", ");
        let furthest = if direction.unit() > 0 { "max" } else { "min" };
        let (column, place) = (quoted(column), format!("{}.{}", quoted(keyspace), quoted(table)));
        let mut statement = Statement::new(format!(
            "SELECT {furthest}({column}) FROM {place} WHERE token({key}) > ? AND token({key}) <= ?"
        ));
        // What a majority has acknowledged is seen.
        statement.set_consistency(Consistency::Quorum);
        statement.set_is_idempotent(true);
        Ok(Self { session, statement })
    }

    /// The furthest id in one of the [`PARTS`]; `None` if it is empty.
    async fn part(&self, part: u16) -> Result<Option<i64>, String> {
        let bounds = (border(part), border(part + 1));
        let rows = rows(&self.session, self.statement.clone(), &bounds).await?;
        let (furthest,) = rows.first_row::<(Option<CqlValue>,)>().map_err(told)?;
        match furthest {
            None => Ok(None),
            Some(CqlValue::BigInt(id)) => Ok(Some(id)),
            Some(CqlValue::Int(id)) => Ok(Some(id.into())),
            Some(CqlValue::SmallInt(id)) => Ok(Some(id.into())),
            Some(CqlValue::TinyInt(id)) => Ok(Some(id.into())),
            Some(CqlValue::Varint(id)) => bigint(id.as_signed_bytes_be_slice()).map(Some),
            Some(other) => Err(format!("its ids are no whole numbers: {other:?}")),
        }
    }
}

/// A whole number of any length, if a bigint can hold it.
fn bigint(bytes: &[u8]) -> Result<i64, String> {
    let sign = if bytes.first().is_some_and(|byte| byte >> 7 == 1) { u8::MAX } else { 0 };
    let (more, last) = bytes.split_at(bytes.len().saturating_sub(8));
    let mut id = [sign; 8];
    id[8 - last.len()..].copy_from_slice(last);
    let fits = more.iter().all(|byte| *byte == sign) && (id[0] >> 7 == 1) == (sign == u8::MAX);
    if fits {
        Ok(i64::from_be_bytes(id))
    } else {
        Err("it holds an id that no bigint can".to_owned())
    }
}

/// Name, kind and position of each.
async fn columns(session: &Session, target: &Target) -> Result<Vec<(String, String, i32)>, String> {
    let cql = "SELECT column_name, kind, position FROM system_schema.columns \
               WHERE keyspace_name = ? AND table_name = ?";
    let rows = rows(session, Statement::new(cql), &(&target.keyspace, &target.table)).await?;
    let rows = rows.rows::<(String, String, i32)>().map_err(told)?;
    rows.collect::<Result<_, _>>().map_err(told)
}

/// It knows no type of values: the driver's requests take long to compile for each.
fn rows<'a>(
    session: &'a Session,
    statement: Statement,
    values: &'a (dyn SerializeRow + Sync),
) -> BoxFuture<'a, Result<QueryRowsResult, String>> {
    Box::pin(async move {
        let answer = session.query_unpaged(statement, values).await.map_err(told)?;
        answer.into_rows_result().map_err(told)
    })
}

/// Where a part begins: the ring's tokens are all bigints.
fn border(part: u16) -> i64 {
    let width = (1_i128 << 64) / i128::from(PARTS);
    let border = i128::from(i64::MIN) + width * i128::from(part);
    i64::try_from(border).unwrap_or(i64::MAX)
}

fn told(error: impl std::fmt::Display) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_are_the_whole_ring() {
        assert_eq!(border(0), i64::MIN);
        assert_eq!(border(PARTS / 2), 0);
        assert_eq!(border(PARTS), i64::MAX);
        assert!((0..PARTS).all(|part| border(part) < border(part + 1)));
    }

    /// Every bigint, with as few bytes as it takes, and with more.
    #[test]
    fn a_whole_number_of_any_length_is_read() {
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
    fn a_target_names_a_sequence_and_a_column() {
        let target = Target::parse("a=b=shop.orders.id").unwrap();
        assert_eq!((target.sequence.as_str(), target.keyspace.as_str()), ("a=b", "shop"));
        for text in ["", "orders", "orders=shop.orders", "orders=a.b.c.d", "=a.b.c", "orders=a..c"]
        {
            assert!(Target::parse(text).is_err(), "{text}");
        }
    }
}

//! A column that takes ids, and where they come from.

use sqlx::postgres::PgRow;

use super::default::is_call;
use super::trigger::Trigger;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::survey::{CLOCK, REFUSES};
use crate::source::written::Value;
use crate::source::{self, Found, quoted};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply, dotted};

pub(super) struct Column {
    pub(super) path: ColumnPath,
    /// What fits into it; `None`: it does not hold whole numbers.
    pub(super) bounds: Option<(i64, i64)>,
    /// Whether it holds them as text.
    is_text: bool,
    kind: String,
    is_indexed: bool,
    pub(super) sequence: Option<CounterPath>,
    /// Whether its default is the id of a row elsewhere.
    is_copied: bool,
    /// What makes its ids, where that is not the sequence alone.
    pub(super) maker: Option<Maker>,
    /// What a person should know of it if it refuses rows that bring an id.
    pub(super) refusal: Option<String>,
    /// The trigger that brings ids to it, the table that it is on, and where they come from.
    pub(super) bringer: Option<(String, [String; 2], Value)>,
}

/// What makes ids besides a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Maker {
    /// The database, whatever its applications do: says what there.
    Database(String),
    /// Rows bring their ids.
    Application,
}

impl Column {
    pub(super) fn new(row: &PgRow, triggers: &[Trigger]) -> Result<Self, Error> {
        let path: ColumnPath = [get(row, 0)?, get(row, 1)?, get(row, 2)?];
        let kind: String = get(row, 3)?;
        let (schema, name): (Option<String>, Option<String>) = (get(row, 5)?, get(row, 6)?);
        // None for an identity.
        let expression: Option<&str> = get(row, 7)?;
        let trigger = triggers.iter().find(|trigger| trigger.may_make(&path));
        let maker = match (trigger, expression) {
            (Some(Trigger { name, .. }), _) => Some(Maker::Database(format!(
                "the trigger {name} may set its ids, and change those that rows bring"
            ))),
            (None, Some(default)) if default.contains('(') => (!is_call("nextval", default))
                .then(|| Maker::Database(format!("its ids are made by {default}{CLOCK}"))),
            // The server itself asks the sequence for each row.
            _ if get(row, 8)? => None,
            _ => Some(Maker::Application),
        };
        // A text is an id only where a sequence alone makes it.
        let digits = maker.is_none().then(|| digits_of(&kind)).flatten();
        let brings = |own: &Trigger| {
            let value = own.value_of(&path).filter(|value| *value > Value::Own)?;
            Some((own.name.clone(), own.table.clone(), value))
        };
        let bringer = triggers.iter().filter_map(brings).max_by_key(|(.., value)| *value);
        let bringer = bringer.filter(|_| trigger.is_none());
        let refuses: bool = get(row, 11)?;
        Ok(Self {
            refusal: refuses.then(|| refusal(&path)),
            path,
            bounds: bounds_of(&kind).or_else(|| digits.map(within)),
            is_text: digits.is_some(),
            kind,
            is_indexed: get(row, 4)?,
            sequence: schema.zip(name).map(|(schema, name)| [schema, name]),
            is_copied: expression.is_some_and(|default| is_call("currval", default)),
            maker,
            bringer,
        })
    }

    /// Whether a sequence feeds the table that the bringer of its ids is on, too. `all`: the
    /// columns of the source.
    pub(super) fn shares_ids(&self, all: &[Self]) -> bool {
        let bringer = self.bringer.as_ref().map(|(_, from, _)| &from[..]);
        let mut theirs = all.iter().filter(|other| Some(&other.path[..2]) == bringer);
        self.sequence.is_some() && theirs.any(|other| other.sequence == self.sequence)
    }

    /// Whether new ids come into being here.
    pub(super) fn takes_ids(&self) -> bool {
        self.bounds.is_some() && !self.is_copied
    }

    /// What a person should know of it.
    pub(super) fn remark(&self) -> Option<String> {
        let path = dotted(&self.path);
        if self.is_copied {
            return Some(format!("{path} takes over its ids by currval, and needs no sequence"));
        }
        if self.bounds.is_none() {
            return Some(format!("{path} is {}: only the counter tells how far it is", self.kind));
        }
        if self.is_text {
            return Some(format!(
                "{path} is {}: every reading goes through the whole table",
                self.kind
            ));
        }
        if let Some(maker) = &self.maker {
            let maker = match maker {
                Maker::Database(maker) => maker,
                Maker::Application => "an application makes its ids",
            };
            return Some(format!("{path}: {maker}, {REFUSES}"));
        }
        (!self.is_indexed)
            .then(|| format!("{path} has no index: every reading goes through the whole table"))
    }

    /// A key that no sequence is known for.
    pub(super) fn found(self) -> Option<Found> {
        let bounds = self.bounds?;
        let mut remarks: Vec<String> = self.remark().into_iter().collect();
        remarks.push(
            "ids of deleted rows above its largest are not known; if it needs no sequence, as \
             where it repeats the ids of another table, name it in `ignored`"
                .to_owned(),
        );
        let is_explicit = matches!(self.maker, Some(Maker::Application));
        let supply = Supply::of(self.path);
        Some(Found { supply, increment_by: 1, fence: Fence::Table, is_explicit, bounds, remarks })
    }
}

fn refusal(path: &ColumnPath) -> String {
    let [schema, table, column] = path.each_ref().map(|name| quoted(name));
    format!(
        "{} is GENERATED ALWAYS, and refuses rows that bring an id of the new side: before they \
         come, ALTER TABLE {schema}.{table} ALTER {column} SET GENERATED BY DEFAULT, or write \
         OVERRIDING SYSTEM VALUE into each INSERT",
        dotted(path)
    )
}

/// What fits into a column; `None`: it does not hold whole numbers.
pub(super) fn bounds_of(kind: &str) -> Option<(i64, i64)> {
    match kind {
        "numeric" => Some((i64::MIN, i64::MAX)),
        _ => source::bounds_of(kind).or_else(|| {
            let digits = kind.strip_prefix("numeric(")?.strip_suffix(",0)")?.parse().ok()?;
            Some(within(digits))
        }),
    }
}

/// How many digits fit into a text; `None`: it is none.
fn digits_of(kind: &str) -> Option<u32> {
    match kind {
        "text" | "character varying" => Some(u32::MAX),
        _ => {
            let length =
                kind.strip_prefix("character varying(").or(kind.strip_prefix("character("));
            length?.strip_suffix(')')?.parse().ok()
        }
    }
}

fn within(digits: u32) -> (i64, i64) {
    let last = 10_i64.checked_pow(digits).map_or(i64::MAX, |end| end - 1);
    (-last, last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_have_their_bounds() {
        assert_eq!(bounds_of("smallint"), Some((-32_768, 32_767)));
        assert_eq!(bounds_of("numeric(5,0)"), Some((-99_999, 99_999)));
        assert_eq!(bounds_of("numeric(18,0)").unwrap().1, 999_999_999_999_999_999);
        assert_eq!(bounds_of("numeric(38,0)").unwrap().1, i64::MAX);
        for (kind, digits) in
            [("text", Some(u32::MAX)), ("character varying(8)", Some(8)), ("uuid", None)]
        {
            assert_eq!(digits_of(kind), digits, "{kind}");
        }
        for kind in ["numeric(10,2)", "text", "uuid", "numeric(x,0)"] {
            assert_eq!(bounds_of(kind), None, "{kind}");
        }
    }
}

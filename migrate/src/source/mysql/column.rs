//! A column that takes ids, and what makes them.

use sqlx::mysql::MySqlRow;

use super::dialect::quoted;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::survey::{BROUGHT, CLOCK, REFUSES};
use crate::source::{Found, Survey};
use crate::supply::{Fence, Supply};

pub(super) struct Column {
    pub(super) table: String,
    pub(super) name: String,
    kind: String,
    /// Whether its table has a counter for it.
    pub(super) is_counted: bool,
    /// Whether the table's primary key has it.
    pub(super) is_key: bool,
    default: Option<String>,
}

impl Column {
    pub(super) fn new(row: &MySqlRow) -> Result<Self, Error> {
        let (counted, key): (String, String) = (get(row, 3)?, get(row, 4)?);
        Ok(Self {
            table: get(row, 0)?,
            name: get(row, 1)?,
            kind: get(row, 2)?,
            is_counted: counted == "1",
            is_key: key == "1",
            default: get(row, 5)?,
        })
    }

    /// Whether its default asks a sequence object: any, or this one.
    pub(super) fn asks(&self, sequence: Option<&str>) -> bool {
        let end = sequence.map(|name| format!("{})", quoted(name))).unwrap_or_default();
        let default = self.default.as_deref().unwrap_or_default();
        default.contains("nextval(") && default.contains(&end)
    }

    /// Its default, if that asks a sequence object: columns with the same one share their ids.
    pub(super) fn sequences(&self) -> Option<&str> {
        self.default.as_deref().filter(|_| self.asks(None))
    }

    /// The sequence object that its default asks, as it stands in SQL.
    pub(super) fn sequence(&self) -> Option<&str> {
        let (_, rest) = self.sequences()?.split_once("nextval(")?;
        rest.split_once(')').map(|(sequence, _)| sequence)
    }

    pub(super) fn holds_numbers(&self) -> bool {
        bounds_of(&self.kind).is_some()
    }

    pub(super) fn supply(&self, database: &str) -> Supply {
        Supply::of([database.to_owned(), self.table.clone(), self.name.clone()])
    }

    /// `engine`: that of its table, if it has no transactions. `maker`: what makes its ids, if the
    /// table's counter does not.
    pub(super) fn add(
        &self,
        survey: &mut Survey,
        database: &str,
        is_indexed: bool,
        engine: Option<&str>,
        maker: Option<String>,
    ) {
        let supply = self.supply(database);
        let path = supply.to_string();
        let Some(bounds) = bounds_of(&self.kind) else {
            if self.is_counted || self.asks(None) {
                let problem = format!(
                    "takes ids as {}, and only whole numbers can be followed: change its type, or \
                     name it in `ignored` and see to it yourself",
                    self.kind
                );
                survey.unclear.push((supply, problem));
            }
            return;
        };
        let mut remarks = Vec::new();
        if !is_indexed {
            remarks.push(format!(
                "{path} begins no index: every reading goes through the whole table"
            ));
        }
        if let Some(engine) = engine {
            let table = format!("{}.{}", quoted(database), quoted(&self.table));
            remarks.push(format!(
                "{engine} keeps a row that a trigger refuses, so {path} can't be fenced: ALTER \
                 TABLE {table} ENGINE = InnoDB"
            ));
        }
        let default = self.default.as_ref().filter(|default| default.contains('('));
        let maker = maker
            .or_else(|| default.map(|default| format!("its ids are made by {default}{CLOCK}")));
        let is_explicit = maker.is_none() && !self.is_counted;
        let fence = if self.is_counted && maker.is_none() { Fence::Counter } else { Fence::Table };
        match maker {
            Some(maker) => remarks.push(format!("{path}: {maker}, {REFUSES}")),
            None if self.is_counted => {}
            None => remarks.push(format!("{path}: {BROUGHT}")),
        }
        survey.found.push(Found { supply, increment_by: 1, fence, is_explicit, bounds, remarks });
    }
}

/// What fits into a column, as far as a bigint goes; `None`: it does not hold whole numbers.
fn bounds_of(kind: &str) -> Option<(i64, i64)> {
    let word = kind.split(['(', ' ']).next().unwrap_or_default();
    let bits = match word {
        "tinyint" => 8,
        "smallint" => 16,
        "mediumint" => 24,
        "int" => 32,
        "bigint" => 64,
        "decimal" => {
            let (digits, rest) = kind.strip_prefix("decimal(")?.split_once(",0)")?;
            let end = 10_i64.checked_pow(digits.parse().ok()?).map_or(i64::MAX, |end| end - 1);
            return Some((if rest.contains("unsigned") { 0 } else { -end }, end));
        }
        _ => return None,
    };
    let signed = i64::MAX >> (64 - bits);
    Some(match kind.contains("unsigned") {
        true if bits < 64 => (0, signed * 2 + 1),
        true => (0, i64::MAX),
        false => (-signed - 1, signed),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_width_has_its_bounds() {
        assert_eq!(bounds_of("tinyint(4)"), Some((-128, 127)));
        assert_eq!(bounds_of("tinyint(3) unsigned"), Some((0, 255)));
        assert_eq!(bounds_of("smallint unsigned"), Some((0, 65_535)));
        assert_eq!(bounds_of("mediumint"), Some((-8_388_608, 8_388_607)));
        assert_eq!(bounds_of("int(10) unsigned zerofill"), Some((0, 4_294_967_295)));
        assert_eq!(bounds_of("int"), Some((-2_147_483_648, 2_147_483_647)));
        assert_eq!(bounds_of("bigint(20)"), Some((i64::MIN, i64::MAX)));
        assert_eq!(bounds_of("bigint unsigned"), Some((0, i64::MAX)));
        assert_eq!(bounds_of("decimal(5,0)"), Some((-99_999, 99_999)));
        assert_eq!(bounds_of("decimal(20,0) unsigned"), Some((0, i64::MAX)));
        assert_eq!(bounds_of("decimal(10,2)"), None);
        assert_eq!(bounds_of("double"), None);
    }
}

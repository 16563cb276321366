//! Classifies a MySQL or MariaDB column by how its IDs are generated.
//!
//! The result is a supply, with notes for the operator to review.

use super::dialect::quoted;
use super::{MySql, literal};
use crate::error::{EntryError, Error};
use crate::source::connection::get;
use crate::source::survey::Generator;
use crate::source::{Feed, Found};
use crate::supply::{ColumnPath, CounterPath, Supply};

pub(super) struct Column {
    pub(super) table: String,
    pub(super) name: String,
    kind: String,
    pub(super) is_auto_increment: bool,
    /// Whether the column is part of the primary key.
    pub(super) is_key: bool,
    pub(super) default: String,
}

impl Column {
    /// The fields of `information_schema.COLUMNS` that [`Column::new`] takes.
    pub(super) const FIELDS: [&str; 6] =
        ["TABLE_NAME", "COLUMN_NAME", "COLUMN_TYPE", "EXTRA", "COLUMN_KEY", "COLUMN_DEFAULT"];

    pub(super) fn new([table, name, kind, extra, key, default]: [String; 6]) -> Self {
        let is_auto_increment = extra.to_lowercase().contains("auto_increment");
        Self { table, name, kind, is_auto_increment, is_key: key == "PRI", default }
    }

    /// Returns the sequence object that the default calls, if it calls exactly one.
    pub(super) fn sequence(&self) -> Option<CounterPath> {
        let (_, rest) = self.default.split_once("nextval(`")?;
        let (path, rest) = rest.split_once("`)")?;
        let (database, name) = path.split_once("`.`").filter(|_| !rest.contains("nextval("))?;
        Some([database, name].map(|part| part.replace("``", "`")))
    }

    /// Returns whether the default is a call of a sequence and nothing else.
    fn is_plain_call(&self) -> bool {
        let call =
            |path: CounterPath| format!("nextval({})", path.map(|own| quoted(&own)).join("."));
        self.sequence().is_some_and(|path| self.default == call(path))
    }

    pub(super) fn is_integer(&self) -> bool {
        bounds_of(&self.kind).is_some()
    }

    pub(super) fn supply(&self, database: &str) -> Supply {
        Supply::of([database.to_owned(), self.table.clone(), self.name.clone()])
    }

    /// Describes the column's supply, or says why its type is unsupported. `engine` is given only
    /// if the table is non-transactional.
    ///
    /// `has_period` is whether the table has a MariaDB application-time period.
    pub(super) fn found(
        &self,
        database: &str,
        is_indexed: bool,
        engine: Option<&str>,
        has_period: bool,
    ) -> Result<Found, EntryError> {
        let bounds = bounds_of(&self.kind).ok_or_else(|| {
            format!(
                "has type {}, but only integers are supported: change the type, or list it in \
                 `ignored` and migrate it manually",
                self.kind
            )
        })?;

        // An ordinary `AUTO_INCREMENT` column has no generator besides its counter. A parenthesis
        // marks a default that is an expression rather than a constant.
        let generator = if has_period {
            Some(Generator::Database("updating part of a period generates new IDs".to_owned()))
        } else if self.default.contains('(') {
            Some(Generator::expression(&self.default))
        } else {
            (!self.is_auto_increment).then_some(Generator::Application)
        };

        let supply = self.supply(database);
        let mut found = Found::column(&supply.columns[0], bounds, generator.as_ref());
        if self.is_auto_increment || self.is_plain_call() {
            found.feed = Feed::Counter;
        }
        // A default that only calls a sequence was classified as an expression above, but it stores
        // the sequence's values unchanged.
        if self.is_plain_call() {
            found.remarks.clear();
            found.is_computed = has_period;
        }

        if !is_indexed {
            found
                .remarks
                .push(format!("no index starts with {supply}: every step scans the whole table"));
        }
        if let Some(engine) = engine {
            let table = format!("{}.{}", quoted(database), quoted(&self.table));
            found.remarks.push(format!(
                "{engine} keeps rows that a trigger rejects, so {supply} cannot be fenced: ALTER \
                 TABLE {table} ENGINE = InnoDB"
            ));
        }
        Ok(found)
    }
}

impl MySql {
    /// Returns the type of a column, as `ALTER TABLE` needs it.
    pub(in crate::source) async fn column_type(
        &mut self,
        path: &ColumnPath,
    ) -> Result<String, Error> {
        let [database, table, column] = path.each_ref().map(|name| literal(name));
        let sql = format!(
            "SELECT CAST(COLUMN_TYPE AS CHAR) FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = \
             {database} AND TABLE_NAME = {table} AND COLUMN_NAME = {column}"
        );
        get(&self.row(&sql).await?, 0)
    }
}

/// Returns the range of an integer type, clamped to a bigint, or `None` for any other type.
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
    if !kind.contains("unsigned") {
        return Some((-signed - 1, signed));
    }
    Some((0, if bits < 64 { signed * 2 + 1 } else { i64::MAX }))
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

//! Finds the copies of a table fence that `CREATE TABLE ... LIKE`, detaching a partition or logical
//! replication leave on other tables.
//!
//! A table fence is a `CHECK` constraint that has the boundary in its name. A copy keeps rejecting
//! the IDs beyond that boundary after the original has been moved or removed.

use lamport_seq::__private::boxed;

use super::check::{boundary_in_name, drop_constraint};
use super::{Postgres, literal, path};
use crate::error::Error;
use crate::source::connection::get;
use crate::source::quoted;
use crate::supply::{ColumnPath, Supply, dotted};

/// The fences that other tables have on a column of the same name. A copy is certainly ours if its
/// column takes IDs from the same sequence, or is in a child table with no generator of its own.
/// `{column}` stands for the condition that selects the fenced column.
const COPIES: &str = "
WITH RECURSIVE tree AS (
    SELECT oid FROM own UNION SELECT inhrelid FROM pg_inherits, tree WHERE inhparent = tree.oid
), own AS (
    SELECT attrelid AS oid, attname, (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
        WHERE adrelid = attrelid AND adnum = attnum) AS expression
    FROM pg_attribute WHERE {column}
)
SELECT ARRAY[n.nspname, t.relname, a.attname]::text[] AS path, c.conname::text AS name,
    (a.attidentity = '' AND CASE WHEN t.oid IN (SELECT oid FROM tree)
        THEN d.oid IS NULL OR pg_get_expr(d.adbin, d.adrelid) = own.expression
        ELSE pg_get_expr(d.adbin, d.adrelid) = own.expression
            AND own.expression LIKE 'nextval(%' END) IS TRUE AS is_ours,
    c.conname IN (SELECT conname FROM pg_constraint WHERE conrelid = own.oid) AS has_same_name
FROM own, pg_constraint c
JOIN pg_class t ON t.oid = c.conrelid
JOIN pg_namespace n ON n.oid = t.relnamespace
JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum = c.conkey[1]
LEFT JOIN pg_attrdef d ON d.adrelid = t.oid AND d.adnum = a.attnum
WHERE c.contype = 'c' AND c.conislocal AND c.conname ~ '^lseq_(fence|sealed)_-?[0-9]+_'
  AND t.oid <> own.oid AND a.attname = own.attname AND t.relpersistence <> 't'
ORDER BY t.oid";

struct CopiedFence {
    column: ColumnPath,
    name: String,
    is_ours: bool,
    has_same_name: bool,
}

impl Postgres {
    #[boxed]
    async fn copies(
        &mut self,
        [schema, table, column]: &ColumnPath,
    ) -> Result<Vec<CopiedFence>, Error> {
        let condition = format!(
            "attrelid = {}::regclass AND attname = {}",
            literal(&path([schema, table])),
            literal(column)
        );
        let sql = COPIES.replace("{column}", &condition);

        let mut copies = Vec::new();
        for row in self.rows(&sql).await? {
            copies.push(CopiedFence {
                column: get(&row, "path")?,
                name: get(&row, "name")?,
                is_ours: get(&row, "is_ours")?,
                has_same_name: get(&row, "has_same_name")?,
            });
        }
        Ok(copies)
    }

    /// Returns the statements that drop our copies of a column's fence, outside its plan entry.
    pub(super) async fn drop_copies(
        &mut self,
        column: &ColumnPath,
        supply: &Supply,
    ) -> Result<Vec<String>, Error> {
        let copies = self.copies(column).await?.into_iter();
        let ours = copies.filter(|copy| copy.is_ours && !supply.columns.contains(&copy.column));
        // Several columns of an entry can find the same copy.
        let drop = |CopiedFence { column: [schema, table, _], name, .. }| {
            format!(
                "ALTER TABLE {} DROP CONSTRAINT IF EXISTS {}",
                path([&schema, &table]),
                quoted(&name)
            )
        };
        Ok(ours.map(drop).collect())
    }

    /// Returns warnings about copies of a column's fence that a step cannot remove, because they
    /// may belong to another plan or be on a replication subscriber.
    ///
    /// `boundaries` are all that the entry has had, and `is_planned` tells whether a column is in
    /// this plan. Copies that are certainly ours need no warning, because the step drops them.
    pub(in crate::source) async fn other_copies(
        &mut self,
        column: &ColumnPath,
        boundaries: &[i64],
        is_planned: impl Fn(&ColumnPath) -> bool,
    ) -> Result<Vec<String>, Error> {
        let mut warnings = Vec::new();
        for CopiedFence { column: other, name, is_ours, has_same_name } in
            self.copies(column).await?
        {
            let is_alike = has_same_name
                || boundary_in_name(&name).is_some_and(|boundary| boundaries.contains(&boundary));
            if is_alike && !is_ours && !is_planned(&other) {
                warnings.push(format!(
                    "{} may have a copy of its fence, which this step leaves as it is. Unless that \
                     table is in another plan, run {}",
                    dotted(&other[..2]),
                    drop_constraint(&other, &name)
                ));
            }
        }

        let [schema, table, _] = column.each_ref().map(|name| literal(name));
        let sql = format!(
            "SELECT FROM pg_publication_tables WHERE schemaname = {schema} AND tablename = {table}"
        );
        if !self.rows(&sql).await?.is_empty() {
            warnings.push(
                "the table is published, and a subscriber that copied its schema stops at the \
                 first ID beyond the boundary: drop the lseq_fence_ constraint there"
                    .to_owned(),
            );
        }
        Ok(warnings)
    }
}

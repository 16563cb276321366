//! Reads the partition bounds and constraints that limit a column's IDs.

use super::{is_text, literal, path};
use crate::supply::ColumnPath;

/// Returns a query for the conditions that an ID in this column must meet. Each row has a
/// description, `name`, and the condition, `sql`.
///
/// Each `CHECK` constraint on the column alone gives one row, except for our fences. The partitions
/// together give another: the query collects the range bounds on the way to each leaf partition,
/// and an ID must fit one leaf. A text column gives no rows.
pub(super) fn query([schema, table, name]: &ColumnPath) -> String {
    let path = path([schema, table]);
    let is_text = is_text(&path, name);
    let table = literal(&path);
    let column = literal(name);

    let column_number = |table: &str| {
        format!("(SELECT attnum FROM pg_attribute WHERE attrelid = {table} AND attname = {column})")
    };
    // This turns a partition's `FROM (10)` into ` AND id >= 10`. Without such a number it yields
    // NULL, which `concat` skips.
    let bound = |keyword: &str, operator: &str| {
        format!(
            "' AND ' || quote_ident({column}) || ' {operator} ' || (SELECT \
             substring(pg_get_expr(relpartbound, oid) FROM '{keyword} [(]''?(-?[0-9]+)') FROM \
             pg_class WHERE oid = inhrelid)"
        )
    };

    format!(
        "WITH RECURSIVE tree (id, sql) AS (
             SELECT {table}::regclass::oid, 'true'::text
             UNION ALL
             SELECT inhrelid, CASE WHEN partattrs[0] = {} THEN concat(sql, {}, {}) ELSE sql END
                 COLLATE \"default\"
             FROM tree JOIN pg_partitioned_table ON partrelid = id JOIN pg_inherits ON inhparent = id
         ), limits (name, sql) AS (
             SELECT 'its partition bounds', string_agg(DISTINCT sql, ' OR ') FROM tree
             WHERE id NOT IN (SELECT partrelid FROM pg_partitioned_table)
             UNION ALL
             SELECT 'constraint ' || conname, pg_get_expr(conbin, conrelid) FROM pg_constraint
             WHERE conrelid = {table}::regclass AND contype = 'c' AND conkey = ARRAY[{}]
                 AND conname !~ '^lseq_(fence|sealed)_'
         )
         SELECT name, sql FROM limits WHERE sql <> 'true' AND NOT {is_text}",
        column_number("id"),
        bound("FROM", ">="),
        bound("TO", "<"),
        column_number("conrelid"),
    )
}

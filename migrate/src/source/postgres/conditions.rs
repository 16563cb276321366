//! Reads the partition bounds and constraints that limit a column's IDs.

use super::{is_text, literal, path};
use crate::supply::ColumnPath;

/// Returns the query for the description and the SQL of each limit. A row must fit in one leaf
/// partition. Levels that are not partitioned by ranges of the column accept every ID.
pub(super) fn query([schema, table, name]: &ColumnPath) -> String {
    let path = path([schema, table]);
    let is_text = is_text(&path, name);
    let table = literal(&path);
    let column = literal(name);

    let number = |table: &str| {
        format!("(SELECT attnum FROM pg_attribute WHERE attrelid = {table} AND attname = {column})")
    };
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
        number("id"),
        bound("FROM", ">="),
        bound("TO", "<"),
        number("conrelid"),
    )
}

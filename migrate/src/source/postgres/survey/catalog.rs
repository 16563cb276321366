//! Catalog queries for sequences and ID columns. They contain no backslashes, whose meaning depends
//! on `standard_conforming_strings`.

/// All sequences except temporary ones and those of extensions.
pub(super) const SEQUENCES: &str = "
SELECT ARRAY[n.nspname, s.relname]::text[] AS path, q.seqincrement AS increment,
    q.seqcycle AS cycles, q.seqtypid::regtype::text AS kind,
    CASE WHEN q.seqincrement > 0 THEN q.seqmax ELSE q.seqmin END AS bound,
    (SELECT (pg_identify_object_as_address(d.refclassid, d.refobjid, d.refobjsubid)).object_names
     FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = s.oid
       AND d.refobjsubid > 0 AND d.deptype = 'a' LIMIT 1) AS owner
FROM pg_sequence q
JOIN pg_class s ON s.oid = q.seqrelid
JOIN pg_namespace n ON n.oid = s.relnamespace
WHERE s.relpersistence <> 't'
  AND NOT EXISTS (SELECT FROM pg_depend e
      WHERE e.classid = 'pg_class'::regclass AND e.objid = s.oid AND e.deptype = 'e')
ORDER BY path";

/// Every ID column, once for each sequence that feeds it. A partition's column is reported as that
/// of its root table.
///
/// - `direct`: identity columns, and defaults of columns or domains that call a sequence, including
///   those that name it as text and so record no dependency.
/// - `owned`: columns that own a sequence, which does not prove that they use it.
/// - `coded`: columns that stored code fills from a sequence, or may fill if they are in a unique
///   index. `{coded}` stands for the rows that the analysis supplies.
/// - `others`: columns with no known sequence: keys (ignoring partitioning columns), view columns
///   whose default is a call, defaults that reach `nextval` indirectly, and defaults that override
///   a parent table's sequence.
/// - `derived`: foreign keys that generate no IDs of their own.
/// - `passthrough`: views, with the sequences of the columns they select.
pub(super) const COLUMNS: &str = "
WITH RECURSIVE domains AS (
    SELECT oid AS domain, typbasetype AS base, typtypmod AS modifier FROM pg_type WHERE typtype =
        'd'
    UNION ALL
    SELECT d.domain, t.typbasetype, t.typtypmod FROM domains d JOIN pg_type t ON t.oid = d.base
        WHERE t.typtype = 'd'
), bases AS (
    SELECT d.* FROM domains d JOIN pg_type t ON t.oid = d.base WHERE t.typtype <> 'd'
), defaults AS (
    SELECT oid, adrelid AS tab, adnum AS att, pg_get_expr(adbin, adrelid) AS expression FROM
        pg_attrdef
), referring AS (
    SELECT c.conrelid AS tab, k.att FROM pg_constraint c CROSS JOIN LATERAL unnest(c.conkey) AS k
        (att)
    WHERE c.contype = 'f' AND NOT (c.confrelid = c.conrelid AND c.confkey = c.conkey)
), direct AS (
    SELECT d.objid AS sequence, d.refobjid AS tab, d.refobjsubid AS att, NULL AS expression
    FROM pg_depend d JOIN pg_sequence q ON q.seqrelid = d.objid
    WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
      AND d.refobjsubid > 0 AND d.deptype = 'i'
    UNION
    SELECT d.refobjid, f.tab, f.att, f.expression FROM defaults f
    JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid
    JOIN pg_sequence q ON q.seqrelid = d.refobjid
    WHERE d.refclassid = 'pg_class'::regclass
    UNION
    SELECT q.seqrelid, f.tab, f.att, f.expression FROM defaults f
    JOIN pg_sequence q ON q.seqrelid = to_regclass(replace(substring(f.expression
        FROM 'nextval[(][(]''((?:[^'']|'''')+)''::text[)]::regclass[)]'), '''''', ''''))
    UNION
    SELECT d.refobjid, a.attrelid, a.attnum, pg_get_expr(t.typdefaultbin, 0) FROM pg_type t
    JOIN pg_depend d ON d.classid = 'pg_type'::regclass AND d.objid = t.oid
    JOIN pg_sequence q ON q.seqrelid = d.refobjid
    JOIN pg_attribute a ON a.atttypid = t.oid AND NOT a.atthasdef AND NOT a.attisdropped
    JOIN pg_class c ON c.oid = a.attrelid AND c.relkind <> 'v'
    WHERE d.refclassid = 'pg_class'::regclass AND t.typtype = 'd'
      AND (a.attrelid, a.attnum) NOT IN (SELECT tab, att FROM referring)
), owned AS (
    SELECT d.refobjid AS tab, d.refobjsubid AS att
    FROM pg_depend d JOIN pg_sequence q ON q.seqrelid = d.objid
    WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
      AND d.refobjsubid > 0 AND d.deptype = 'a'
), coded AS (
    SELECT a.attrelid AS tab, a.attnum AS att
    FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid
    JOIN pg_namespace n ON n.oid = c.relnamespace
    JOIN (VALUES (NULL, NULL, NULL, false){coded}) AS w (nspname, relname, attname, is_certain)
        ON (w.nspname, w.relname, w.attname) = (lower(n.nspname::text COLLATE \"default\"),
            lower(c.relname::text COLLATE \"default\"), lower(a.attname::text COLLATE \"default\"))
    WHERE w.is_certain OR EXISTS (SELECT FROM pg_index i
        WHERE i.indrelid = a.attrelid AND i.indisunique AND a.attnum = ANY (i.indkey::int2[]))
), keys AS (
    SELECT i.indrelid AS tab, min(k.att) AS att
    FROM pg_index i
    LEFT JOIN pg_partitioned_table p ON p.partrelid = i.indrelid
    CROSS JOIN LATERAL unnest((i.indkey::int2[])[0:i.indnkeyatts - 1]) AS k (att)
    WHERE i.indisunique AND i.indpred IS NULL
      AND (i.indisprimary OR NOT EXISTS (SELECT FROM pg_index p WHERE p.indrelid = i.indrelid AND
          p.indisprimary))
      AND (i.indnkeyatts = 1 OR k.att <> ALL (p.partattrs::int2[]))
    GROUP BY i.indexrelid, i.indrelid HAVING count(*) = 1 AND min(k.att) > 0
), indexed AS (
    SELECT DISTINCT i.indrelid AS tab, i.indkey[0] AS att
    FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am m ON m.oid = c.relam
    WHERE i.indisvalid AND i.indpred IS NULL AND m.amname = 'btree'
), calling AS (
    SELECT f.tab, f.att FROM defaults f WHERE f.expression ~* 'nextval'
    UNION
    SELECT f.tab, f.att FROM defaults f
    JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid =
        'pg_proc'::regclass
    JOIN pg_proc p ON p.oid = d.refobjid
    WHERE CASE p.prosrc WHEN '' THEN pg_get_functiondef(p.oid) ELSE p.prosrc END ~* 'nextval'
), inherited AS (
    SELECT f.tab, f.att FROM defaults f
    JOIN pg_attribute a ON a.attrelid = f.tab AND a.attnum = f.att
    JOIN pg_inherits i ON i.inhrelid = f.tab
    JOIN pg_attribute p ON p.attrelid = i.inhparent AND p.attname = a.attname
    WHERE EXISTS (SELECT FROM direct WHERE direct.tab = p.attrelid AND direct.att = p.attnum)
), others AS (
    SELECT tab, att FROM keys
    UNION
    SELECT f.tab, f.att FROM defaults f JOIN pg_class v ON v.oid = f.tab WHERE v.relkind = 'v' AND
        f.expression LIKE '%(%'
    UNION
    SELECT tab, att FROM calling
    UNION
    SELECT tab, att FROM inherited
    UNION
    SELECT tab, att FROM owned
    UNION
    SELECT tab, att FROM coded
), derived AS (
    SELECT tab, att FROM referring EXCEPT SELECT tab, att FROM calling EXCEPT SELECT tab, att FROM
        inherited
), fed AS (
    SELECT sequence, tab, att, expression, true AS is_direct FROM direct
    UNION ALL
    SELECT NULL, o.tab, o.att, f.expression, false FROM others o
    LEFT JOIN defaults f ON f.tab = o.tab AND f.att = o.att
    WHERE NOT EXISTS (SELECT FROM direct WHERE direct.tab = o.tab AND direct.att = o.att)
), passthrough AS (
    SELECT r.ev_class AS tab, k.sequence FROM pg_rewrite r
    JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
    JOIN direct k ON k.tab = d.refobjid AND k.att = d.refobjsubid AND k.tab <> r.ev_class
)
SELECT DISTINCT ARRAY[n.nspname, t.relname, a.attname]::text[] AS path,
    format_type(coalesce(b.base, a.atttypid), coalesce(b.modifier, a.atttypmod)) AS kind,
    x.tab IS NOT NULL AS is_indexed,
    CASE WHEN s.oid IS NOT NULL THEN ARRAY[sn.nspname, s.relname]::text[] END AS sequence,
    coalesce(f.expression, CASE WHEN NOT f.is_direct THEN ty.typdefault END) AS expression,
    (f.tab, f.att) IN (SELECT tab, att FROM keys) AS is_key,
    (SELECT count(*) = 1 FROM pg_class o WHERE o.relname = s.relname AND o.relkind = 'S')
        AS is_only_of_its_name,
    f.is_direct, t.relkind = 'v' AS is_view, a.attidentity = 'a' AS is_generated_always,
    f.sequence IS NULL AND (f.tab, f.att) IN (SELECT tab, att FROM derived) AS is_derived,
    ((f.tab, f.sequence) IN (SELECT * FROM passthrough)) IS TRUE AS is_passthrough
FROM fed f
JOIN pg_class own ON own.oid = f.tab
JOIN pg_attribute oa ON oa.attrelid = own.oid AND oa.attnum = f.att
JOIN pg_class t ON t.oid = CASE WHEN own.relispartition THEN pg_partition_root(own.oid) ELSE
    own.oid END
JOIN pg_namespace n ON n.oid = t.relnamespace
JOIN pg_attribute a ON a.attrelid = t.oid AND a.attname = oa.attname
JOIN pg_type ty ON ty.oid = a.atttypid
LEFT JOIN bases b ON b.domain = a.atttypid
LEFT JOIN indexed x ON x.tab = t.oid AND x.att = a.attnum
LEFT JOIN pg_class s ON s.oid = f.sequence
LEFT JOIN pg_namespace sn ON sn.oid = s.relnamespace
WHERE t.relpersistence <> 't' AND t.relkind IN ('r', 'p', 'f', 'v')
  AND n.nspname NOT IN ('pg_catalog', 'information_schema', 'pg_toast')
  AND NOT EXISTS (SELECT FROM pg_depend e
      WHERE e.classid = 'pg_class'::regclass AND e.objid = t.oid AND e.deptype = 'e')
ORDER BY path, sequence";

/// Each partition or inheriting table, paired with each of its ancestors.
pub(super) const ANCESTORS: &str = "
WITH RECURSIVE up AS (
    SELECT inhrelid AS child, inhparent AS parent FROM pg_inherits
    UNION
    SELECT up.child, i.inhparent FROM up JOIN pg_inherits i ON i.inhrelid = up.parent
)
SELECT ARRAY[cn.nspname, c.relname]::text[] AS child,
    ARRAY[pn.nspname, p.relname]::text[] AS ancestor
FROM up JOIN pg_class c ON c.oid = up.child JOIN pg_namespace cn ON cn.oid = c.relnamespace
JOIN pg_class p ON p.oid = up.parent JOIN pg_namespace pn ON pn.oid = p.relnamespace
WHERE c.relkind IN ('r', 'p', 'f')";

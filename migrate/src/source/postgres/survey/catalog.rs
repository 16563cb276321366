//! What PostgreSQL's catalogue is asked. None of the texts holds a backslash, which
//! `standard_conforming_strings` changes.

/// Every sequence, but those of a session or an extension: schema, name, increment, whether it
/// cycles, its type, and the bound that it moves towards.
pub(super) const SEQUENCES: &str = "
SELECT n.nspname::text, s.relname::text, q.seqincrement, q.seqcycle, q.seqtypid::regtype::text,
    CASE WHEN q.seqincrement > 0 THEN q.seqmax ELSE q.seqmin END
FROM pg_sequence q
JOIN pg_class s ON s.oid = q.seqrelid
JOIN pg_namespace n ON n.oid = s.relnamespace
WHERE s.relpersistence <> 't'
  AND NOT EXISTS (SELECT FROM pg_depend e
      WHERE e.classid = 'pg_class'::regclass AND e.objid = s.oid AND e.deptype = 'e')
ORDER BY 1, 2";

/// Every column that takes ids, once for each sequence that its ids come from: schema, table,
/// column, type, whether an index finds its largest id, the sequence, what makes its ids, whether
/// that is the sequence by itself, whether it takes its ids from another table, whether it is a
/// view's, and whether it refuses rows that bring an id.
///
/// - `asked`: an identity, a default that holds a sequence, or one that names it as text and so
///   leaves no dependency.
/// - `owned`: a sequence that no default asks feeds the column that owns it. A serial's own stays
///   behind when its column is told to ask another.
/// - `others`: what no sequence is known for. Keys, views whose default calls something, and
///   defaults that call `nextval` in a way that can't be followed, or a function that does, or that
///   a partition or an inheriting table has for itself. The key of a partitioned table holds the
///   columns that part it as well.
/// - `borrowed`: what refers to another table and makes no ids of its own.
///
/// A partition's column stands for that of the whole table.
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
), asked AS (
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
), owned AS (
    SELECT d.objid AS sequence, d.refobjid AS tab, d.refobjsubid AS att, f.expression
    FROM pg_depend d JOIN pg_sequence q ON q.seqrelid = d.objid
    LEFT JOIN defaults f ON f.tab = d.refobjid AND f.att = d.refobjsubid
    WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
      AND d.refobjsubid > 0 AND d.deptype = 'a'
      AND NOT EXISTS (SELECT FROM asked WHERE asked.tab = d.refobjid AND asked.att =
          d.refobjsubid)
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
), referring AS (
    SELECT c.conrelid AS tab, k.att FROM pg_constraint c CROSS JOIN LATERAL unnest(c.conkey) AS k
        (att)
    WHERE c.contype = 'f' AND NOT (c.confrelid = c.conrelid AND c.confkey = c.conkey)
), calling AS (
    SELECT f.tab, f.att FROM defaults f WHERE f.expression ~* 'nextval'
    UNION
    SELECT f.tab, f.att FROM defaults f
    JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid =
        'pg_proc'::regclass
    JOIN pg_proc p ON p.oid = d.refobjid WHERE p.prosrc ~* 'nextval'
), inherited AS (
    SELECT f.tab, f.att FROM defaults f
    JOIN pg_attribute a ON a.attrelid = f.tab AND a.attnum = f.att
    JOIN pg_inherits i ON i.inhrelid = f.tab
    JOIN pg_attribute p ON p.attrelid = i.inhparent AND p.attname = a.attname
    WHERE EXISTS (SELECT FROM asked WHERE asked.tab = p.attrelid AND asked.att = p.attnum)
), others AS (
    SELECT tab, att FROM keys
    UNION
    SELECT f.tab, f.att FROM defaults f JOIN pg_class v ON v.oid = f.tab WHERE v.relkind = 'v' AND
        f.expression LIKE '%(%'
    UNION
    SELECT tab, att FROM calling
    UNION
    SELECT tab, att FROM inherited
), borrowed AS (
    SELECT tab, att FROM referring EXCEPT SELECT tab, att FROM calling EXCEPT SELECT tab, att FROM
        inherited
), fed AS (
    SELECT sequence, tab, att, expression, true AS is_asked FROM asked
    UNION ALL
    SELECT sequence, tab, att, expression, false FROM owned
    UNION ALL
    SELECT NULL, o.tab, o.att, f.expression, false FROM others o
    LEFT JOIN defaults f ON f.tab = o.tab AND f.att = o.att
    WHERE NOT EXISTS (SELECT FROM asked WHERE asked.tab = o.tab AND asked.att = o.att)
      AND NOT EXISTS (SELECT FROM owned WHERE owned.tab = o.tab AND owned.att = o.att)
)
SELECT DISTINCT n.nspname::text, t.relname::text, a.attname::text,
    format_type(coalesce(b.base, a.atttypid), coalesce(b.modifier, a.atttypmod)),
    x.tab IS NOT NULL,
    sn.nspname::text, s.relname::text, coalesce(f.expression, CASE WHEN NOT f.is_asked THEN
        ty.typdefault END), f.is_asked,
    f.sequence IS NULL AND (f.tab, f.att) IN (SELECT tab, att FROM borrowed), t.relkind = 'v',
        a.attidentity = 'a'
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
ORDER BY 1, 2, 3, 6, 7";

/// Tables that inherit from others, with all of those: schema and name of both.
pub(super) const PARENTS: &str = "
WITH RECURSIVE up AS (
    SELECT inhrelid AS child, inhparent AS parent FROM pg_inherits
    UNION
    SELECT up.child, i.inhparent FROM up JOIN pg_inherits i ON i.inhrelid = up.parent
)
SELECT cn.nspname::text, c.relname::text, pn.nspname::text, p.relname::text
FROM up JOIN pg_class c ON c.oid = up.child JOIN pg_namespace cn ON cn.oid = c.relnamespace
JOIN pg_class p ON p.oid = up.parent JOIN pg_namespace pn ON pn.oid = p.relnamespace
WHERE c.relkind = 'r' AND NOT c.relispartition";

/// What is run for rows that change: schema and table, the trigger, whether it sees a new row
/// before it is written, and the language and the text of its function. Rules do the same in SQL,
/// and so do functions that a trigger calls: they are on no table.
pub(super) const TRIGGERS: &str = "
SELECT DISTINCT n.nspname::text, t.relname::text, g.tgname::text, g.tgtype & 3 = 3 AND g.tgtype &
    20 <> 0, l.lanname::text, p.prosrc
FROM pg_trigger g
JOIN pg_class own ON own.oid = g.tgrelid
JOIN pg_class t ON t.oid = CASE WHEN own.relispartition THEN pg_partition_root(own.oid) ELSE
    own.oid END
JOIN pg_namespace n ON n.oid = t.relnamespace
JOIN pg_proc p ON p.oid = g.tgfoid
JOIN pg_language l ON l.oid = p.prolang
WHERE NOT g.tgisinternal AND g.tgenabled <> 'D' AND g.tgtype & 28 <> 0
UNION ALL
SELECT n.nspname::text, t.relname::text, r.rulename::text, false, 'rule', pg_get_ruledef(r.oid)
FROM pg_rewrite r JOIN pg_class t ON t.oid = r.ev_class JOIN pg_namespace n ON n.oid =
    t.relnamespace
WHERE r.ev_type <> '1' AND r.ev_enabled <> 'D' AND n.nspname NOT IN ('pg_catalog',
    'information_schema')
UNION ALL
SELECT '', '', p.proname::text, false, 'called ' || l.lanname, p.prosrc
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace JOIN pg_language l ON l.oid =
    p.prolang
WHERE l.lanname IN ('sql', 'plpgsql') AND p.prorettype <> 'trigger'::regtype
  AND n.nspname NOT IN ('pg_catalog', 'information_schema')
  AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = 'pg_proc'::regclass AND e.objid =
      p.oid AND e.deptype = 'e')";

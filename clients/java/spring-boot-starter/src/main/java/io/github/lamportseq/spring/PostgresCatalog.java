package io.github.lamportseq.spring;

import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/** PostgreSQL, whose fences are the bounds of sequences, and constraints. */
final class PostgresCatalog extends Catalog {
    private static final String RELATIONS =
            " FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace ";
    private static final String NAMES = "SELECT nspname, relname" + RELATIONS;
    private static final String NAMED = " WHERE nspname = ? AND relname = ? ";
    private static final String SEQUENCES = """
            SELECT nspname, relname, seqmin, seqmax, seqincrement,
                coalesce(obj_description(c.oid, 'pg_class'), ''),
                readable, CASE WHEN readable THEN pg_sequence_last_value(seqrelid) END
            """ + RELATIONS + """
            JOIN pg_sequence ON seqrelid = c.oid, LATERAL (SELECT seqincrement > 0
                AND has_sequence_privilege(seqrelid, 'SELECT, USAGE')
                AND relpersistence = 'p' AS readable) r
            """;

    PostgresCatalog(Sql sql) {
        super(sql);
    }

    @Override
    SqlName resolve(String table) throws SQLException {
        SqlName name = SqlName.parse(table, true);
        if (name.schema() != null) {
            return name;
        }
        String query = NAMES + "WHERE c.oid = to_regclass(?)";
        return sql.query(query, PostgresCatalog::name, quote(name)).stream().findAny().orElse(name);
    }

    /** A data source can select the schema without Hibernate's knowledge, so all schemas count. */
    @Override
    List<SqlName> inOtherSchemas(SqlName table, String column, boolean multiTenant)
            throws SQLException {
        return sql.query(NAMES + """
                JOIN pg_attribute ON attrelid = c.oid
                WHERE nspname <> ? AND relname = ? AND attname = ? AND relkind IN ('r', 'p')
                    AND relpersistence <> 't' AND NOT relispartition
                    AND atttypid = ANY ('{int2, int4, int8, numeric}'::regtype[])
                ORDER BY nspname
                """, PostgresCatalog::name, Objects.requireNonNullElse(table.schema(), ""),
                table.name(), SqlName.parse(column, true).name());
    }

    @Override
    boolean isWritable(SqlName table) throws SQLException {
        return sql.exists(NAMES + NAMED + """
                AND has_schema_privilege(n.oid, 'USAGE')
                AND has_any_column_privilege(c.oid, 'INSERT')
                """, table.schema(), table.name());
    }

    @Override
    List<String> restrictions(SqlName table) throws SQLException {
        String query =
                "SELECT conname" + RELATIONS + "JOIN pg_constraint ON conrelid = c.oid" + NAMED;
        return sql.query(query, row -> row.getString(1), table.schema(), table.name());
    }

    @Override
    List<String> counterColumns(SqlName table) throws SQLException {
        return sql.query("""
                SELECT column_name FROM information_schema.columns
                WHERE table_schema = ? AND table_name = ?
                    AND (column_default LIKE '%nextval(%' OR is_identity = 'YES')
                """, row -> row.getString(1), table.schema(), table.name());
    }

    @Override
    List<Counter> columnCounters(String table, String column) throws SQLException {
        return sql.query("""
                WITH a AS (SELECT attrelid, attnum FROM pg_attribute
                    WHERE attrelid = to_regclass(?) AND attname = ?)
                """ + SEQUENCES + """
                WHERE c.oid IN (
                    SELECT objid FROM a
                    JOIN pg_depend ON (refobjid, refobjsubid) = (attrelid, attnum)
                    WHERE refclassid = 'pg_class'::regclass AND deptype = 'i'
                    UNION
                    SELECT refobjid FROM a
                    JOIN pg_attrdef d ON (adrelid, adnum) = (attrelid, attnum)
                    JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid)
                """, PostgresCatalog::sequence, table, SqlName.parse(column, true).name());
    }

    @Override
    Optional<Counter> counter(SqlName name) throws SQLException {
        if (sql.exists(NAMES + NAMED + "AND relkind = 'r'", name.schema(), name.name())) {
            return Optional.of(tableCounter(name, Fence.NONE));
        }
        return sql.query(SEQUENCES + NAMED, PostgresCatalog::sequence, name.schema(), name.name())
                .stream()
                .findAny();
    }

    /** A counter table has its fence on a column other than the key. */
    @Override
    List<SqlName> possiblyFenced() throws SQLException {
        return sql.query(NAMES + """
                WHERE has_schema_privilege(n.oid, 'USAGE') AND c.oid IN (
                    SELECT objoid FROM pg_description WHERE description LIKE '%[lseq: %'
                    UNION
                    SELECT conrelid FROM pg_constraint f WHERE conname ~ '^lseq_fence_'
                    AND NOT EXISTS (SELECT FROM pg_constraint
                        WHERE conrelid = f.conrelid AND contype = 'p' AND conkey && f.conkey))
                ORDER BY nspname, relname
                """, PostgresCatalog::name);
    }

    @Override
    SqlName owner(SqlName counter) throws SQLException {
        return sql.query(NAMES + """
                JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = c.oid
                WHERE classid = refclassid AND objid = to_regclass(?) AND deptype IN ('a', 'i')
                """, PostgresCatalog::name, quote(counter)).stream().findAny().orElse(counter);
    }

    private static SqlName name(ResultSet row) throws SQLException {
        return new SqlName(row.getString(1), row.getString(2));
    }

    private static Counter sequence(ResultSet row) throws SQLException {
        long min = row.getLong(3);
        long max = row.getLong(4);
        long increment = row.getLong(5);
        String comment = row.getString(6);
        Long last = row.getObject(8, Long.class);
        Long boundary = boundary(min, max, increment);
        Fence fence = Fence.NONE;
        if (comment.contains("[lseq: ")) {
            // The comment outlasts an ALTER SEQUENCE that removes the bound.
            fence = boundary == null ? Fence.LOST : Fence.BOUNDED;
        }
        boolean isClosed = comment.contains("[lseq: closed");
        boolean hasValues = row.getBoolean(7) && (last == null || last <= max - increment);
        return new Counter(name(row), min, max, last, increment > 1, fence,
                isClosed ? null : boundary, fence == Fence.BOUNDED && !isClosed && hasValues);
    }
}

package io.github.lamportseq.spring;

import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** MySQL and MariaDB, whose fences are triggers, and the bounds of MariaDB's sequences. */
final class MySqlCatalog extends Catalog {
    private static final Pattern NEXTVAL = Pattern.compile("nextval\\((`.+?`)\\)");

    MySqlCatalog(Sql sql) {
        super(sql);
    }

    @Override
    SqlName resolve(String table) throws SQLException {
        SqlName name = super.resolve(table);
        return sql.query("SELECT COALESCE(?, DATABASE())",
                row -> new SqlName(row.getString(1), name.name()), name.schema()).getFirst();
    }

    /** A server's other databases usually belong to other applications. */
    @Override
    List<SqlName> inOtherSchemas(SqlName table, String column, boolean multiTenant)
            throws SQLException {
        return !multiTenant ? List.of() : sql.query("""
                SELECT TABLE_SCHEMA FROM information_schema.COLUMNS
                WHERE NOT TABLE_SCHEMA <=> ? AND TABLE_NAME = ? AND COLUMN_NAME = ?
                """, row -> new SqlName(row.getString(1), table.name()),
                table.schema(), table.name(), SqlName.parse(column, false).name());
    }

    @Override
    boolean isWritable(SqlName table) throws SQLException {
        return sql.exists("""
                SELECT 1 FROM information_schema.COLUMNS
                WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND PRIVILEGES LIKE '%insert%'
                """, table.schema(), table.name());
    }

    @Override
    List<String> restrictions(SqlName table) throws SQLException {
        return sql.query("""
                SELECT TRIGGER_NAME FROM information_schema.TRIGGERS
                WHERE EVENT_OBJECT_SCHEMA = ? AND EVENT_OBJECT_TABLE = ?
                """, row -> row.getString(1), table.schema(), table.name());
    }

    @Override
    List<String> counterColumns(SqlName table) throws SQLException {
        return sql.query("""
                SELECT column_name FROM information_schema.columns
                WHERE table_schema = ? AND table_name = ?
                    AND (column_default LIKE '%nextval(%' OR extra LIKE '%auto_increment%')
                """, row -> row.getString(1), table.schema(), table.name());
    }

    @Override
    List<Counter> columnCounters(String table, String column) throws SQLException {
        SqlName name = resolve(table);
        List<Counter> counters = new ArrayList<>();
        for (String source : sql.query("""
                SELECT CONCAT_WS(' ', COLUMN_DEFAULT, EXTRA) FROM information_schema.COLUMNS
                WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND COLUMN_NAME = ?
                """, row -> row.getString(1),
                name.schema(), name.name(), SqlName.parse(column, false).name())) {
            Matcher sequence = NEXTVAL.matcher(source);
            if (sequence.find()) {
                counter(resolve(sequence.group(1))).ifPresent(counters::add);
            } else if (source.contains("auto_increment")) {
                counters.add(tableCounter(name));
            }
        }
        return counters;
    }

    @Override
    Optional<Counter> counter(SqlName name) throws SQLException {
        List<String> type = sql.query("""
                SELECT TABLE_TYPE FROM information_schema.TABLES
                WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?
                """, row -> row.getString(1), name.schema(), name.name());
        if (!type.contains("SEQUENCE")) {
            return type.isEmpty() ? Optional.empty() : Optional.of(tableCounter(name));
        }
        String query = "SELECT minimum_value, maximum_value, IF(increment, increment, 1) FROM ";
        Sql.Row<Counter> sequence = row -> new Counter(
                name, row.getLong(1), row.getLong(2), null, row.getLong(3) > 1, Fence.NONE,
                boundary(row.getLong(1), row.getLong(2), row.getLong(3)), false);
        return sql.query(query + quote(name), sequence).stream().findAny();
    }

    /** Cutover also closes the tables that a counter fills, which need not have one themselves. */
    @Override
    List<SqlName> possiblyFenced() throws SQLException {
        return sql.query("""
                SELECT EVENT_OBJECT_SCHEMA, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS
                WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND TRIGGER_NAME LIKE 'lseq_fence_%'
                UNION SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS
                WHERE TABLE_SCHEMA = DATABASE() AND EXTRA LIKE '%auto_increment%'
                UNION SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES
                WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE = 'SEQUENCE'
                """, row -> new SqlName(row.getString(1), row.getString(2)));
    }

    /** Without the TRIGGER privilege, the catalog omits a table's triggers silently. */
    private Counter tableCounter(SqlName table) throws SQLException {
        boolean seesTriggers = sql.exists("""
                SELECT 1 FROM (
                    SELECT GRANTEE, PRIVILEGE_TYPE FROM information_schema.USER_PRIVILEGES
                    UNION SELECT GRANTEE, PRIVILEGE_TYPE FROM information_schema.SCHEMA_PRIVILEGES
                    WHERE ? LIKE TABLE_SCHEMA
                    UNION SELECT GRANTEE, PRIVILEGE_TYPE FROM information_schema.TABLE_PRIVILEGES
                    WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?) p
                WHERE PRIVILEGE_TYPE = 'TRIGGER' AND REPLACE(GRANTEE, '''', '') = CURRENT_USER()
                """, table.schema(), table.schema(), table.name());
        return tableCounter(table, seesTriggers ? Fence.NONE : Fence.UNSEEN);
    }
}

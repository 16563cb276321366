package io.github.lamportseq.spring;

import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import java.sql.SQLException;
import java.util.List;
import java.util.Optional;

/** SQLite, whose fences are triggers. */
final class SqliteCatalog extends Catalog {
    SqliteCatalog(Sql sql) {
        super(sql);
    }

    @Override
    List<String> restrictions(SqlName table) throws SQLException {
        return sql.query("""
                SELECT name FROM sqlite_master
                WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE
                """, row -> row.getString(1), table.name());
    }

    @Override
    List<Counter> columnCounters(String table, String column) throws SQLException {
        SqlName name = resolve(table);
        // Only the row ID is a primary key without an index.
        boolean isRowId = sql.exists("""
                SELECT 1 FROM pragma_table_info(?) WHERE pk AND name = ? COLLATE NOCASE
                AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?) WHERE origin = 'pk')
                """, name.name(), SqlName.parse(column, false).name(), name.name());
        return isRowId ? List.of(tableCounter(name, Fence.NONE)) : List.of();
    }

    @Override
    List<SqlName> possiblyFenced() throws SQLException {
        return sql.query("""
                SELECT DISTINCT tbl_name FROM sqlite_master
                WHERE type = 'trigger' AND name LIKE 'lseq%'
                """, row -> new SqlName(null, row.getString(1)));
    }

    @Override
    Optional<Counter> counter(SqlName name) throws SQLException {
        return sql.exists("SELECT 1 FROM pragma_table_info(?)", name.name())
                ? Optional.of(tableCounter(name, Fence.NONE))
                : Optional.empty();
    }
}

package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Types;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the counters of a SQL database, and the fences that {@code lseq migrate} has set. */
abstract class Catalog {
    /** What the catalog shows about the fence of a counter. */
    enum Fence {
        /** No fence is marked. A sequence may still end at a boundary. */
        NONE,
        /** The counter ends at a boundary, where it may also be closed. */
        BOUNDED,
        /** The table rejects rows without an ID. */
        CLOSED,
        /** A fence is marked, but its bound was removed. */
        LOST,
        /** The user is not allowed to see whether there is a fence. */
        UNSEEN
    }

    /**
     * A sequence, auto-increment column or counter table, and the range of its IDs.
     *
     * @param last the last value of an ascending counter, or null if it is unknown
     * @param pooled whether it looks like a counter from which Hibernate takes pools of IDs
     * @param boundary the last ID that its values cover, or null if it is unbounded or marked as
     *     closed
     * @param hasHeadroom whether it is known to have IDs left before a fence
     */
    record Counter(SqlName name, long min, long max, Long last, boolean pooled, Fence fence,
            Long boundary, boolean hasHeadroom) {
        boolean isFencedOrClosed() {
            return fence == Fence.BOUNDED || fence == Fence.CLOSED;
        }

        /** Returns whether the counter is fenced, or ends before its type does. */
        boolean isBounded() {
            return fence == Fence.BOUNDED || boundary != null;
        }

        boolean isFencedFor(Definition target) {
            return boundary != null && boundary == target.start() - target.increment();
        }

        boolean willReach(long id) {
            return last != null && last < id && id <= max;
        }
    }

    private static final Pattern FENCE = Pattern.compile("lseq_(fence|closed)_(-?\\d+)_");

    final Sql sql;

    Catalog(Sql sql) {
        this.sql = sql;
    }

    static Catalog of(Connection connection) throws SQLException {
        var sql = new Sql(connection);
        return switch (connection.getMetaData().getDatabaseProductName()) {
            case "PostgreSQL" -> new PostgresCatalog(sql);
            case "MySQL", "MariaDB" -> new MySqlCatalog(sql);
            case "SQLite" -> new SqliteCatalog(sql);
            default -> new JdbcCatalog(sql);
        };
    }

    /** Returns the last ID that a sequence's values cover, or null if it ends with its type. */
    static Long boundary(long min, long max, long increment) {
        long end = increment < 0 ? -1 - min : max;
        if (end == Short.MAX_VALUE || end == Integer.MAX_VALUE || end >= Long.MAX_VALUE - 1) {
            return null;
        }
        return increment < 0 ? min + increment + 1 : max + increment - 1;
    }

    /** Converts a name in SQL to the catalog's spelling, with the schema that it refers to. */
    SqlName resolve(String table) throws SQLException {
        return SqlName.parse(table, false);
    }

    String quote(SqlName name) throws SQLException {
        return name.quoted(sql.connection().getMetaData().getIdentifierQuoteString());
    }

    /** Returns the tables in other schemas that have this name and column. */
    List<SqlName> inOtherSchemas(SqlName table, String column, boolean multiTenant)
            throws SQLException {
        return List.of();
    }

    /** Returns false if the user is known to be unable to insert. */
    boolean isWritable(SqlName table) throws SQLException {
        return true;
    }

    /** Returns the names of the table's constraints or triggers, among which a fence would be. */
    abstract List<String> restrictions(SqlName table) throws SQLException;

    /** Returns the columns that have a counter. It is empty if only a key can have one. */
    List<String> counterColumns(SqlName table) throws SQLException {
        return List.of();
    }

    /** Returns the counters that fill a column when an insert omits it. */
    abstract List<Counter> columnCounters(String table, String column) throws SQLException;

    /** Returns the sequence or counter table with this name. */
    abstract Optional<Counter> counter(SqlName name) throws SQLException;

    /** Returns the sequences and tables that may have a fenced or closed counter. */
    List<SqlName> possiblyFenced() throws SQLException {
        return List.of();
    }

    /** Returns the table that a counter belongs to, or else the counter itself. */
    SqlName owner(SqlName counter) throws SQLException {
        return counter;
    }

    /** Returns whether a table has the columns of the original, or the original does not exist. */
    final boolean isCopy(SqlName table, SqlName original) throws SQLException {
        List<String> expected = columnNames(original);
        return expected.isEmpty() || expected.equals(columnNames(table));
    }

    private List<String> columnNames(SqlName table) throws SQLException {
        return sql.query("""
                SELECT column_name FROM information_schema.columns
                WHERE table_schema = ? AND table_name = ? ORDER BY column_name
                """, row -> row.getString(1), table.schema(), table.name());
    }

    /** Returns whether the table rejects every ID beyond a boundary. */
    final boolean rejectsTargetIds(SqlName table) throws SQLException {
        return restrictions(table).stream()
                .map(FENCE::matcher)
                .anyMatch(name -> name.lookingAt() && name.group(1).equals("fence"));
    }

    /** Returns whether the column holds 64-bit integers. */
    final boolean isBigint(String table, String column) throws SQLException {
        return describe(table, column, result -> result.getMetaData().getColumnType(1))
                == Types.BIGINT;
    }

    /** Reads the metadata of a query for one column. */
    final <T> T describe(String table, String column, Sql.Row<T> metadata) throws SQLException {
        String query = "select " + column + " from " + table + " where 1 = 0";
        try (var statement = sql.connection().createStatement();
                ResultSet result = statement.executeQuery(query)) {
            return metadata.read(result);
        }
    }

    /** Describes a counter that is fenced through its table. */
    final Counter tableCounter(SqlName table, Fence otherwise) throws SQLException {
        long max = Long.MAX_VALUE;
        Fence fence = otherwise;
        boolean isClosed = false;
        for (String restriction : restrictions(table)) {
            isClosed |= restriction.matches("lseq_(sealed|fence_-?\\d+_\\[closed])_.*");
            Matcher name = FENCE.matcher(restriction);
            if (name.lookingAt() && fence != Fence.CLOSED) {
                max = Math.min(max, Long.parseLong(name.group(2)));
                fence = name.group(1).equals("closed") ? Fence.CLOSED : Fence.BOUNDED;
            }
        }
        Long boundary = fence == Fence.BOUNDED && !isClosed ? max : null;
        // Hibernate's own counter tables have this column.
        var metadata = sql.connection().getMetaData();
        String catalog = metadata.supportsSchemasInDataManipulation() ? null : table.schema();
        try (var columns = metadata.getColumns(catalog, table.schema(), table.name(), "next_val")) {
            return new Counter(table, 1, max, null, columns.next(), fence, boundary, false);
        }
    }
}

package io.github.lamportseq.spring;

import io.github.lamportseq.internal.Sql;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.stream.LongStream;

/** The IDs in a SQL column. */
record SqlRows(Sql sql, String table, String column) implements SequenceCheck.Rows {
    private static final int MAX_ROWS = 100_000;

    @Override
    public long[] sample(long lastReserved) throws SQLException {
        return sql.extremes(table, column);
    }

    @Override
    public Remedies remedies() {
        return new SqlRemedies();
    }

    @Override
    public long[] from(long id, boolean ascending) throws SQLException {
        String query = ascending
                ? "select %1$s from %2$s t where %1$s >= ? order by %1$s"
                : "select %1$s from %2$s t where %1$s <= ? order by %1$s desc";
        try (var statement = sql.connection().prepareStatement(query.formatted(column, table))) {
            statement.setLong(1, id);
            statement.setMaxRows(MAX_ROWS);
            LongStream.Builder ids = LongStream.builder();
            try (ResultSet rows = statement.executeQuery()) {
                while (rows.next()) {
                    ids.add(rows.getLong(1));
                }
            }
            return ids.build().toArray();
        }
    }
}

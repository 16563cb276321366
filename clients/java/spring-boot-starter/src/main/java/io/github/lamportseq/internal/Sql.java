package io.github.lamportseq.internal;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;

/** Queries a connection. Unlike a query on an entity, it sees filtered and soft-deleted rows. */
public record Sql(Connection connection) {
    /** Converts the current row of a result. */
    public interface Row<T> {
        T read(ResultSet row) throws SQLException;
    }

    /** Returns all rows of a query. */
    public <T> List<T> query(String query, Row<T> row, Object... parameters) throws SQLException {
        try (var statement = connection.prepareStatement(query)) {
            for (int index = 0; index < parameters.length; index++) {
                statement.setObject(index + 1, parameters[index]);
            }
            List<T> rows = new ArrayList<>();
            try (ResultSet result = statement.executeQuery()) {
                while (result.next()) {
                    rows.add(row.read(result));
                }
            }
            return rows;
        }
    }

    /** Returns whether a query has any rows. */
    public boolean exists(String query, Object... parameters) throws SQLException {
        return !query(query, row -> true, parameters).isEmpty();
    }

    /** Returns a column's smallest and largest values, or none if the table is empty. */
    public long[] extremes(String table, String column) throws SQLException {
        String query = "select min(%1$s), max(%1$s) from %2$s t".formatted(column, table);
        Row<long[]> both = row -> row.getObject(1) == null
                ? new long[0]
                : new long[] {row.getLong(1), row.getLong(2)};
        return query(query, both).getFirst();
    }
}

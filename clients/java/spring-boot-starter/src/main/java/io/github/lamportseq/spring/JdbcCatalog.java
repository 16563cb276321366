package io.github.lamportseq.spring;

import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import java.sql.SQLException;
import java.util.List;
import java.util.Optional;

/** A database that {@code lseq migrate} cannot fence, as its driver describes it. */
final class JdbcCatalog extends Catalog {
    JdbcCatalog(Sql sql) {
        super(sql);
    }

    @Override
    List<String> restrictions(SqlName table) {
        return List.of();
    }

    @Override
    List<Counter> columnCounters(String table, String column) throws SQLException {
        return describe(table, column, result -> result.getMetaData().isAutoIncrement(1))
                ? List.of(tableCounter(resolve(table), Fence.NONE))
                : List.of();
    }

    @Override
    Optional<Counter> counter(SqlName name) {
        return Optional.empty();
    }
}

package io.github.lamportseq.spring;

import com.datastax.oss.driver.api.core.cql.Row;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.springframework.data.cassandra.core.cql.RowMapper;
import org.springframework.data.cassandra.core.mapping.CassandraMappingContext;

/**
 * What a blocking and a reactive Cassandra template have in common.
 *
 * @param query runs a query, and waits for its rows
 */
record Keyspace(CassandraMappingContext mapping, Function<String, List<Row>> query) {
    /** Finds the templates of one kind. */
    interface Finder {
        Stream<Keyspace> find();
    }

    static final RowMapper<Row> ROW = (row, index) -> row;
}

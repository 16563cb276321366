package io.github.lamportseq.spring;

import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;
import org.springframework.data.cassandra.core.cql.RowMapper;
import org.springframework.data.cassandra.core.mapping.CassandraMappingContext;

/**
 * What a blocking and a reactive Cassandra template have in common.
 *
 * @param query runs a query for one numeric column, and waits for its values
 */
record Keyspace(CassandraMappingContext mapping, Function<String, List<Optional<Number>>> query) {
    /** Finds the templates of one kind. */
    interface Finder {
        Stream<Keyspace> find();
    }

    static final RowMapper<Optional<Number>> VALUE =
            (row, index) -> Optional.ofNullable((Number) row.getObject(0));
}

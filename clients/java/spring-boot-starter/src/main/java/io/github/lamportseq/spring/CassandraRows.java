package io.github.lamportseq.spring;

import com.datastax.oss.driver.api.core.cql.Row;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.springframework.dao.DataAccessException;
import org.springframework.data.cassandra.CassandraInvalidQueryException;
import org.springframework.data.cassandra.core.mapping.CassandraPersistentEntity;
import org.springframework.data.cassandra.core.mapping.CassandraPersistentProperty;

/**
 * The IDs in a Cassandra column. Finding the largest would read every row, so this reads the first
 * rows in token order, which is unrelated to the order of IDs, and the IDs that come next.
 */
record CassandraRows(
        Keyspace keyspace,
        CassandraPersistentEntity<?> entity,
        CassandraPersistentProperty property)
        implements SequenceCheck.Rows {
    private static final int SAMPLED_ROWS = 1000;
    /** Some clusters allow no more partition keys in one query. */
    private static final int PROBED_IDS = 20;

    private static final Pattern NO_TABLE =
            Pattern.compile("unconfigured table|table \\S+ does not exist");

    @Override
    public long[] sample(long lastReserved) {
        long[] first = firstRows().toArray();
        if (first.length < SAMPLED_ROWS || !isKey()) {
            return first;
        }
        LongStream next = LongStream.rangeClosed(1, PROBED_IDS).map(step -> lastReserved + step);
        return LongStream.concat(LongStream.of(first), lookUp(next)).toArray();
    }

    @Override
    public long[] from(long id, boolean ascending) {
        LongStream equal = isKey() ? lookUp(LongStream.of(id)) : LongStream.empty();
        return LongStream.concat(equal, firstRows())
                .filter(stored -> ascending ? stored >= id : stored <= id)
                .toArray();
    }

    @Override
    public Remedies remedies() {
        return new CassandraRemedies(this);
    }

    /** Returns KEYSPACE.TABLE.COLUMN, or nothing if no row can be read. */
    Optional<String> qualifiedColumn() {
        try {
            // The mapping need not name the keyspace, but every result does.
            return rows("LIMIT 1").stream().findFirst()
                    .map(row -> row.getColumnDefinitions().get(0))
                    .map(found -> Stream.of(found.getKeyspace(), found.getTable(), found.getName())
                            .map(name -> name.asCql(true))
                            .collect(Collectors.joining(".")));
        } catch (DataAccessException unreadable) {
            return Optional.empty();
        }
    }

    private boolean isKey() {
        return property.equals(entity.getIdProperty());
    }

    private LongStream firstRows() {
        return select("LIMIT " + SAMPLED_ROWS);
    }

    private LongStream lookUp(LongStream ids) {
        return select(ids.filter(id -> property.getType() == Long.class || id == (int) id)
                .mapToObj(Long::toString)
                .collect(Collectors.joining(", ", "WHERE " + column() + " IN (", ")")));
    }

    private LongStream select(String clause) {
        return rows(clause).stream()
                .filter(row -> !row.isNull(0))
                .mapToLong(row -> ((Number) row.getObject(0)).longValue());
    }

    private List<Row> rows(String clause) {
        String query = "SELECT " + column() + " FROM " + table() + " " + clause;
        try {
            return keyspace.query().apply(query);
        } catch (CassandraInvalidQueryException invalid) {
            // A table that belongs to another template's keyspace has no rows in this one.
            if (NO_TABLE.matcher(invalid.getMessage()).find()) {
                return List.of();
            }
            throw invalid;
        }
    }

    String table() {
        return (entity.hasKeyspace() ? entity.getRequiredKeyspace().asCql(true) + "." : "")
                + entity.getTableName().asCql(true);
    }

    String column() {
        return property.getRequiredColumnName().asCql(true);
    }
}

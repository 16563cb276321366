package io.github.lamportseq.spring;

import com.datastax.oss.driver.api.core.CqlIdentifier;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import io.github.lamportseq.internal.Key;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.data.cassandra.CassandraInvalidQueryException;
import org.springframework.data.cassandra.core.CassandraOperations;
import org.springframework.data.cassandra.core.cql.RowMapper;
import org.springframework.data.cassandra.core.mapping.CassandraPersistentEntity;
import org.springframework.data.cassandra.core.mapping.CassandraPersistentProperty;
import org.springframework.data.cassandra.core.mapping.event.BeforeConvertCallback;
import org.springframework.data.mapping.PersistentPropertyPath;
import org.springframework.util.ClassUtils;

/**
 * Fills the null keys of Cassandra entities. An insert overwrites silently, so each entity class
 * is checked before its first ID, even if it was unknown at startup.
 */
final class CassandraKeys implements BeforeConvertCallback<Object>, SmartInitializingSingleton {
    private record Column(
            CassandraPersistentEntity<?> entity,
            PersistentPropertyPath<CassandraPersistentProperty> path,
            Key key) {}

    private static final int SAMPLED_ROWS = 1000;
    /** Some clusters allow no more partition keys in one query. */
    private static final int PROBED_IDS = 20;

    private static final Pattern NO_TABLE =
            Pattern.compile("unconfigured table|table \\S+ does not exist");

    private final ObjectProvider<IdClient> ids;
    private final ObjectProvider<CassandraOperations> templates;
    private final LseqProperties settings;
    private final Map<Class<?>, List<Column>> columns = new ConcurrentHashMap<>();

    CassandraKeys(
            ObjectProvider<IdClient> ids,
            ObjectProvider<CassandraOperations> templates,
            LseqProperties settings) {
        this.ids = ids;
        this.templates = templates;
        this.settings = settings;
    }

    @Override
    public void afterSingletonsInstantiated() {
        for (CassandraOperations template : templates) {
            for (var table : template.getConverter().getMappingContext().getTableEntities()) {
                columns.computeIfAbsent(table.getType(), this::findColumns);
            }
        }
    }

    @Override
    public Object onBeforeConvert(Object entity, CqlIdentifier table) {
        Object result = entity;
        for (Column column : columnsOf(entity)) {
            var properties = column.entity().getPropertyPathAccessor(result);
            if (properties.getProperty(column.path()) == null) {
                properties.setProperty(column.path(), column.key().next(ids.getObject()));
                result = properties.getBean();
            }
        }
        return result;
    }

    /** Returns, without blocking, whether the entity may need an ID. */
    boolean appliesTo(Object entity) {
        return !List.of().equals(columns.get(ClassUtils.getUserClass(entity)));
    }

    private List<Column> columnsOf(Object entity) {
        return columns.computeIfAbsent(ClassUtils.getUserClass(entity), this::findColumns);
    }

    /** Checks every keyspace that the class may be stored in. */
    private List<Column> findColumns(Class<?> type) {
        List<Column> found = new ArrayList<>();
        for (CassandraOperations template : templates) {
            var mapping = template.getConverter().getMappingContext();
            if (!mapping.hasPersistentEntityFor(type)) {
                continue;
            }
            var entity = mapping.getRequiredPersistentEntity(type);
            String table = entity.getTableName().asInternal();
            found.clear();
            for (var path : mapping.findPersistentPropertyPaths(type, CassandraKeys::isAnnotated)) {
                CassandraPersistentProperty property = path.getLeafProperty();
                LseqId annotation = property.getRequiredAnnotation(LseqId.class);
                Key key = Key.of(annotation, table, property.getType());
                if (settings.needsInMemoryDatabase(ids.getObject())) {
                    throw key.fakeRefused();
                }
                if (settings.check()) {
                    key.check(ids.getObject(), last -> storedIds(template, entity, property, last));
                }
                found.add(new Column(entity, path, key));
            }
        }
        return found;
    }

    private static boolean isAnnotated(CassandraPersistentProperty property) {
        return property.isAnnotationPresent(LseqId.class);
    }

    /**
     * Cassandra finds a column's largest value only by reading every row. This reads the first rows
     * in token order, which is unrelated to the order of IDs, and the IDs that come next.
     */
    private static long[] storedIds(
            CassandraOperations template,
            CassandraPersistentEntity<?> entity,
            CassandraPersistentProperty property,
            long last) {
        String column = property.getRequiredColumnName().asCql(true);
        String select = "SELECT " + column + " FROM "
                + (entity.hasKeyspace() ? entity.getRequiredKeyspace().asCql(true) + "." : "")
                + entity.getTableName().asCql(true);
        RowMapper<Number> value = (row, index) -> (Number) row.getObject(0);
        var cql = template.getCqlOperations();
        List<Number> stored = new ArrayList<>();
        try {
            stored.addAll(cql.query(select + " LIMIT " + SAMPLED_ROWS, value));
        } catch (CassandraInvalidQueryException invalid) {
            // A table that belongs to another template's keyspace has no rows in this one.
            if (!NO_TABLE.matcher(invalid.getMessage()).find()) {
                throw invalid;
            }
        }
        if (stored.size() == SAMPLED_ROWS && property.equals(entity.getIdProperty())) {
            String next = LongStream.rangeClosed(1, PROBED_IDS)
                    .map(step -> last + step)
                    .filter(id -> property.getType() == Long.class || id == (int) id)
                    .mapToObj(Long::toString)
                    .collect(Collectors.joining(", ", " WHERE " + column + " IN (", ")"));
            stored.addAll(cql.query(select + next, value));
        }
        return stored.stream().filter(Objects::nonNull).mapToLong(Number::longValue).toArray();
    }
}

package io.github.lamportseq.spring;

import com.datastax.oss.driver.api.core.CqlIdentifier;
import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import io.github.lamportseq.internal.Key;
import io.github.lamportseq.internal.StoredKeys;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.data.cassandra.core.mapping.CassandraPersistentProperty;
import org.springframework.data.cassandra.core.mapping.event.BeforeConvertCallback;
import org.springframework.data.mapping.PersistentPropertyPath;
import org.springframework.util.ClassUtils;

/**
 * Fills the null keys of Cassandra entities. An insert overwrites silently, so each entity class
 * is checked before its first ID, even if it was unknown at startup, and a key that the application
 * has supplied itself is never assigned to another row.
 */
final class CassandraKeys implements BeforeConvertCallback<Object>, DeploymentCheck.Mapper {
    private record Column(
            CassandraRows rows,
            PersistentPropertyPath<CassandraPersistentProperty> path,
            Key key) {
        /** Returns the entity's key, or null if it needs one. */
        Number idOf(Object entity) {
            return (Number) rows.entity().getPropertyPathAccessor(entity).getProperty(path);
        }
    }

    private final ObjectProvider<IdClient> ids;
    private final ObjectProvider<Keyspace.Finder> finders;
    private final Declarations declarations;
    private final LseqProperties settings;
    private final Map<Class<?>, List<Column>> columns = new ConcurrentHashMap<>();
    /** The stored keys of each table and sequence, which all their entity classes share. */
    private final Map<List<String>, StoredKeys> stored = new ConcurrentHashMap<>();

    CassandraKeys(
            ObjectProvider<IdClient> ids,
            ObjectProvider<Keyspace.Finder> finders,
            Declarations declarations,
            LseqProperties settings) {
        this.ids = ids;
        this.finders = finders;
        this.declarations = declarations;
        this.settings = settings;
    }

    @Override
    public void check(Report report) {
        Map<Class<?>, List<Column>> found = new HashMap<>();
        for (Keyspace keyspace : keyspaces()) {
            for (var table : keyspace.mapping().getTableEntities()) {
                found.computeIfAbsent(table.getType(), type -> findColumns(type, report));
            }
        }
        if (report.hasPassed()) {
            columns.putAll(found);
        }
    }

    @Override
    public Object onBeforeConvert(Object entity, CqlIdentifier table) {
        Object result = entity;
        for (Column column : columnsOf(entity)) {
            Number supplied = column.idOf(entity);
            if (supplied != null) {
                // An update looks the same as seed data, whose ID may be in any buffer.
                column.key().stored().add(new long[] {supplied.longValue()});
            } else if (column.idOf(result) == null) {
                IdClient client = ids.getObject();
                if (client instanceof FakeIdClient) {
                    // This moves the fake beyond fixtures, which a test can insert at any time.
                    columnsOf(entity).forEach(each -> checkRows(each, new Report()));
                }
                var properties = column.rows().entity().getPropertyPathAccessor(result);
                properties.setProperty(column.path(), column.key().next(client));
                result = properties.getBean();
            }
        }
        return result;
    }

    /** Returns, without blocking, whether the entity needs an ID or its class needs a check. */
    boolean mayBlock(Object entity) {
        List<Column> known = columns.get(ClassUtils.getUserClass(entity));
        return known == null || known.stream().anyMatch(column -> column.idOf(entity) == null);
    }

    private List<Column> columnsOf(Object entity) {
        return columns.computeIfAbsent(ClassUtils.getUserClass(entity), type -> {
            var report = new Report();
            List<Column> found = findColumns(type, report);
            report.finish();
            return found;
        });
    }

    private List<Keyspace> keyspaces() {
        return finders.stream().flatMap(Keyspace.Finder::find).toList();
    }

    /** Checks every keyspace that the class may be stored in. */
    private List<Column> findColumns(Class<?> type, Report report) {
        List<Column> found = new ArrayList<>();
        for (Keyspace keyspace : keyspaces()) {
            var mapping = keyspace.mapping();
            if (!mapping.hasPersistentEntityFor(type)) {
                continue;
            }
            declarations.addMapped(type);
            var entity = mapping.getRequiredPersistentEntity(type);
            String table = entity.getTableName().asInternal();
            for (var path : mapping.findPersistentPropertyPaths(type, CassandraKeys::isAnnotated)) {
                CassandraPersistentProperty property = path.getLeafProperty();
                declarations.addFilled(property.getOwner().getType(), property.getName());
                LseqId annotation = property.getRequiredAnnotation(LseqId.class);
                try {
                    Key key = withSharedKeys(Key.of(annotation, table, property.getType()));
                    found.add(new Column(new CassandraRows(keyspace, entity, property), path, key));
                } catch (IllegalStateException wrongType) {
                    report.fail("key-type", wrongType.getMessage());
                }
            }
        }
        for (Column column : found) {
            if (settings.needsInMemoryDatabase(ids.getObject())) {
                throw column.key().fakeRefused();
            }
            if (settings.check()) {
                CassandraRows rows = column.rows();
                var place = List.of(rows.keyspace().mapping(), rows.table(), rows.column());
                declarations.addKey(type, column.path().toDotPath(), place, column.key(), report);
                checkRows(column, report);
            }
        }
        return found;
    }

    private Key withSharedKeys(Key key) {
        StoredKeys shared =
                stored.computeIfAbsent(List.of(key.table(), key.sequence()), first -> key.stored());
        return new Key(key.table(), key.sequence(), key.type(), shared);
    }

    private void checkRows(Column column, Report report) {
        Key key = column.key();
        new SequenceCheck(ids.getObject(), report)
                .check(key.table(), key.sequence(), column.rows())
                .ifPresent(state -> key.stored().add(state.storedAhead()));
    }

    private static boolean isAnnotated(CassandraPersistentProperty property) {
        return property.isAnnotationPresent(LseqId.class);
    }
}

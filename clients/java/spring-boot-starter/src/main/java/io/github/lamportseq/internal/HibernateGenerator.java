package io.github.lamportseq.internal;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import java.util.EnumSet;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.hibernate.dialect.PostgreSQLDialect;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.generator.BeforeExecutionGenerator;
import org.hibernate.generator.EventType;
import org.hibernate.persister.entity.EntityPersister;

/**
 * The generator behind {@link LseqId}. It uses only what Hibernate 6.6 and 7 have in common, and is
 * not an {@code IdentifierGenerator}, which 6.6 cannot configure in an {@code @IdClass}.
 */
@SuppressWarnings("serial") // Hibernate never serializes a generator.
public final class HibernateGenerator implements BeforeExecutionGenerator {
    /** The persistence property that holds the client. */
    public static final String CLIENT = "lseq.client";

    private record Target(KeyColumn column, Key key) {}

    private final LseqId annotation;
    private final Map<Class<?>, Target> targets = new ConcurrentHashMap<>();

    /** Hibernate calls this constructor. */
    public HibernateGenerator(LseqId annotation) {
        this.annotation = annotation;
    }

    @Override
    public EnumSet<EventType> getEventTypes() {
        return EnumSet.of(EventType.INSERT);
    }

    @Override
    public Object generate(
            SharedSessionContractImplementor session,
            Object entity,
            Object currentValue,
            EventType event) {
        if (!(session.getFactory().getProperties().get(CLIENT) instanceof IdClient ids)) {
            throw new IllegalStateException("@LseqId has no client; set the persistence property `"
                    + CLIENT + "` to an IdClient, or import LseqAutoConfiguration in Spring");
        }
        Target target = targets.computeIfAbsent(
                entity.getClass(), type -> target(session.getEntityPersister(null, entity)));
        if (ids instanceof FakeIdClient) {
            // A test can insert fixtures at any time, also in its own transaction.
            KeyColumn column = target.column();
            ids.check(target.key().sequence(), session.doReturningWork(
                    connection -> new Sql(connection).extremes(column.rows(), column.name())));
        }
        return target.key().next(ids);
    }

    /** Describes a column's key. All classes of a hierarchy share the root's sequence. */
    public Key key(KeyColumn column) {
        var root = column.entity().getRootEntityDescriptor();
        var dialect = column.entity().getFactory().getJdbcServices().getDialect();
        String table = root.getIdentifierTableDetails().getTableName();
        boolean folded = dialect instanceof PostgreSQLDialect;
        return Key.of(annotation, SqlName.parse(table, folded).name(), column.type());
    }

    private Target target(EntityPersister entity) {
        return KeyColumn.of(entity).stream()
                .filter(column -> column.generator() == this)
                .map(column -> new Target(column, key(column)))
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("@LseqId is not on a key column of "
                        + entity.getEntityName() + "; put it on a Long or Integer with @Id"));
    }
}

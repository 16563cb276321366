package io.github.lamportseq.internal;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.hibernate.dialect.PostgreSQLDialect;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.generator.BeforeExecutionGenerator;
import org.hibernate.generator.EventType;

/**
 * The generator behind {@link LseqId}. It uses only what Hibernate 6.6 and 7 have in common, and is
 * not an {@code IdentifierGenerator}, which 6.6 cannot configure in an {@code @IdClass}. Each
 * instance fills one key column of one entity hierarchy.
 */
@SuppressWarnings("serial") // Hibernate never serializes a generator.
public final class HibernateGenerator implements BeforeExecutionGenerator {
    /** The persistence property that holds the client. */
    public static final String CLIENT = "lseq.client";

    private record Target(KeyColumn column, Key key) {}

    private final LseqId annotation;
    private final AtomicReference<Target> target = new AtomicReference<>();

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
        // HQL's `insert ... values` passes no entity, so the column is found without one.
        Target known = target.get();
        KeyColumn column = known == null ? findColumn(session.getFactory()) : known.column();
        Key key = key(column);
        if (ids instanceof FakeIdClient) {
            // A test can insert fixtures at any time, also in its own transaction.
            ids.check(key.sequence(), session.doReturningWork(
                    connection -> new Sql(connection).extremes(column.rows(), column.name())));
        }
        return key.next(ids);
    }

    /** Returns the key of this generator's column, which all classes of a hierarchy share. */
    public Key key(KeyColumn column) {
        if (target.get() == null) {
            var root = column.entity().getRootEntityDescriptor();
            var dialect = column.entity().getFactory().getJdbcServices().getDialect();
            String table = root.getIdentifierTableDetails().getTableName();
            boolean folded = dialect instanceof PostgreSQLDialect;
            Key key = Key.of(annotation, SqlName.parse(table, folded).name(), column.type());
            target.compareAndSet(null, new Target(column, key));
        }
        return target.get().key();
    }

    private KeyColumn findColumn(SessionFactoryImplementor factory) {
        List<KeyColumn> columns = new ArrayList<>();
        factory.getMappingMetamodel()
                .forEachEntityDescriptor(entity -> columns.addAll(KeyColumn.of(entity)));
        return columns.stream()
                .filter(column -> column.generator() == this)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException(
                        "@LseqId is not on a key column; put it on a Long or Integer with @Id"));
    }
}

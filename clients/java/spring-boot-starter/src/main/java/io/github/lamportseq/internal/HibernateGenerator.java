package io.github.lamportseq.internal;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.hibernate.dialect.PostgreSQLDialect;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.id.IdentifierGenerator;
import org.hibernate.persister.entity.EntityPersister;

/** The generator behind {@link LseqId}. It uses only what Hibernate 6.6 and 7 have in common. */
@SuppressWarnings("serial") // Hibernate never serializes a generator.
public final class HibernateGenerator implements IdentifierGenerator {
    /** The persistence property that holds the client. */
    public static final String CLIENT = "lseq.client";

    /** The last part of a qualified name, either quoted or plain. */
    private static final Pattern TABLE = Pattern.compile("[\"`\\[]([^\"`\\[]+)[\"`\\]]$|[^.]+$");

    private final LseqId annotation;
    private final Map<Class<?>, Key> keys = new ConcurrentHashMap<>();

    /** Hibernate calls this constructor. */
    public HibernateGenerator(LseqId annotation) {
        this.annotation = annotation;
    }

    @Override
    public Object generate(SharedSessionContractImplementor session, Object entity) {
        if (!(session.getFactory().getProperties().get(CLIENT) instanceof IdClient ids)) {
            throw new IllegalStateException("@LseqId has no client; set the persistence property `"
                    + CLIENT + "` to an IdClient, or import LseqAutoConfiguration in Spring");
        }
        Key key = keys.computeIfAbsent(
                entity.getClass(), type -> key(session.getEntityPersister(null, entity)));
        return key.next(ids);
    }

    /** Describes an entity's key. All classes of a hierarchy share the root's sequence. */
    public Key key(EntityPersister entity) {
        var root = entity.getRootEntityDescriptor();
        Matcher name = TABLE.matcher(root.getIdentifierTableDetails().getTableName());
        name.find();
        String table = name.group(1);
        if (table == null) {
            var dialect = entity.getFactory().getJdbcServices().getDialect();
            boolean folded = dialect instanceof PostgreSQLDialect;
            table = folded ? name.group().toLowerCase(Locale.ROOT) : name.group();
        }
        return Key.of(annotation, table, entity.getIdentifierType().getReturnedClass());
    }
}

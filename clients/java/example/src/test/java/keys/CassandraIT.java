package keys;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.datastax.oss.driver.api.core.CqlSession;
import io.github.lamportseq.annotation.LseqId;
import java.io.IOException;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.data.annotation.Id;
import org.springframework.data.cassandra.core.CassandraTemplate;
import org.springframework.data.cassandra.core.cql.PrimaryKeyType;
import org.springframework.data.cassandra.core.mapping.PrimaryKey;
import org.springframework.data.cassandra.core.mapping.PrimaryKeyClass;
import org.springframework.data.cassandra.core.mapping.PrimaryKeyColumn;
import org.springframework.data.cassandra.core.mapping.Table;
import shop.Databases;

/** Tests {@code @LseqId} on Spring Data Cassandra entities. */
@ExtendWith(Databases.class)
class CassandraIT extends WithServer {
    @PrimaryKeyClass
    record EventKey(
            @PrimaryKeyColumn(type = PrimaryKeyType.PARTITIONED) String tenant,
            @PrimaryKeyColumn @LseqId Integer id) {}

    @Table("events")
    record Event(@PrimaryKey EventKey key) {}

    @Table("parcels")
    static class Parcel {
        @Id @LseqId Long id;
    }

    @Table("parcels")
    record Primitive(@Id @LseqId long id) {}

    private final CqlSession session = Databases.session();

    /** Returns an application that knows these entities at startup. */
    private ApplicationContextRunner applicationWith(Class<?>... entities) {
        return application().withBean(CassandraTemplate.class, () -> {
            var template = new CassandraTemplate(session);
            for (Class<?> entity : entities) {
                template.getConverter().getMappingContext().getRequiredPersistentEntity(entity);
            }
            return template;
        });
    }

    @Test
    void aCompositeKeyGetsAnIntegerAndALaggingSequencePreventsStartup() throws IOException {
        session.execute("CREATE TABLE events (tenant text, id int, PRIMARY KEY (tenant, id))");
        assertRefused(applicationWith(Event.class), "`events`: the sequence does not exist");
        store.run("create", "events", "--start", "41");
        applicationWith(Event.class).run(context -> {
            var cassandra = context.getBean(CassandraTemplate.class);
            Event event = cassandra.insert(new Event(new EventKey("acme", null)));
            assertEquals(new EventKey("acme", 41), event.key());
            assertEquals(event, cassandra.selectOneById(event.key(), Event.class));
            cassandra.insert(new Event(new EventKey("acme", 1_000_000_000)));
        });
        assertRefused(applicationWith(Event.class), "behind the stored ID 1000000000");
    }

    @Test
    void theNextIdsAreLookedUpInALargeTableBeforeTheFirstInsert() throws IOException {
        session.execute("CREATE TABLE parcels (id bigint PRIMARY KEY)");
        for (int first = 0; first < 1100; first += 10) {
            session.execute(IntStream.range(first, first + 10)
                    .mapToObj(id -> "INSERT INTO parcels (id) VALUES (" + id + ");")
                    .collect(Collectors.joining("", "BEGIN UNLOGGED BATCH ", " APPLY BATCH")));
        }
        // Keep as the largest ID one that comes after the sampled rows in token order.
        long largest = session.execute("SELECT id FROM parcels").all().stream()
                .skip(1050).mapToLong(row -> row.getLong(0)).max().orElseThrow();
        for (long id = largest + 1; id < 1100; id++) {
            session.execute("DELETE FROM parcels WHERE id = " + id);
        }
        store.run("create", "parcels", "--start", Long.toString(largest));
        applicationWith().run(context -> {
            var cassandra = context.getBean(CassandraTemplate.class);
            var refusal =
                    assertThrows(RuntimeException.class, () -> cassandra.insert(new Parcel()));
            assertTrue(refusal.getMessage().contains("stored ID " + largest), refusal::toString);
            session.execute("DELETE FROM parcels WHERE id = " + largest);
            assertEquals(largest, cassandra.insert(new Parcel()).id);
        });
    }

    @Test
    void aPrimitiveKeyIsRefusedBecauseABatchWouldStoreItsZero() {
        assertRefused(applicationWith(Primitive.class), "declare it as Long or Integer");
    }
}

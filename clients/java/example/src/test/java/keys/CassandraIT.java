package keys;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.datastax.oss.driver.api.core.CqlSession;
import io.github.lamportseq.annotation.LseqId;
import jakarta.persistence.Entity;
import java.io.IOException;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.data.annotation.Id;
import org.springframework.data.cassandra.core.CassandraTemplate;
import org.springframework.data.cassandra.core.ReactiveCassandraTemplate;
import org.springframework.data.cassandra.core.cql.PrimaryKeyType;
import org.springframework.data.cassandra.core.cql.session.DefaultBridgedReactiveSession;
import org.springframework.data.cassandra.core.mapping.PrimaryKey;
import org.springframework.data.cassandra.core.mapping.PrimaryKeyClass;
import org.springframework.data.cassandra.core.mapping.PrimaryKeyColumn;
import org.springframework.data.cassandra.core.mapping.Table;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import reactor.core.publisher.Flux;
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

    @Table("letters")
    record Letter(@Id @LseqId Long id) {}

    @Table("fixtures")
    record Fixture(@Id @LseqId Long id) {}

    @Table("seeds")
    record Seed(@Id @LseqId Integer id) {}

    @Table("seeds")
    record SeedView(@Id @LseqId Integer id) {}

    @Table("sprouts")
    record Sprout(@Id @LseqId Long id) {}

    @Entity(name = "line_item")
    @Table("lineitem")
    static class LineItem {
        @jakarta.persistence.Id @Id @LseqId Long id;
    }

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
        Databases.createTable("events", "tenant text, id int, PRIMARY KEY (tenant, id)");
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
        Databases.createTable("parcels", "id bigint PRIMARY KEY");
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
    void aReactiveTemplateAloneGetsIdsAndFindsRowsInsideABlock() throws IOException {
        Databases.createTable("letters", "id bigint PRIMARY KEY");
        store.run("create", "letters");
        var application = application().withPropertyValues("lseq.buffering=false").withBean(
                ReactiveCassandraTemplate.class,
                () -> new ReactiveCassandraTemplate(new DefaultBridgedReactiveSession(session)));
        application.run(context -> assertEquals(
                new Letter(1L),
                context.getBean(ReactiveCassandraTemplate.class).insert(new Letter(null)).block()));
        session.execute("INSERT INTO letters (id) VALUES (2)");
        application.run(context -> {
            var insert = context.getBean(ReactiveCassandraTemplate.class).insert(new Letter(null));
            var refusal = assertThrows(IllegalStateException.class, insert::block);
            assertTrue(refusal.getMessage().contains("it issued 2"), refusal::toString);
        });
        // The check takes 3, and the insert skips 4.
        session.execute("INSERT INTO letters (id) VALUES (4)");
        application.run(context -> assertEquals(
                new Letter(5L),
                context.getBean(ReactiveCassandraTemplate.class).insert(new Letter(null)).block()));
    }

    @Test
    void explicitlySavedIdsAreNotAssignedWhetherOrNotTheyAreBuffered() throws IOException {
        Databases.createTable("seeds", "id int PRIMARY KEY");
        store.run("create", "seeds");
        applicationWith(Seed.class, SeedView.class).run(context -> {
            var cassandra = context.getBean(CassandraTemplate.class);
            cassandra.insert(new Seed(1));
            cassandra.insert(new SeedView(2));
            assertEquals(3, cassandra.insert(new Seed(null)).id());

            // By now, the client or the server holds the next IDs.
            cassandra.insert(new Seed(4));
            cassandra.insert(new Seed(6));
            assertEquals(5, cassandra.insert(new Seed(null)).id());
            assertEquals(7, cassandra.insert(new SeedView(null)).id());
            assertEquals(7, cassandra.count(Seed.class));
        });
    }

    @Test
    void aReactiveStreamDoesNotOverwriteItsEarlierFixedKeys() throws IOException {
        Databases.createTable("sprouts", "id bigint PRIMARY KEY");
        store.run("create", "sprouts");
        var cassandra = new ReactiveCassandraTemplate(new DefaultBridgedReactiveSession(session));
        cassandra.getConverter().getMappingContext().getRequiredPersistentEntity(Sprout.class);
        application().withBean(ReactiveCassandraTemplate.class, () -> cassandra).run(context -> {
            Flux<Sprout> fixed = Flux.range(1, 50).map(id -> new Sprout((long) id));
            Flux<Sprout> unset = Flux.range(1, 50).map(row -> new Sprout(null));
            fixed.concatWith(unset).flatMap(cassandra::insert).blockLast();
            assertEquals(100, cassandra.count(Sprout.class).block());
        });
    }

    @Test
    void aFieldThatIsAlsoStoredByJpaMustHaveOneSequence() throws IOException {
        store.run("create", "line_item");
        store.run("create", "lineitem");
        var database = new DriverManagerDataSource("jdbc:h2:mem:items;DB_CLOSE_DELAY=-1");
        assertRefused(
                Jpa.add(applicationWith(LineItem.class), database, "update", LineItem.class),
                "[two-sequences]");
    }

    @Test
    void theFakeSkipsFixturesThatAreInsertedAfterStartup() {
        Databases.createTable("fixtures", "id bigint PRIMARY KEY");
        applicationWith(Fixture.class)
                .withPropertyValues("lseq.fake=true", "lseq.disposable-database=true")
                .run(context -> {
                    session.execute("INSERT INTO fixtures (id) VALUES (7)");
                    var cassandra = context.getBean(CassandraTemplate.class);
                    assertEquals(8, cassandra.insert(new Fixture(null)).id());
                });
    }

    @Test
    void aPrimitiveKeyIsRefusedBecauseABatchWouldStoreItsZero() {
        assertRefused(applicationWith(Primitive.class), "declare it as Long or Integer");
    }
}

package keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.lamportseq.Definition;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.Sequence;
import io.github.lamportseq.annotation.LseqId;
import jakarta.persistence.Embeddable;
import jakarta.persistence.EmbeddedId;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import jakarta.persistence.IdClass;
import jakarta.persistence.Inheritance;
import jakarta.persistence.InheritanceType;
import jakarta.persistence.MappedSuperclass;
import jakarta.persistence.MapsId;
import jakarta.persistence.OneToMany;
import jakarta.persistence.OneToOne;
import jakarta.persistence.OrderBy;
import jakarta.persistence.PrimaryKeyJoinColumn;
import jakarta.persistence.Table;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.hibernate.SessionFactory;
import org.hibernate.annotations.SQLRestriction;
import org.hibernate.cfg.Configuration;
import org.hibernate.envers.Audited;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.boot.autoconfigure.AutoConfigurationPackages;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.data.repository.Repository;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** Tests {@code @LseqId} on JPA entities. */
@ExtendWith(OutputCaptureExtension.class)
class JpaIT extends WithServer {
    @MappedSuperclass
    static class Row {
        @Id @LseqId Long id;
    }

    @Entity
    @Table(schema = "sales", name = "`Line.Item`")
    static class LineItem extends Row {}

    @Entity(name = "note")
    @SQLRestriction("id < 100")
    static class Note extends Row {}

    @Entity(name = "animal")
    @Inheritance(strategy = InheritanceType.JOINED)
    static class Animal extends Row {}

    @Entity(name = "dog")
    @PrimaryKeyJoinColumn(name = "animal_id")
    static class Dog extends Animal {}

    @Entity(name = "payment")
    @Inheritance(strategy = InheritanceType.TABLE_PER_CLASS)
    abstract static class Payment extends Row {}

    @Entity(name = "refund")
    static class Refund extends Payment {}

    @Entity(name = "charge")
    static class Charge extends Payment {}

    @Entity(name = "ticket")
    static class Ticket {
        // The annotation also takes effect if the old one was left in place.
        @Id @GeneratedValue @LseqId("hibernate_sequence") Integer id;
    }

    @Entity(name = "label")
    static class Label {
        @Id @LseqId String id;
    }

    record LineKey(String tenant, Integer id) {}

    @MappedSuperclass
    @IdClass(LineKey.class)
    static class OfTenant {
        @Id String tenant = "acme";
        @Id @LseqId Integer id;
    }

    @Entity(name = "line")
    static class Line extends OfTenant {}

    @Entity(name = "heading")
    static class Heading extends OfTenant {}

    @Embeddable
    static class PartKey {
        String account = "acme";
        @LseqId Long id;
    }

    @Entity(name = "part")
    static class Part {
        @EmbeddedId PartKey key = new PartKey();
    }

    @Entity(name = "tool")
    static class Tool {
        @EmbeddedId PartKey key = new PartKey();
    }

    @Entity(name = "part_usage")
    static class Usage {
        @Id String name;
        PartKey part;
    }

    @Entity(name = "numbered")
    static class Numbered {
        @Id String name;
        @LseqId Long number;
    }

    @Entity(name = "post")
    static class Post extends Row {}

    @Entity(name = "blog")
    static class Blog {
        @Id String name;
        @OneToMany @OrderBy List<Post> posts;
    }

    interface Posts extends Repository<Post, Long> {
        Post findFirstByOrderByIdDesc();
    }

    @Entity(name = "author")
    @Audited
    static class Author extends Row {}

    @Entity(name = "portrait")
    static class Portrait extends Row {
        @MapsId @OneToOne Author author = new Author();
    }

    @Entity(name = "receipt")
    static class Receipt extends Row {}

    @Entity(name = "tag")
    static class Tag extends Row {
        String name;
    }

    @Entity(name = "country")
    static class Country extends Row {}

    /** A client whose servers describe their sequences, but have used up their blocks. */
    record WithoutIds(IdClient servers) implements IdClient {
        @Override
        public OptionalLong check(String name, long... storedIds) {
            return servers.check(name, storedIds);
        }

        @Override
        public Optional<Definition> definition(String name) {
            return servers.definition(name);
        }

        @Override
        public Sequence sequence(String name) {
            throw new IdException.Unavailable("the store is down");
        }

        @Override
        public Sequence bufferedSequence(String name) {
            return sequence(name);
        }
    }

    record Plain(@LseqId Long id) {}

    private final DriverManagerDataSource database = new DriverManagerDataSource("jdbc:h2:mem:"
            + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1;INIT=CREATE SCHEMA IF NOT EXISTS sales");
    private final JdbcTemplate sql = new JdbcTemplate(database);

    private ApplicationContextRunner applicationWith(Class<?>... entities) {
        return Jpa.add(application(), database, "update", entities);
    }

    private static Object persist(EntityManagerFactory factory, Object entity) {
        factory.unwrap(SessionFactory.class).inTransaction(session -> session.persist(entity));
        return factory.getPersistenceUnitUtil().getIdentifier(entity);
    }

    @Test
    void theSequenceIsNamedAfterTheRootTable() throws IOException {
        store.run("create", "Line.Item", "--start", "101");
        store.run("create", "animal", "--start", "201");
        store.run("create", "payment", "--start", "301");
        var application = applicationWith(
                LineItem.class, Animal.class, Dog.class, Payment.class, Refund.class, Charge.class);
        application.run(context -> assertEquals(
                List.of(101L, 201L, 202L, 301L, 302L),
                Stream.of(new LineItem(), new Dog(), new Animal(), new Refund(), new Charge())
                        .map(row -> persist(context.getBean(EntityManagerFactory.class), row))
                        .toList()));
        sql.update("INSERT INTO refund (id) VALUES (1000000000)");
        assertRefused(application, "behind the stored ID 1000000000");
    }

    @Test
    void aMissingOrLaggingSequencePreventsStartup() throws IOException {
        var application = applicationWith(Note.class);
        assertRefused(application, "`note`: the sequence does not exist");
        sql.update("INSERT INTO note (id) VALUES (500)");
        store.run("create", "note", "--start", "500");
        assertRefused(application, "is at 499, behind the stored ID 500");
        application.withPropertyValues("lseq.check=false")
                .run(context -> assertNull(context.getStartupFailure()));
        application.withPropertyValues("lseq.fake=true").run(context -> assertEquals(
                501L, persist(context.getBean(EntityManagerFactory.class), new Note())));
    }

    @Test
    void theFakeIsRefusedInADatabaseThatKeepsItsRows(@TempDir Path directory) {
        database.setUrl("jdbc:h2:file:" + directory.resolve("shop"));
        var application = applicationWith(Note.class).withPropertyValues("lseq.fake=true");
        assertRefused(application, "fake client cannot fill table `note`");
        sql.update("INSERT INTO note (id) VALUES (500)");
        assertRefused(application.withPropertyValues("lseq.check=false"), "fake client cannot");
        application.withPropertyValues("lseq.disposable-database=true").run(context -> assertEquals(
                501L, persist(context.getBean(EntityManagerFactory.class), new Note())));
    }

    @Test
    void theFakeSkipsFixturesInTheTransactionOfATest() {
        applicationWith(Note.class).withPropertyValues("lseq.fake=true").run(context -> {
            var sessions = context.getBean(EntityManagerFactory.class).unwrap(SessionFactory.class);
            var note = new Note();
            sessions.inTransaction(session -> {
                session.createNativeMutationQuery("INSERT INTO note VALUES (1), (7)")
                        .executeUpdate();
                session.persist(note);
            });
            assertEquals(8, note.id);
        });
    }

    @Test
    void theFakeFillsAJoinedSubclass() {
        applicationWith(Dog.class, Animal.class).withPropertyValues("lseq.fake=true").run(context ->
                assertEquals(1L, persist(context.getBean(EntityManagerFactory.class), new Dog())));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void eachRowOfAnHqlInsertGetsAnId(boolean fake) throws IOException {
        if (!fake) {
            store.run("create", "tag");
        }
        applicationWith(Tag.class).withPropertyValues("lseq.fake=" + fake).run(context -> {
            var sessions = context.getBean(EntityManagerFactory.class).unwrap(SessionFactory.class);
            sessions.inTransaction(session -> session
                    .createMutationQuery("insert into tag (name) values ('new'), ('old')")
                    .executeUpdate());
        });
        assertThat(sql.queryForList("SELECT id FROM tag", Long.class)).containsOnly(1L, 2L);
    }

    @Test
    void fixedKeysInsideTheServersBlockAreSkipped() throws IOException {
        // Closing a Spring Boot application disconnects the JDK's loggers from the console.
        Logger log = Logger.getLogger("io.github.lamportseq.internal.StoredKeys");
        List<String> warnings = new ArrayList<>();
        log.setFilter(entry -> warnings.add(entry.getMessage()));
        store.run("create", "country");
        var application = applicationWith(Country.class).withPropertyValues("lseq.buffering=false");
        application.run(context ->
                persist(context.getBean(EntityManagerFactory.class), new Country()));
        sql.update("INSERT INTO country VALUES (4), (5), (7)");
        application.run(context -> assertEquals(
                List.of(3L, 6L, 8L),
                Stream.generate(Country::new).limit(3)
                        .map(row -> persist(context.getBean(EntityManagerFactory.class), row))
                        .toList()));
        log.setFilter(null);
        assertThat(warnings).anyMatch(warning -> warning.startsWith("skipped ID 4"));
        sql.update("INSERT INTO country VALUES (9), (10)");
        assertRefused(application, "`lseq advance --above=10 -- 'country'`");
    }

    @Test
    void aPartOfACompositeKeyIsFilledAndChecked() throws IOException {
        store.run("create", "line", "--start", "41");
        var application = applicationWith(Line.class);
        application.run(context -> assertEquals(
                new LineKey("acme", 41),
                persist(context.getBean(EntityManagerFactory.class), new Line())));
        sql.update("INSERT INTO line (tenant, id) VALUES ('acme', 1000000000)");
        assertRefused(application, "behind the stored ID 1000000000");
    }

    @Test
    void aPartOfAnEmbeddedKeyIsFilled() throws IOException {
        store.run("create", "part", "--start", "41");
        applicationWith(Part.class).run(context -> {
            var part = new Part();
            persist(context.getBean(EntityManagerFactory.class), part);
            assertEquals(41, part.key.id);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void entitiesThatShareAnAnnotationKeepTheirOwnSequences(boolean check) {
        var rows = List.of(
                new Note(), new Post(), new Line(), new Heading(), new Part(), new Tool());
        applicationWith(rows.stream().map(Object::getClass).toArray(Class<?>[]::new))
                .withPropertyValues("lseq.fake=true", "lseq.check=" + check)
                .run(context -> {
                    rows.forEach(row -> persist(context.getBean(EntityManagerFactory.class), row));
                    IdClient ids = context.getBean(IdClient.class);
                    assertThat(List.of("note", "post", "line", "heading", "part", "tool"))
                            .allMatch(table -> ids.sequence(table).nextId() == 2);
                });
    }

    @Test
    void anEntityThatCopiesAKeyMayInheritTheAnnotation() throws IOException {
        store.run("create", "author", "--start", "41");
        applicationWith(Author.class, Portrait.class).run(context -> assertEquals(
                41L, persist(context.getBean(EntityManagerFactory.class), new Portrait())));
    }

    @Test
    void theCheckPassesIfNoIdCanBeTaken() throws IOException {
        store.run("create", "receipt");
        applicationWith(Receipt.class).run(running -> {
            persist(running.getBean(EntityManagerFactory.class), new Receipt());
            applicationWith(Receipt.class)
                    .withBean(IdClient.class, () -> new WithoutIds(running.getBean(IdClient.class)))
                    .run(context -> assertNull(context.getStartupFailure()));
        });
    }

    @Test
    void sortingByTheKeyIsReportedBeforeTheSequenceExists(CapturedOutput output) {
        assertRefused(applicationWith(Post.class, Blog.class), "[missing]");
        applicationWith(Post.class)
                .withPropertyValues("lseq.fake=true")
                .withBean(Posts.class, () -> Post::new)
                .run(context -> assertNull(context.getStartupFailure()));
        assertThat(output).contains(
                "Blog.posts sorts by", "Posts.findFirstByOrderByIdDesc sorts by");
    }

    @Test
    void anAnnotationBesideTheKeyPreventsStartup() {
        assertRefused(applicationWith(Numbered.class), "[ignored] @LseqId has no effect on");
    }

    @Test
    void anEmbeddedCopyOfAKeyCausesOnlyAWarning(CapturedOutput output) {
        applicationWith(Usage.class).run(context -> assertNull(context.getStartupFailure()));
        assertThat(output).contains("[no-effect] @LseqId has no effect on keys.JpaIT$PartKey.id");
    }

    @Test
    void anAnnotationInAClassThatNothingMapsIsReported(CapturedOutput output) {
        var application = application()
                .withClassLoader(new FilteredClassLoader("org.springframework.data"))
                .withInitializer(context ->
                        AutoConfigurationPackages.register(
                                (BeanDefinitionRegistry) context, "keys"));
        application.run(context -> assertNull(context.getStartupFailure()));
        assertThat(output).contains("no effect on keys.JpaIT$Plain.id");
    }

    @Test
    void anUnsupportedKeyTypePreventsStartup() {
        assertRefused(applicationWith(Label.class), "declare it as Long or Integer");
    }

    @Test
    void hibernateAloneFillsAnIntegerKeyAndNeverWrapsAround() throws IOException {
        store.run("create", "hibernate_sequence", "--start", "2147483647");
        var configuration = new Configuration()
                .addAnnotatedClass(Ticket.class)
                .setProperty("hibernate.hbm2ddl.auto", "create")
                .setProperty("hibernate.connection.url", database.getUrl());
        var builder = IdClient.builder(url).password("secret").timeout(Duration.ofMinutes(2));
        try (IdClient ids = builder.build()) {
            configuration.getProperties().put("lseq.client", ids);
            try (SessionFactory sessions = configuration.buildSessionFactory()) {
                assertEquals(Integer.MAX_VALUE, persist(sessions, new Ticket()));
                assertThrows(IdException.Exhausted.class, () -> persist(sessions, new Ticket()));
            }
        }
    }
}

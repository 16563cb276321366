package keys;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.annotation.LseqId;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import jakarta.persistence.Inheritance;
import jakarta.persistence.InheritanceType;
import jakarta.persistence.MappedSuperclass;
import jakarta.persistence.Table;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.hibernate.SessionFactory;
import org.hibernate.annotations.SQLRestriction;
import org.hibernate.cfg.Configuration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;

/** Tests {@code @LseqId} on JPA entities. */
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

    private final DriverManagerDataSource database = new DriverManagerDataSource("jdbc:h2:mem:"
            + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1;INIT=CREATE SCHEMA IF NOT EXISTS sales");
    private final JdbcTemplate sql = new JdbcTemplate(database);

    private ApplicationContextRunner applicationWith(Class<?>... entities) {
        return application().withBean(LocalContainerEntityManagerFactoryBean.class, () -> {
            var factory = new LocalContainerEntityManagerFactoryBean();
            factory.setDataSource(database);
            factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
            factory.setManagedTypes(PersistenceManagedTypes.of(
                    Stream.of(entities).map(Class::getName).toArray(String[]::new)));
            factory.getJpaPropertyMap().put("hibernate.hbm2ddl.auto", "update");
            return factory;
        });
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

package keys;

import static org.assertj.core.api.Assertions.assertThat;

import com.datastax.oss.driver.api.core.CqlSession;
import io.github.lamportseq.annotation.LseqId;
import io.github.lamportseq.spring.LseqAutoConfiguration;
import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.data.annotation.Id;
import org.springframework.data.cassandra.core.CassandraTemplate;
import org.springframework.data.cassandra.core.mapping.Table;
import shop.Databases;

/** Runs the commands that the deployment check prints for Cassandra tables. */
@ExtendWith(Databases.class)
class CassandraHintsIT {
    @Table("airlines")
    record Airline(@Id @LseqId Integer id) {}

    @Table("receipts")
    record Receipt(@Id @LseqId("-till's") Long id) {}

    @Table("routes")
    record Route(@Id @LseqId Integer id) {}

    @Table("gates")
    record Gate(@Id @LseqId Integer id) {}

    private static TestStore store;
    private static TestServer server;

    private final CqlSession session = Databases.session();

    /** The commands can scan only the tables of the store's own cluster. */
    @BeforeAll
    static void serve(@TempDir Path directory) throws IOException {
        store = new TestStore(directory, Databases.storeUrl());
        store.run("init", "--timeout", "5m");
        server = store.serve();
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    @Test
    void aMissingSequenceContinuesItsTableAfterTheStatedGap() throws IOException {
        createTable("airlines", "int", 123, 643);
        String refusal = refusal(Airline.class);
        assertThat(refusal).contains("[missing]", "a gap of a million").doesNotContain("create");
        store.runInShell(command(refusal));
        // The check takes the first ID after the gap.
        assertThat(insert(new Airline(null)).id()).isEqualTo(1_000_645);
    }

    @Test
    void theFormWithoutAGapWorksWithANameThatNeedsQuoting() throws IOException {
        createTable("receipts", "bigint", 41);
        String refusal = refusal(Receipt.class);
        assertThat(refusal).contains("`--complete`", "`--strict --type bigint`");
        store.runInShell(command(refusal)
                .replace("--execute", "--execute --complete --strict --type bigint"));
        assertThat(insert(new Receipt(null)).id()).isEqualTo(42);
    }

    @Test
    void aLaggingSequenceIsMovedByAScanAndNotToASampledId() throws IOException {
        createTable("routes", "int", 123, 643);
        store.run("create", "routes", "--ignore-table");
        String refusal = refusal(Route.class);
        assertThat(refusal).contains("[behind]", "643, which comes from a sample", "21 million");
        assertThat(refusal).doesNotContain("lseq advance");

        session.execute("INSERT INTO routes (id) VALUES (9000)");
        store.runInShell(command(refusal));
        assertThat(insert(new Route(null)).id()).isBetween(9001, 22_000_000);
    }

    @Test
    void anEmptyTableGetsANewSequenceOfItsType() throws IOException {
        createTable("gates", "int");
        String command = command(refusal(Gate.class));
        assertThat(command).isEqualTo("lseq create gates --type int");
        store.runInShell(command);
        assertThat(insert(new Gate(null)).id()).isEqualTo(1);
    }

    private void createTable(String name, String type, int... ids) {
        Databases.createTable(name, "id " + type + " PRIMARY KEY");
        for (int id : ids) {
            session.execute("INSERT INTO " + name + " (id) VALUES (" + id + ")");
        }
    }

    private ApplicationContextRunner applicationWith(Class<?> entity) {
        var cassandra = new CassandraTemplate(session);
        cassandra.getConverter().getMappingContext().getRequiredPersistentEntity(entity);
        return new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(LseqAutoConfiguration.class))
                .withPropertyValues("lseq.urls=" + server.url(), "lseq.timeout=2m")
                .withBean(CassandraTemplate.class, () -> cassandra);
    }

    /** Returns the innermost message, so that a cause with another hint fails the test. */
    private String refusal(Class<?> entity) {
        var failure = new AtomicReference<Throwable>();
        applicationWith(entity).run(context -> failure.set(context.getStartupFailure()));
        assertThat(failure.get()).isNotNull();
        return NestedExceptionUtils.getMostSpecificCause(failure.get()).getMessage();
    }

    private <T> T insert(T entity) {
        var inserted = new AtomicReference<T>();
        applicationWith(entity.getClass()).run(
                context -> inserted.set(context.getBean(CassandraTemplate.class).insert(entity)));
        return inserted.get();
    }

    private static String command(String refusal) {
        Matcher command = Pattern.compile("run `(lseq [^`]+)`").matcher(refusal);
        assertThat(command.find()).as(refusal).isTrue();
        return command.group(1);
    }
}

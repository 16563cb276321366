package keys;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.boot.health.contributor.Status;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.data.cassandra.core.CassandraTemplate;
import org.springframework.data.cassandra.core.convert.MappingCassandraConverter;
import org.springframework.data.cassandra.core.cql.CqlTemplate;

/** Tests the client bean. */
class PropertiesIT extends WithServer {
    @Test
    void theClientIssuesIdsUntilTheApplicationStops() throws IOException {
        store.run("create", "orders");
        store.run("create", "tickets", "--per-key");
        application().withPropertyValues("lseq.buffering=false").run(context -> {
            IdClient ids = context.getBean(IdClient.class);
            long first = ids.sequence("orders").nextId();           // one request for each ID
            long second = ids.bufferedSequence("orders").nextId();  // from memory
            long[] many = ids.sequence("orders").nextIds(3);        // one request for all
            long number = ids.sequence("tickets").nextId("acme");   // a counter for each key

            assertEquals(List.of(1L, 2L, 1L), List.of(first, second, number));
            assertArrayEquals(new long[] {3, 4, 5}, many);
            assertEquals(6, ids.bufferedSequence("orders").nextId());
            assertEquals(Status.UP, context.getBean(HealthIndicator.class).health().getStatus());
            context.close();
            assertThrows(IdException.class, ids::ping);
        });
    }

    @ParameterizedTest
    @CsvSource({
        "urls=, lseq.urls is not set",
        "ca-file=ca.pem, is not encrypted",
        "proxy=https://proxy.invalid, a proxy must",
        "timeout=0s, timeout must",
        "max-age=2d, maxAge must",
        "max-connections=0, maxConnections must"
    })
    void anInvalidPropertyPreventsStartup(String property, String reason) {
        assertRefused(application().withPropertyValues("lseq." + property), reason);
    }

    @Test
    void theFakeIsRefusedOutsideTests() {
        var production = new FilteredClassLoader("org.springframework.test");
        assertRefused(
                application().withClassLoader(production).withPropertyValues("lseq.fake=true"),
                "lseq.fake is set outside a test");
    }

    @Test
    void theFakeFillsCassandraTablesOnlyIfTheyAreDisposable() {
        var converter = new MappingCassandraConverter();
        converter.getMappingContext().getRequiredPersistentEntity(CassandraIT.Parcel.class);
        var application = application().withPropertyValues("lseq.fake=true").withBean(
                CassandraTemplate.class, () -> new CassandraTemplate(new CqlTemplate(), converter));
        assertRefused(application, "fake client cannot fill table `parcels`");
        application.withPropertyValues("lseq.disposable-database=true")
                .run(context -> assertNull(context.getStartupFailure()));
    }

    @Test
    void theHealthIndicatorCanBeDisabled() {
        application().withPropertyValues("management.health.lseq.enabled=false").run(context ->
                assertTrue(context.getBeansOfType(HealthIndicator.class).isEmpty()));
    }
}

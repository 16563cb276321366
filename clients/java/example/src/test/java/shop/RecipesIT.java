package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.testing.TestStore;
import jakarta.persistence.PersistenceConfiguration;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** Stores rows with the recipes of the manual and a real ID server. */
@ExtendWith(Databases.class)
@SpringBootTest(properties = {"ids.password=secret", "ids.timeout=2m"})
@DirtiesContext
class RecipesIT {
    private static TestStore store;
    private static String url;

    @Autowired Orders orders;

    @BeforeAll
    static void serve(@TempDir Path directory) throws IOException {
        store = TestStore.sqlite(directory);
        store.run("create", "orders", "--start", "5001");
        store.run("create", "invoices", "--start", "7001");
        store.run("create", "tickets", "--per-key");
        Path password = Files.writeString(directory.resolve("password"), "secret");
        url = store.serve("--password-file", password.toString()).url();
    }

    @DynamicPropertySource
    static void configure(DynamicPropertyRegistry properties) {
        properties.add("ids.urls", () -> url + "," + url);
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    @Test
    void springDataCassandraStoresAndUpdatesAnOrder(@Autowired StringRedisTemplate cache) {
        Order order = orders.save(new Order(null, "lamp"));
        assertTrue(order.id() >= 5001, order::toString);
        orders.save(new Order(order.id(), "desk"));
        assertEquals("desk", orders.findById(order.id()).orElseThrow().item());

        cache.opsForValue().set("item", "desk");
        assertEquals("desk", cache.opsForValue().get("item"));
        assertNull(cache.opsForValue().get("orders"));
    }

    @Test
    void hibernateCommitsInvoices(@Autowired Invoices invoices, @Autowired JdbcTemplate sql) {
        invoices.saveAll(List.of(new Invoice(), new Invoice()));
        List<Long> stored = sql.queryForList("SELECT id FROM invoice ORDER BY id", Long.class);
        assertEquals(2, stored.size());
        assertTrue(stored.get(0) >= 7001, stored::toString);
    }

    @Test
    void hibernateWorksWithoutSpring(@Autowired IdClient ids) {
        var configuration = new PersistenceConfiguration("plain")
                .managedClass(Invoice.class)
                .property(PersistenceConfiguration.JDBC_URL, "jdbc:h2:mem:plain")
                .property(PersistenceConfiguration.SCHEMAGEN_DATABASE_ACTION, "create")
                .property("lseq.client", ids);
        try (var database = configuration.createEntityManagerFactory()) {
            Invoice invoice = new Invoice();
            database.runInTransaction(entities -> entities.persist(invoice));
            Invoice stored = database.callInTransaction(all -> all.find(Invoice.class, invoice.id));
            assertTrue(stored.id >= 7001);
        }
    }

    @Test
    void eachKindOfCallGivesAnIdToStore(@Autowired IdClient ids) {
        long first = ids.sequence("orders").nextId();           // one request for each ID
        long second = ids.bufferedSequence("orders").nextId();  // from memory
        long number = ids.sequence("tickets").nextId("acme");   // a counter for each key

        assertTrue(first >= 5001 && second >= 5001 && first != second);
        orders.save(new Order(first, "ticket " + number));
        orders.save(new Order(second, "ticket " + number));
        assertEquals("ticket 1", orders.findById(first).orElseThrow().item());
        assertEquals("ticket 1", orders.findById(second).orElseThrow().item());
    }
}

package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.testing.TestStore;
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
@SpringBootTest(properties = {"lseq.password=secret", "lseq.timeout=2m"})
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
        store.run("create", "refunds", "--start", "9001");
        store.run("create", "tickets", "--per-key");
        Path password = Files.writeString(directory.resolve("password"), "secret");
        url = store.serve("--password-file", password.toString()).url();
    }

    @DynamicPropertySource
    static void configure(DynamicPropertyRegistry properties) {
        properties.add("lseq.urls", () -> url + "," + url);
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    @Test
    void springDataCassandraStoresAndUpdatesAnOrder(@Autowired StringRedisTemplate cache) {
        Order order = orders.save(new Order(null, "lamp"));
        assertEquals(5001, order.id());
        orders.save(new Order(order.id(), "desk"));
        assertEquals(new Order(5001L, "desk"), orders.findById(5001L).orElseThrow());

        cache.opsForValue().set("item", "desk");
        assertEquals("desk", cache.opsForValue().get("item"));
        assertNull(cache.opsForValue().get("orders"));
    }

    @Test
    void hibernateCommitsInvoices(@Autowired Invoices invoices, @Autowired JdbcTemplate sql) {
        invoices.saveAll(List.of(new Invoice(), new Invoice()));
        assertEquals(
                List.of(7001L, 7002L),
                sql.queryForList("SELECT id FROM invoice ORDER BY id", Long.class));
    }

    @Test
    void eachKindOfCallGivesAnIdToStore(@Autowired IdClient ids) {
        long first = ids.sequence("refunds").nextId();          // one request for each ID
        long second = ids.bufferedSequence("refunds").nextId(); // from memory
        long number = ids.sequence("tickets").nextId("acme");   // a counter for each key

        orders.save(new Order(first, "ticket " + number));
        orders.save(new Order(second, "ticket " + number));
        assertEquals("ticket 1", orders.findById(9001L).orElseThrow().item());
        assertEquals("ticket 1", orders.findById(9002L).orElseThrow().item());
    }
}

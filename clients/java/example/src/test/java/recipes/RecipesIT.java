package recipes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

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
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import shop.Databases;

/** Stores rows with the released recipes and a real ID server. */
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
    void springDataCassandraStoresAndUpdatesAnOrder() {
        Order order = orders.save(new Order(null, "lamp"));
        assertTrue(order.id() >= 5001, order::toString);
        orders.save(new Order(order.id(), "desk"));
        assertEquals("desk", orders.findById(order.id()).orElseThrow().item());
    }

    @Test
    void hibernateCommitsInvoices(@Autowired Invoices invoices, @Autowired JdbcTemplate sql) {
        invoices.saveAll(List.of(new Invoice(), new Invoice()));
        List<Long> stored = sql.queryForList("SELECT id FROM invoice ORDER BY id", Long.class);
        assertEquals(2, stored.size());
        assertTrue(stored.get(0) >= 7001, stored::toString);
    }
}

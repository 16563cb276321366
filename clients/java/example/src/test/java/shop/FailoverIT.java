package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.data.cassandra.core.query.CassandraPageRequest;
import org.springframework.data.domain.Slice;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** Stores orders while two ID servers are killed and restarted in turn. Run it with `failover`. */
@ExtendWith(Databases.class)
@SpringBootTest(properties = "lseq.fake=false")
@DirtiesContext
class FailoverIT {
    private static final int ROWS = 100_000;
    private static final int KILLS = 10;
    private static final int THREADS = 16;

    /** Small responses make the buffer depend on the servers during every outage. */
    private static final String[] OPTIONS = {"--ids-per-call", "100"};

    private static final List<TestServer> servers = new ArrayList<>();
    private static TestStore store;

    @BeforeAll
    static void serve(@TempDir Path directory) throws IOException {
        String url = "cassandra://" + Databases.node() + "/" + Databases.KEYSPACE;
        store = new TestStore(directory, url);
        store.run("init");
        store.run("create", "orders", "--ignore-table");
        store.run("create", "invoice", "--ignore-table");
        servers.addAll(List.of(store.serve(OPTIONS), store.serve(OPTIONS)));
    }

    @DynamicPropertySource
    static void configure(DynamicPropertyRegistry properties) {
        properties.add("lseq.urls", () -> servers.get(0).url() + "," + servers.get(1).url());
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    @Test
    void noIdIsDuplicatedAndNoSaveFails(@Autowired Orders orders) throws Exception {
        Set<Order> saved = ConcurrentHashMap.newKeySet();
        ExecutorService threads = Executors.newFixedThreadPool(THREADS);
        try {
            List<Future<Boolean>> saves = IntStream.range(0, ROWS)
                    .mapToObj(row -> new Order(null, "item " + row))
                    .map(order -> threads.submit(() -> saved.add(orders.save(order))))
                    .toList();
            // Each server stays down for half of a period.
            int period = ROWS / KILLS;
            for (int row = 0; row < ROWS; row++) {
                saves.get(row).get();
                int victim = row / period % 2;
                if (row % period == period / 4) {
                    servers.get(victim).close();
                } else if (row % period == 3 * period / 4) {
                    servers.set(victim, store.serveOn(servers.get(victim).port(), OPTIONS));
                }
            }
        } finally {
            threads.shutdownNow();
        }
        assertEquals(ROWS, saved.stream().map(Order::id).distinct().count());

        Slice<Order> page = orders.findAll(CassandraPageRequest.first(5000));
        page.forEach(saved::remove);
        while (page.hasNext()) {
            page = orders.findAll(page.nextPageable());
            page.forEach(saved::remove);
        }
        assertEquals(0, saved.size(), "orders that are missing from the table");
    }
}

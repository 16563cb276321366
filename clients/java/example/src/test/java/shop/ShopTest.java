package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.boot.health.contributor.Status;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.data.cassandra.core.ReactiveCassandraOperations;
import org.springframework.test.annotation.DirtiesContext;

/** The whole application, which needs its databases but no ID server. */
@ExtendWith(Databases.class)
@SpringBootTest(properties = "lseq.disposable-database=true")
@DirtiesContext
class ShopTest {
    @Test
    void storesAndUpdatesRows(@Autowired Orders orders, @Autowired Invoices invoices) {
        assertEquals(1, invoices.save(new Invoice()).id);
        long id = orders.save(new Order(null, "lamp")).id();
        orders.save(new Order(id, "desk"));
        assertEquals("desk", orders.findById(id).orElseThrow().item());
    }

    @Test
    void storesAnOrderReactively(@Autowired ReactiveCassandraOperations cassandra) {
        Order order = cassandra.insert(new Order(null, "lamp")).block();
        assertEquals(order, cassandra.selectOneById(order.id(), Order.class).block());
    }

    @Test
    void reportsHealth(@Autowired HealthIndicator lseqHealthIndicator,
            @Autowired FakeIdClient ids) {
        ids.failWith(new IdException.Unavailable("no server"));
        assertEquals(Status.DOWN, lseqHealthIndicator.health().getStatus());
        ids.failWith(null);
        assertEquals(Status.UP, lseqHealthIndicator.health().getStatus());
    }
}

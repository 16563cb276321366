package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.data.cassandra.test.autoconfigure.DataCassandraTest;
import org.springframework.test.annotation.DirtiesContext;

/** A Cassandra slice, which needs no ID server. */
@ExtendWith(Databases.class)
@DataCassandraTest(properties = "lseq.disposable-database=true")
@DirtiesContext
class OrdersTest {
    @Test
    void storesAnOrder(@Autowired Orders orders) {
        Order order = orders.save(new Order(null, "lamp"));
        assertEquals("lamp", orders.findById(order.id()).orElseThrow().item());
    }
}

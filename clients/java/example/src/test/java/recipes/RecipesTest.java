package recipes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.bean.override.convention.TestBean;
import shop.Databases;

/** The released recipe for tests, which needs no ID server. */
@ExtendWith(Databases.class)
@SpringBootTest
@DirtiesContext
class RecipesTest {
    @TestBean IdClient ids;

    static IdClient ids() {
        return new FakeIdClient();
    }

    @Test
    void storesAnOrder(@Autowired Orders orders) {
        assertEquals(1, orders.save(new Order(null, "lamp")).id());
        assertEquals("lamp", orders.findById(1L).orElseThrow().item());
    }

    @Test
    void storesAnInvoiceOnlyWithAnId(@Autowired Invoices invoices) {
        FakeIdClient fake = (FakeIdClient) ids;
        fake.failWith(new IdException.Unavailable("no server"));
        try {
            assertThrows(IdException.Unavailable.class, () -> invoices.save(new Invoice()));
        } finally {
            fake.failWith(null);
        }
        assertEquals(1, invoices.save(new Invoice()).id);
        assertEquals(1, invoices.count());
    }
}

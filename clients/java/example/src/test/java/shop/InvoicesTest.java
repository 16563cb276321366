package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdException;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.data.jpa.test.autoconfigure.DataJpaTest;

/** A JPA slice, which needs no ID server. */
@DataJpaTest
class InvoicesTest {
    @Test
    void storesAnInvoiceOnlyWithAnId(@Autowired Invoices invoices, @Autowired FakeIdClient ids) {
        assertEquals(1, invoices.saveAndFlush(new Invoice()).id);
        ids.failWith(new IdException.Unavailable("no server"));
        assertThrows(IdException.Unavailable.class, () -> invoices.save(new Invoice()));
    }
}

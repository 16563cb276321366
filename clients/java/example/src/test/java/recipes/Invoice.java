package recipes;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
class Invoice {
    @Id @LseqId("invoices") Long id;
    long cents;
}

package shop;

import io.github.lamportseq.annotation.LseqId;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
class Invoice {
    @Id @LseqId Long id;
    long cents;
}

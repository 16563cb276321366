package shop;

import io.github.lamportseq.annotation.LseqId;
import org.springframework.data.annotation.Id;
import org.springframework.data.cassandra.core.mapping.Table;

@Table("orders")
record Order(@Id @LseqId Long id, String item) {}

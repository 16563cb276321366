package recipes;

import io.github.lamportseq.IdClient;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.id.IdentifierGenerator;

public record LseqIdGenerator(LseqId sequence) implements IdentifierGenerator {
    @Override
    public Object generate(SharedSessionContractImplementor session, Object entity) {
        IdClient ids = (IdClient) session.getFactory().getProperties().get("lseq.client");
        return ids.bufferedSequence(sequence.value()).nextId();
    }
}

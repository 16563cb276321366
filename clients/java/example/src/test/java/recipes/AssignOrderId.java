package recipes;

import com.datastax.oss.driver.api.core.CqlIdentifier;
import io.github.lamportseq.IdClient;
import org.springframework.data.cassandra.core.mapping.event.BeforeConvertCallback;
import org.springframework.stereotype.Component;

@Component
record AssignOrderId(IdClient ids) implements BeforeConvertCallback<Order> {
    @Override
    public Order onBeforeConvert(Order order, CqlIdentifier table) {
        if (order.id() != null) {
            return order;
        }
        return new Order(ids.bufferedSequence("orders").nextId(), order.item());
    }
}

// spring-data-cassandra spring-data-redis: 10 entities written to Cassandra and read back
import com.datastax.oss.driver.api.core.*;
import java.net.InetSocketAddress;
import org.springframework.data.annotation.Id;
import org.springframework.data.cassandra.core.CassandraTemplate;
import org.springframework.data.cassandra.core.mapping.Table;
import org.springframework.data.cassandra.core.mapping.event.BeforeConvertCallback;
import org.springframework.data.mapping.callback.EntityCallbacks;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

class Main {
    public static void main(String[] arguments) {
        // Allow for a test cluster that shares its cores with the clients.
        System.setProperty("datastax-java-driver.basic.request.timeout", "20 seconds");
        System.setProperty("datastax-java-driver.basic.load-balancing-policy.class", "DcInferringLoadBalancingPolicy");
        var redis = new LettuceConnectionFactory("127.0.0.1", 7379);
        redis.start();
        var node = new InetSocketAddress("cassandra-1", 9042);
        try (var session = CqlSession.builder().addContactPoint(node).withKeyspace("shop").build()) {
            var template = new CassandraTemplate(session);
            template.setEntityCallbacks(EntityCallbacks.create(new AssignOrderId(new StringRedisTemplate(redis))));
            for (int i = 0; i < 10; i++) {
                Order order = template.insert(new Order(null, "lamp"));
                System.out.println(template.selectOneById(order.id(), Order.class).id());
            }
        } finally {
            redis.destroy();
        }
    }
}

EXAMPLE BeforeConvertCallback

// spring-data-redis: 10 IDs from a RedisAtomicLong
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.support.atomic.RedisAtomicLong;

class Main {
    public static void main(String[] arguments) {
        var redis = new LettuceConnectionFactory("127.0.0.1", 7379);
        redis.start();
        try {
            var orders = new RedisAtomicLong("orders", redis);
            for (int i = 0; i < 10; i++) System.out.println(orders.incrementAndGet());
        } finally {
            redis.destroy();
        }
    }
}

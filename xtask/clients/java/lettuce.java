// lettuce-core: 10 IDs on one connection
import io.lettuce.core.*;

class Main {
    public static void main(String[] arguments) {
        try (RedisClient client = RedisClient.create("redis://127.0.0.1:7379")) {
            var ids = client.connect().sync();
            for (int i = 0; i < 10; i++) System.out.println(ids.incr("orders"));
        }
    }
}

// jedis: one ID, then 9 in a pipeline
import redis.clients.jedis.*;

class Main {
    public static void main(String[] arguments) {
        try (Jedis ids = new Jedis("127.0.0.1", 7379)) {
            System.out.println(ids.incr("orders"));
            Pipeline pipeline = ids.pipelined();
            for (int i = 0; i < 9; i++) pipeline.incr("orders");
            pipeline.syncAndReturnAll().forEach(System.out::println);
        }
    }
}

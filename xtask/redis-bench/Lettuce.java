// Calls INCR from CALLS threads. Prints each name and ID, then the rate.
import io.lettuce.core.RedisClient;
import java.util.concurrent.*;
import java.util.stream.*;

class Lettuce {
    public static void main(String[] arguments) throws Exception {
        String port = arguments[0], pattern = arguments[1];
        int[] numbers = Stream.of(arguments).skip(2).mapToInt(Integer::parseInt).toArray();
        int keys = numbers[0], calls = numbers[1], connections = numbers[2], seconds = numbers[3];
        var lines = new ConcurrentLinkedQueue<String>();
        var threads = Executors.newFixedThreadPool(calls);
        try (RedisClient client = RedisClient.create("redis://127.0.0.1:" + port)) {
            var clients = Stream.generate(() -> client.connect().sync()).limit(connections).toList();
            long start = System.nanoTime(), end = start + seconds * 1_000_000_000L;
            var callers = IntStream.range(0, calls).mapToObj(number -> threads.submit(() -> {
                while (System.nanoTime() < end) {
                    String key = "%012d".formatted(ThreadLocalRandom.current().nextInt(keys));
                    String name = pattern.replace("__rand_int__", key);
                    lines.add(name + " " + clients.get(number % connections).incr(name));
                }
            })).toList();
            for (var caller : callers) caller.get();
            double rate = 1e9 * lines.size() / (System.nanoTime() - start);
            System.out.println(String.join("\n", lines) + "\n" + rate);
        } finally {
            threads.shutdown();
        }
    }
}

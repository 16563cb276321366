package bench;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.Sequence;
import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.time.Duration;

/** Shows how long a buffer outlasts its servers, and how long the first failing call takes. */
public final class Outage {
    private Outage() {}

    public static void main(String[] arguments) throws IOException, InterruptedException {
        measure("Until the buffer is empty, at 1,000 IDs/s", Duration.ofSeconds(60), 1);
        measure("Until the buffer is 5 s old, at 10 IDs/s", Duration.ofSeconds(5), 100);
    }

    private static void measure(String title, Duration maxAge, long periodMillis)
            throws IOException, InterruptedException {
        try (TestStore store = Load.store()) {
            TestServer one = store.serve();
            TestServer two = store.serve();
            IdClient ids = IdClient.builder(one.url(), two.url()).maxAge(maxAge).build();
            Sequence orders = ids.bufferedSequence("orders");
            Load.run(orders, 1000, 10);
            one.close();
            two.close();
            long killed = System.nanoTime();
            for (long issued = 0; ; issued++) {
                long called = System.nanoTime();
                try {
                    orders.nextId();
                } catch (IdException.Unavailable failure) {
                    System.out.printf(
                            "%s: %,d IDs in %.1f s, then a failure after %.3f s%n  %s%n",
                            title,
                            issued,
                            (called - killed) / 1e9,
                            (System.nanoTime() - called) / 1e9,
                            failure.getMessage());
                    return;
                }
                Thread.sleep(periodMillis);
            }
        }
    }
}

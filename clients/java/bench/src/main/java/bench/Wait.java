package bench;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.Sequence;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;

/** Counts how often a caller waits at 100,000 IDs/s, with the defaults of client and server. */
public final class Wait {
    private static final int RATE = 100_000;

    private Wait() {}

    public static void main(String[] arguments) throws IOException {
        try (TestStore store = Load.store()) {
            Sequence orders = IdClient.create(store.serve().url()).bufferedSequence("orders");
            System.out.println("Waits in the first 100,000 calls: " + Load.run(orders, RATE, 1));
            System.out.println("Waits in the next 2,000,000 calls: " + Load.run(orders, RATE, 20));
        }
    }
}

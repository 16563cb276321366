package bench;

import io.github.lamportseq.Sequence;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A steady demand for IDs. */
final class Load {
    private Load() {}

    /** Returns a new SQLite store with the sequence {@code orders}. */
    static TestStore store() throws IOException {
        TestStore store = TestStore.sqlite(Files.createTempDirectory("store"));
        store.run("create", "orders");
        return store;
    }

    /**
     * Takes IDs in a burst every 10 ms, and returns how often the thread waited inside a call.
     * Unlike the duration of a call, this count does not include preemption or garbage collection.
     */
    static long run(Sequence sequence, int perSecond, int seconds) {
        long waits = 0;
        long start = System.nanoTime();
        for (int burst = 1; burst <= 100 * seconds; burst++) {
            long before = waitsOfThisThread();
            for (int i = 0; i < perSecond / 100; i++) {
                sequence.nextId();
            }
            waits += waitsOfThisThread() - before;
            long due = start + TimeUnit.MILLISECONDS.toNanos(10L * burst);
            while (due - System.nanoTime() > 0) {
                LockSupport.parkNanos(due - System.nanoTime());
            }
        }
        return waits;
    }

    private static long waitsOfThisThread() {
        long thread = Thread.currentThread().threadId();
        return ManagementFactory.getThreadMXBean().getThreadInfo(thread).getWaitedCount();
    }
}

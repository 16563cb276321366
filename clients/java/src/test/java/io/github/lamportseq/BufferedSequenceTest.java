package io.github.lamportseq;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.NotSerializableException;
import java.io.ObjectOutputStream;
import java.io.OutputStream;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import org.junit.jupiter.api.Test;

/** Tests the buffer with a simulated clock, running its background tasks step by step. */
class BufferedSequenceTest implements BufferedSequence.Scheduler {
    private record Timer(long due, Runnable task) {}

    private static final Duration MAX_AGE = Duration.ofSeconds(60);

    private final Queue<Runnable> refills = new ArrayDeque<>();
    private final Queue<Timer> timers = new PriorityQueue<>(Comparator.comparing(Timer::due));
    private final List<Long> counts = new ArrayList<>();
    private long now;
    private long allocated;
    private long maxValue = Long.MAX_VALUE;
    private long maxCount = 10_000;
    private Duration latency = Duration.ZERO;
    private boolean strict;
    private IdException failure;

    private final Sequence orders = new BufferedSequence(
            "orders", null, this::allocate, () -> "", this,
            () -> Deadline.after(Duration.ofMillis(1)), MAX_AGE);

    private Allocation allocate(long count, Deadline deadline) {
        counts.add(count);
        now += latency.toNanos();
        if (failure != null) {
            throw failure;
        } else if (count > maxCount) {
            throw new IdException.InvalidRequest("too many");
        } else if (count > maxValue - allocated) {
            throw new IdException.Exhausted("too few left");
        }
        allocated += count;
        var range = new Allocation.Range(allocated - count + 1, 1, count);
        return new Allocation(List.of(range), strict, maxCount);
    }

    @Override
    public long nanoTime() {
        return now;
    }

    @Override
    public void execute(Runnable task) {
        refills.add(task);
    }

    @Override
    public void schedule(Runnable task, long delayNanos) {
        timers.add(new Timer(now + delayNanos, task));
    }

    private void pass(Duration time) {
        while (!refills.isEmpty()) {
            refills.remove().run();
        }
        now += time.toNanos();
        while (!timers.isEmpty() && timers.peek().due() <= now) {
            timers.remove().task().run();
        }
    }

    /** Takes IDs at a steady rate, and returns the last one. */
    private long take(int count, int perSecond) {
        long id = 0;
        for (int i = 0; i < count; i++) {
            id = orders.nextId();
            pass(Duration.ofNanos(1_000_000_000 / perSecond));
        }
        return id;
    }

    @Test
    void theBufferGrowsAndShrinksWithDemand() {
        assertEquals(60_000, take(60_000, 1000));
        long buffered = allocated - 60_000;
        assertTrue(buffered >= 2_000 && buffered <= 15_000, "buffered " + buffered);
        long last = take(600, 1);
        assertTrue(allocated - last <= 64, "buffered " + (allocated - last));
    }

    @Test
    void highDemandKeepsSeveralRequestsInReserve() {
        assertEquals(1_000_000, take(1_000_000, 100_000));
        assertEquals(1, counts.stream().filter(count -> count == 1).count(), "callers that waited");
        assertTrue(allocated - 1_000_000 > 10 * maxCount);
    }

    @Test
    void anOutageDrainsTheBufferAndThenFails() {
        take(1000, 1000);
        failure = new IdException.Unavailable("down");
        assertEquals(allocated, take((int) allocated - 1000, 1000));
        assertThrows(IdException.Unavailable.class, orders::nextId);
        failure = null;
        assertEquals(allocated + 1, orders.nextId());
    }

    @Test
    void oldIdsAreBurnedEvenDuringAnOutage() {
        take(2, 1_000_000_000);
        failure = new IdException.Unavailable("down");
        pass(MAX_AGE.minusMillis(1));
        assertEquals(3, orders.nextId());
        pass(Duration.ofMillis(1));
        assertThrows(IdException.Unavailable.class, orders::nextId);
    }

    @Test
    void anIdleBufferSendsNoRequests() {
        take(1, 1);
        pass(MAX_AGE);
        pass(MAX_AGE);
        assertEquals(2, counts.size());
    }

    @Test
    void theAgeIncludesTheTimeOfTheRequest() {
        latency = MAX_AGE;
        take(1, 1);
        assertEquals(allocated + 1, orders.nextId());
    }

    @Test
    void aStrictSequenceIsNeverBuffered() {
        strict = true;
        assertEquals(100, take(100, 1000));
        assertEquals(100, allocated);
    }

    @Test
    void aRefillThatTurnsOutStrictIsBurned() {
        orders.nextId();
        strict = true;
        pass(Duration.ZERO);
        assertEquals(allocated + 1, orders.nextId());
        assertTrue(refills.isEmpty());
    }

    @Test
    void aStopBurnsTheBuffer() {
        take(1, 1000);
        assertEquals(2, orders.nextId());
        failure = new IdException.Stopped("rolled back");
        pass(Duration.ZERO);
        assertThrows(IdException.Stopped.class, orders::nextId);
    }

    @Test
    void theLastIdsOfASequenceAreIssued() {
        maxValue = 100;
        assertEquals(100, take(100, 1000));
        assertThrows(IdException.Exhausted.class, orders::nextId);
    }

    @Test
    void aLowerLimitOnAnotherServerIsLearned() {
        take(1000, 1000);
        maxCount = 10;
        assertEquals(10_000, take(9000, 1000));
        assertEquals(10, counts.get(counts.size() - 1));
    }

    @Test
    void waitingForARefillTimesOut() {
        orders.nextId();
        assertThrows(IdException.Unavailable.class, orders::nextId);
        assertEquals(1, refills.size());
    }

    @Test
    void aBufferCannotBeSerialized() throws IOException {
        try (var output = new ObjectOutputStream(OutputStream.nullOutputStream())) {
            assertThrows(NotSerializableException.class, () -> output.writeObject(orders));
        }
    }
}

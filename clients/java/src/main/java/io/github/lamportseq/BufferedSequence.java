package io.github.lamportseq;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * Issues IDs from the current block, while one background task keeps further blocks in reserve.
 *
 * <p>A caller that finds no block waits for that task. If none is running, the caller requests a
 * single ID itself. That one path serves the first call, every call for a strict sequence, the
 * first call after an outage, and the last IDs of a sequence, which are too few for a block.
 */
final class BufferedSequence implements Sequence {
    /** Allocates exactly {@code count} IDs, or throws {@link IdException}. */
    interface Source {
        Allocation allocate(long count, Deadline deadline);
    }

    /** The clock and the background threads. */
    interface Scheduler {
        long nanoTime();

        void execute(Runnable task);

        void schedule(Runnable task, long delayNanos);
    }

    private static final System.Logger LOG = System.getLogger(IdClient.class.getName());
    private static final long MIN_COUNT = 32;
    private static final Duration DEMAND_WINDOW = Duration.ofSeconds(5);

    private final String name;
    private final Sequence unbuffered;
    private final Source source;
    private final Supplier<String> explainTimeout;
    private final Scheduler scheduler;
    private final Supplier<Deadline> deadlines;
    private final long maxAgeNanos;
    private final double windowNanos;

    /** Whether the last refill failed, so that an outage is logged once. */
    private final AtomicBoolean failing = new AtomicBoolean();

    private final Lock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();

    // The lock guards the fields below. Only `current` is also read without it.
    private volatile Block current;
    private final Queue<Block> reserve = new ArrayDeque<>();
    private long reservedIds;
    /** The server's limit for one request, or 0 if the sequence must not be buffered now. */
    private long maxCount;
    /** A moving estimate of the IDs issued in one window, as of {@code demandTime}. */
    private double demand;
    private long demandTime;
    private boolean refilling;

    BufferedSequence(
            String name,
            Sequence unbuffered,
            Source source,
            Supplier<String> explainTimeout,
            Scheduler scheduler,
            Supplier<Deadline> deadlines,
            Duration maxAge) {
        this.name = name;
        this.unbuffered = unbuffered;
        this.source = source;
        this.explainTimeout = explainTimeout;
        this.scheduler = scheduler;
        this.deadlines = deadlines;
        maxAgeNanos = maxAge.toNanos();
        // The buffer holds less than three windows of IDs, so steady demand uses them in time.
        windowNanos = Math.min(DEMAND_WINDOW.toNanos(), maxAgeNanos / 4);
        demandTime = scheduler.nanoTime();
    }

    @Override
    public long nextId() {
        Block block = current;
        long index = block == null ? -1 : block.claim();
        return index >= 0 ? block.id(index) : nextIdSlowly();
    }

    @Override
    public long nextId(String key) {
        return unbuffered.nextId(key);
    }

    @Override
    public long[] nextIds(int count) {
        return count <= 0
                ? unbuffered.nextIds(count)
                : allocate(count, deadlines.get()).ids();
    }

    @Override
    public long[] nextIds(String key, int count) {
        return unbuffered.nextIds(key, count);
    }

    /** Burns the buffer of a closed client, whose last refill may fail without a warning. */
    void close() {
        failing.set(true);
        locked(this::burnAll);
    }

    private long nextIdSlowly() {
        Deadline deadline = deadlines.get();
        lock.lock();
        try {
            while (current != null || !reserve.isEmpty() || refilling) {
                long index = current == null ? -1 : current.claim();
                if (index >= 0) {
                    startRefill();
                    return current.id(index);
                } else if (current != null || !reserve.isEmpty()) {
                    switchBlock();
                } else if (changed.awaitNanos(deadline.nanosLeft()) <= 0
                        && !deadline.extendIfHeldUp()) {
                    throw new IdException.Unavailable("the buffer of `" + name + "` is empty, and"
                            + " no server answered in time" + explainTimeout.get());
                }
            }
        } catch (InterruptedException interrupted) {
            throw Servers.interrupted();
        } finally {
            lock.unlock();
        }
        Allocation single = allocate(1, deadline);
        locked(() -> {
            maxCount = single.strict() ? 0 : single.maxCount();
            recordDemand(1);
            startRefill();
        });
        return single.first();
    }

    private void switchBlock() {
        recordDemand(current == null ? 0 : current.claimed());
        current = reserve.poll();
        reservedIds -= current == null ? 0 : current.size();
    }

    /** At a steady rate, the estimate converges to the rate multiplied by the window. */
    private void recordDemand(long issued) {
        long now = scheduler.nanoTime();
        demand = (demand + issued) * windowNanos / (windowNanos + (now - demandTime));
        demandTime = now;
    }

    /** Returns how many IDs to request now, which may be 0. */
    private long wanted() {
        long count = Math.min(maxCount, Math.max(MIN_COUNT, (long) demand));
        return reservedIds > demand / 2 ? 0 : count;
    }

    private void startRefill() {
        long count = wanted();
        if (!refilling && count > 0) {
            scheduler.execute(() -> refill(count));
            refilling = true;
        }
    }

    private void refill(long firstCount) {
        long count = firstCount;
        try {
            while (count > 0) {
                long expiry = scheduler.nanoTime() + maxAgeNanos;
                count = store(allocate(count, deadlines.get()), expiry);
                failing.set(false);
            }
        } catch (IdException failure) {
            if (!failing.getAndSet(true)) {
                LOG.log(Level.WARNING, "cannot refill `" + name + "`: " + failure.getMessage());
            }
        } finally {
            if (count > 0) {
                // Waiting callers now make their own requests.
                locked(() -> {
                    refilling = false;
                    changed.signalAll();
                });
            }
        }
    }

    /** Adds IDs to the reserve, and returns how many to request next. */
    private long store(Allocation allocation, long expiry) {
        List<Block> blocks = allocation.ranges().stream().map(Block::new).toList();
        long lifetime = expiry - scheduler.nanoTime();
        // A timer enforces the age, because reading the clock costs more than issuing an ID.
        scheduler.schedule(() -> blocks.forEach(Block::burn), lifetime);
        lock.lock();
        try {
            if (allocation.strict() || lifetime <= 0) {
                maxCount = 0;
            } else if (maxCount > 0) {
                maxCount = allocation.maxCount();
                for (Block block : blocks) {
                    reserve.add(block);
                    reservedIds += block.size();
                }
            }
            long count = wanted();
            refilling = count > 0;
            changed.signalAll();
            return count;
        } finally {
            lock.unlock();
        }
    }

    private Allocation allocate(long count, Deadline deadline) {
        try {
            return source.allocate(count, deadline);
        } catch (IdException.Stopped | IdException.NotFound unsafe) {
            // After a rollback, another client may hold the same IDs as this buffer.
            locked(this::burnAll);
            throw unsafe;
        }
    }

    private void burnAll() {
        if (current != null) {
            current.burn();
        }
        reserve.clear();
        reservedIds = 0;
        maxCount = 0;
    }

    private void locked(Runnable action) {
        lock.lock();
        try {
            action.run();
        } finally {
            lock.unlock();
        }
    }
}

package io.github.lamportseq;

import java.util.concurrent.atomic.AtomicLongArray;

/** A range of IDs that threads take without locking. */
final class Block {
    /** The counter is in the middle of an array, so that it has a cache line to itself. */
    private static final int COUNTER = 8;

    private final AtomicLongArray claims = new AtomicLongArray(2 * COUNTER);
    private final Allocation.Range range;
    private volatile boolean burned;

    Block(Allocation.Range range) {
        this.range = range;
    }

    /** Claims an index for {@link #id}, or returns -1 if the block is used up or burned. */
    long claim() {
        long index = claims.getAndIncrement(COUNTER);
        return index < range.size() && !burned ? index : -1;
    }

    long id(long index) {
        return range.id(index);
    }

    void burn() {
        burned = true;
    }

    long size() {
        return range.size();
    }

    long claimed() {
        return Math.min(claims.get(COUNTER), range.size());
    }
}

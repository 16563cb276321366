package io.github.lamportseq;

import java.time.Duration;

/** The time by which a call must end, on the scale of {@link System#nanoTime}. */
record Deadline(long nanoTime) {
    static Deadline after(Duration timeout) {
        return new Deadline(System.nanoTime() + timeout.toNanos());
    }

    /** Returns this deadline, or the end of {@code limit} if that is sooner. */
    Deadline within(Duration limit) {
        return limit.toNanos() < nanosLeft() ? after(limit) : this;
    }

    long nanosLeft() {
        return nanoTime - System.nanoTime();
    }
}

package io.github.lamportseq;

import java.time.Duration;

/** The time by which a call must end, on the scale of {@link System#nanoTime}. */
record Deadline(long nanoTime) {
    static Deadline after(Duration timeout) {
        return new Deadline(System.nanoTime() + timeout.toNanos());
    }

    long nanosLeft() {
        return nanoTime - System.nanoTime();
    }
}

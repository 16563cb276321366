package io.github.lamportseq;

import java.time.Duration;

/**
 * The time by which a call must end, on the scale of {@link System#nanoTime}. Only the thread of
 * that call may extend it.
 */
final class Deadline {
    /** A wait for the disks or a dead replica takes about 20 seconds, and another can follow it. */
    private static final Duration EXTENSION = Duration.ofSeconds(60);

    private final long began = System.nanoTime();

    /** The waits of the client's requests, or null if this deadline is fixed. */
    private final ServerWaits waits;

    private long end;
    private boolean extended;

    private Deadline(Duration timeout, ServerWaits waits) {
        this.waits = waits;
        end = began + timeout.toNanos();
    }

    /** Returns a fixed deadline. */
    static Deadline after(Duration timeout) {
        return new Deadline(timeout, null);
    }

    /** Returns a deadline that allows for a wait that a server reports. */
    static Deadline extensible(Duration timeout, ServerWaits waits) {
        return new Deadline(timeout, waits);
    }

    /** Returns this deadline, or the end of {@code limit} if that is sooner. */
    Deadline within(Duration limit) {
        return limit.toNanos() < nanosLeft() ? after(limit) : this;
    }

    long nanosLeft() {
        return end - System.nanoTime();
    }

    boolean isFixed() {
        return waits == null;
    }

    /** Extends this deadline once, unless it is fixed. Returns whether it has changed. */
    boolean extend() {
        if (isFixed() || extended) {
            return false;
        }
        extended = true;
        end += EXTENSION.toNanos();
        return true;
    }

    /** Like {@link #extend}, but only if a request has been held back during this call. */
    boolean extendIfHeldUp() {
        return !isFixed() && waits.anySince(began) && extend();
    }
}

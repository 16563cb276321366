package io.github.lamportseq;

import java.time.Duration;

/**
 * The time by which a call must end, on the scale of {@link System#nanoTime}. Only the thread of
 * that call may extend it.
 */
final class Deadline {
    /** A wait for the disks takes about 15 seconds by default, and another can follow it. */
    private static final Duration EXTENSION = Duration.ofSeconds(60);

    private final long began = System.nanoTime();

    /** The client's waits for the disks, or null if this deadline is fixed. */
    private final DiskWaits waits;

    private long end;
    private boolean extended;

    private Deadline(Duration timeout, DiskWaits waits) {
        this.waits = waits;
        end = began + timeout.toNanos();
    }

    /** Returns a fixed deadline. */
    static Deadline after(Duration timeout) {
        return new Deadline(timeout, null);
    }

    /** Returns a deadline that allows for a wait for the cluster's disks. */
    static Deadline extensible(Duration timeout, DiskWaits waits) {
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

    /** Like {@link #extend}, but only if a request has waited for the disks during this call. */
    boolean extendIfHeldUp() {
        return !isFixed() && waits.anySince(began) && extend();
    }
}

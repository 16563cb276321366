package io.github.lamportseq;

/** The requests of one client that a server holds back, which can hold up its other calls. */
final class ServerWaits {
    private int current;
    private long lastEnd = System.nanoTime();

    synchronized void begin() {
        current++;
    }

    synchronized void end() {
        current--;
        lastEnd = System.nanoTime();
    }

    /** Returns whether a request has waited after {@code nanoTime}. */
    synchronized boolean anySince(long nanoTime) {
        return current > 0 || lastEnd - nanoTime > 0;
    }
}

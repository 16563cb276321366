package io.github.lamportseq;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;

/**
 * An in-memory client for an application's tests. Every sequence and key exists and counts from 1,
 * so never use it with a database whose rows you want to keep.
 */
public final class FakeIdClient implements IdClient {
    private final Map<List<String>, Long> counters = new ConcurrentHashMap<>();
    private volatile IdException failure;

    /** Creates a client whose sequences are all unused. */
    public FakeIdClient() {}

    /**
     * Makes every later call for an ID, and every ping, fail.
     *
     * @param failure the exception to throw, or null to issue IDs again
     */
    public void failWith(IdException failure) {
        this.failure = failure;
    }

    @Override
    public Sequence sequence(String name) {
        Objects.requireNonNull(name, "name");
        return new Sequence() {
            @Override
            public long nextId() {
                return next(List.of(name));
            }

            @Override
            public long nextId(String key) {
                return next(List.of(name, key));
            }
        };
    }

    @Override
    public Sequence bufferedSequence(String name) {
        return sequence(name);
    }

    /** Creates nothing, because every sequence exists. */
    @Override
    public void createIfMissing(String name, SequenceOptions options) {
        ping();
    }

    /** Moves the sequence beyond the stored IDs instead of failing, so that fixtures are kept. */
    @Override
    public OptionalLong check(String name, long... storedIds) {
        long last = Arrays.stream(storedIds).reduce(0, Math::max);
        return OptionalLong.of(counters.merge(List.of(name), last, Math::max));
    }

    @Override
    public void ping() {
        IdException thrown = failure;
        if (thrown != null) {
            throw thrown;
        }
    }

    private long next(List<String> counter) {
        ping();
        return counters.merge(counter, 1L, Long::sum);
    }
}

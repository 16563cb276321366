package io.github.lamportseq;

import java.util.List;
import java.util.Map;
import java.util.Objects;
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
     * Makes every later call for an ID fail.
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

    private long next(List<String> counter) {
        IdException thrown = failure;
        if (thrown != null) {
            throw thrown;
        }
        return counters.merge(counter, 1L, Long::sum);
    }
}

package io.github.lamportseq.internal;

import io.github.lamportseq.Sequence;
import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.stream.LongStream;

/**
 * The keys that a table held at startup beyond the server's next ID. Another server may have issued
 * them, or they may be fixed keys inside this server's reserve. That shows only if it issues one.
 */
public final class StoredKeys {
    private static final System.Logger LOG = System.getLogger(StoredKeys.class.getName());

    private final String table;
    private volatile long[] sorted = {};

    StoredKeys(String table) {
        this.table = table;
    }

    /** Adds keys that no new row may get. */
    public synchronized void add(long[] keys) {
        sorted = LongStream.concat(LongStream.of(sorted), LongStream.of(keys))
                .sorted().distinct().toArray();
    }

    /** Issues an ID that is not among the keys. */
    long nextUnused(Sequence sequence) {
        long first = sequence.nextId();
        long id = first;
        while (Arrays.binarySearch(sorted, id) >= 0) {
            id = sequence.nextId();
        }
        if (id != first) {
            LOG.log(Level.WARNING, "skipped ID " + first + ", which table `" + table + "` already"
                    + " holds; other clients may not skip it, so use `lseq advance` to move the"
                    + " sequence beyond every fixed key; if the table has none, run `lseq doctor`");
        }
        return id;
    }
}

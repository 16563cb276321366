package io.github.lamportseq.internal;

import io.github.lamportseq.IdException;
import io.github.lamportseq.Sequence;
import java.lang.System.Logger.Level;
import java.util.stream.LongStream;

/**
 * The keys of a table that its sequence may still issue: those that the table held at startup
 * beyond the server's next ID, and those that the application has supplied itself since then. They
 * may be fixed keys, or a server may have issued them. That shows only if it issues one again.
 */
public final class StoredKeys {
    private static final System.Logger LOG = System.getLogger(StoredKeys.class.getName());

    /** Each skipped ID must be taken from a server, so an insert could otherwise hang. */
    private static final int MAX_SKIPPED = 1_000_000;

    private final String table;
    private final IdRanges keys = new IdRanges();

    StoredKeys(String table) {
        this.table = table;
    }

    /** Adds keys that no new row may get. */
    public synchronized void add(long[] added) {
        LongStream.of(added).forEach(keys::add);
    }

    /** Issues an ID that is not among the keys. */
    long nextUnused(Sequence sequence) {
        long first = sequence.nextId();
        long id = first;
        for (int skipped = 0; contains(id); skipped++) {
            if (skipped == MAX_SKIPPED) {
                throw new IdException("skipped " + skipped + " IDs from " + first + " on, because"
                        + " table `" + table + "` may hold them, and assigned none; move the"
                        + " sequence beyond every fixed key, as described in"
                        + " lamport-seq/docs/reference/deployment-check.md#rows-with-fixed-ids");
            }
            id = sequence.nextId();
        }
        // Among joined ranges, ordinary updates can cause a skip, which needs no action.
        if (id != first && isExact()) {
            LOG.log(Level.WARNING, "skipped ID " + first + ", which table `" + table + "` already"
                    + " holds; other clients may not skip it, so use `lseq advance` to move the"
                    + " sequence beyond every fixed key; if the table has none, run `lseq doctor`");
        }
        return id;
    }

    private synchronized boolean contains(long id) {
        return keys.contains(id);
    }

    private synchronized boolean isExact() {
        return keys.isExact();
    }
}

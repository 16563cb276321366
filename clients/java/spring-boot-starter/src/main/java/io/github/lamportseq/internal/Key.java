package io.github.lamportseq.internal;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.annotation.LseqId;
import java.text.Normalizer;
import java.util.function.LongFunction;

/** The key column of a table, and the sequence that fills it. */
public record Key(String table, String sequence, Class<?> type) {
    /** Describes a key. The table's name is unqualified, and spelled as in the catalog. */
    public static Key of(LseqId annotation, String table, Class<?> type) {
        if (type != Long.class && type != Integer.class) {
            throw new IllegalStateException("@LseqId cannot fill a key of type " + type.getName()
                    + " in table `" + table + "`; declare it as Long or Integer");
        }
        String sequence = annotation.value().isEmpty()
                ? Normalizer.normalize(table.strip(), Normalizer.Form.NFC)
                : annotation.value();
        return new Key(table, sequence, type);
    }

    /** Issues an ID of the key's type. */
    public Object next(IdClient ids) {
        long id = ids.bufferedSequence(sequence).nextId();
        if (type == Long.class) {
            return id;
        } else if (id != (int) id) {
            throw new IdException.Exhausted("ID " + id + " of `" + sequence + "` does not fit the"
                    + " Integer key of table `" + table + "`; widen the column and use a Long");
        }
        return (int) id;
    }

    /** Returns the error for a fake client whose IDs would be kept in this table. */
    public IllegalStateException fakeRefused() {
        return new IllegalStateException("the fake client cannot fill table `" + table + "`, which"
                + " is not in an in-memory database, because the sequence `" + sequence + "` would"
                + " issue the same IDs again; give the test an in-memory datasource or, if its"
                + " database never gets real IDs, set lseq.disposable-database=true for that test");
    }

    /**
     * Runs the deployment check.
     *
     * @param storedIds reads IDs from the table, given the last reserved ID
     */
    public void check(IdClient ids, LongFunction<long[]> storedIds) {
        String refusal = "table `" + table + "` cannot take IDs from `" + sequence + "`: ";
        try {
            // The second call sees every reservation that was made while the table was read.
            ids.check(sequence).ifPresent(last -> ids.check(sequence, storedIds.apply(last)));
        } catch (IdException.NotFound missing) {
            // The server's hint is left out, because it would start an existing table at 1.
            throw new IllegalStateException(refusal + "the sequence does not exist or is not"
                    + " served; name the right one in @LseqId, follow docs/guides/migration.md"
                    + " if the table has ever had rows, or else create it with `lseq create`");
        } catch (IdException failure) {
            throw new IllegalStateException(refusal + failure.getMessage(), failure);
        } catch (RuntimeException unreadable) {
            // A test need not create every table.
            if (!(ids instanceof FakeIdClient)) {
                throw new IllegalStateException(refusal + "its stored IDs cannot be read; fix the"
                        + " cause, or compare them yourself and set lseq.check=false", unreadable);
            }
        }
    }
}

package io.github.lamportseq.internal;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.annotation.LseqId;
import java.text.Normalizer;

/** The key column of a table, and the sequence that fills it. */
public record Key(String table, String sequence, Class<?> type, StoredKeys stored) {
    /** Describes a key. The table's name is unqualified, and spelled as in the catalog. */
    public static Key of(LseqId annotation, String table, Class<?> type) {
        if (type != Long.class && type != Integer.class) {
            throw new IllegalStateException("@LseqId cannot fill a key of type " + type.getName()
                    + " in table `" + table + "`; declare it as Long or Integer");
        }
        String sequence = annotation.value().isEmpty()
                ? Normalizer.normalize(table.strip(), Normalizer.Form.NFC)
                : annotation.value();
        return new Key(table, sequence, type, new StoredKeys(table));
    }

    /** Issues an ID of the key's type. */
    public Object next(IdClient ids) {
        long id = stored.nextUnused(ids.bufferedSequence(sequence));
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
}

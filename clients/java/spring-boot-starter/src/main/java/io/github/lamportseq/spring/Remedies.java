package io.github.lamportseq.spring;

import io.github.lamportseq.IdException;
import io.github.lamportseq.spring.SequenceCheck.State;

/** What to tell the user if a sequence cannot fill a table. It depends on the table's database. */
interface Remedies {
    /** Says what to do about a sequence that does not exist. */
    String missing(String sequence);

    /** Describes a sequence that is behind some sampled IDs, and says what to do. */
    String behind(String sequence, State state, long[] sample, IdException failure);

    /** Says what to do about a server's block that has IDs of existing rows. */
    String insideBlock(String sequence, State state, long[] sample);
}

package io.github.lamportseq.spring;

import io.github.lamportseq.IdException;
import io.github.lamportseq.spring.SequenceCheck.State;
import java.util.OptionalLong;

/** The remedies for a SQL table, whose sample always has the furthest ID. */
final class SqlRemedies implements Remedies {
    @Override
    public String missing(String sequence) {
        return "if the rows come from another table, name that table's sequence in @LseqId; if the"
                + " table has ever had rows, follow " + Report.GUIDES + "migration.md; only for"
                + " a new table, follow " + Report.GUIDES + "java.md#new-tables; outside"
                + " production, follow " + Report.GUIDES + "operations.md#staging-and-ci";
    }

    @Override
    public String behind(String sequence, State state, long[] sample, IdException failure) {
        return failure.getMessage() + advance(sequence, state, sample);
    }

    @Override
    public String insideBlock(String sequence, State state, long[] sample) {
        return "stop whatever else generates these IDs, use `lseq advance` to move the sequence"
                + " beyond every ID ever issued, and restart its clients"
                + advance(sequence, state, sample);
    }

    /** Suggests the command that moves a sequence beyond the stored IDs, if there are any. */
    private static String advance(String sequence, State state, long[] sample) {
        OptionalLong furthest = state.furthest(sample);
        if (furthest.isEmpty()) {
            return "";
        }
        return "; if the only cause is fixed keys from a fixture or data migration, run `lseq"
                + " advance --above=" + furthest.getAsLong() + " -- " + Report.shellQuoted(sequence)
                + "` and wait 5 seconds";
    }
}

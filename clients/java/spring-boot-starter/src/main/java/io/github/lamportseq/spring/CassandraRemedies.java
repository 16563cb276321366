package io.github.lamportseq.spring;

import io.github.lamportseq.IdException;
import io.github.lamportseq.spring.SequenceCheck.State;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.regex.Pattern;

/**
 * The remedies for a Cassandra table. Its sample can miss the furthest ID, so they never suggest
 * advancing to a value, but the command that reads every row.
 */
record CassandraRemedies(CassandraRows rows) implements Remedies {
    private static final String GUIDE =
            Report.DOCS + "reference/deployment-check.md#cassandra-tables";
    private static final Pattern PLAIN_WORD = Pattern.compile("[\\w.][\\w.=-]*");

    @Override
    public String missing(String sequence) {
        String moved = "if its rows come from another table, name that table's sequence in @LseqId";
        Optional<String> column = rows.qualifiedColumn();
        if (column.isEmpty()) {
            return moved + "; only if it has never had rows, run `" + command("create", sequence,
                    "--type " + type()) + "`; otherwise see " + GUIDE;
        }
        return moved + "; otherwise stop whatever has generated its IDs, and run `"
                + recover(sequence, column.get()) + "`, which leaves a gap of a million IDs after"
                + " the largest; for a small sequence without a gap, add `--complete`, and for a"
                + " strict one also `--strict --type " + type() + "`, but deleted IDs beyond the"
                + " largest are then issued again; see " + GUIDE;
    }

    @Override
    public String behind(String sequence, State state, long[] sample, IdException failure) {
        OptionalLong furthest = state.furthest(sample);
        if (furthest.isEmpty() || state.hasPassed(furthest.getAsLong())) {
            return failure.getMessage();
        }
        return "it is at " + state.lastReserved() + ", behind the stored ID " + furthest.getAsLong()
                + ", which comes from a sample and may not be the table's last; "
                + moveBeyondRows(sequence, state) + "; see " + GUIDE;
    }

    @Override
    public String insideBlock(String sequence, State state, long[] sample) {
        // The command does not discard the block if the sequence is already beyond every row.
        return moveBeyondRows(sequence, state) + "; then restart the ID servers and applications,"
                + " to discard their buffers; see " + GUIDE;
    }

    private String moveBeyondRows(String sequence, State state) {
        String stop = "stop whatever else generates these IDs";
        Optional<String> column = rows.qualifiedColumn();
        if (column.isEmpty()) {
            return stop;
        }
        // A sequence that has issued IDs and is behind its table may have lost writes.
        String others = state.hasPassed(state.definition().start()) ? " in every sequence" : "";
        return stop + ", and run `" + recover(sequence, column.get()) + "`, which reads every row"
                + " and can leave a gap of a billion IDs" + others + " (21 million in an int"
                + " column); for a strict or small sequence, add `--complete` to leave out that"
                + " gap, unless the store has lost writes or the last rows were deleted";
    }

    private String type() {
        return rows.property().getType() == Integer.class ? "int" : "bigint";
    }

    private static String recover(String sequence, String column) {
        String option = sequence.startsWith("-") ? "--column=" : "--column ";
        return command("recover", sequence, option + word(sequence + "=" + column) + " --execute");
    }

    /** A name that starts with a hyphen would be read as an option, unless it follows "--". */
    private static String command(String subcommand, String sequence, String options) {
        return sequence.startsWith("-")
                ? String.join(" ", "lseq", subcommand, options, "--", word(sequence))
                : String.join(" ", "lseq", subcommand, word(sequence), options);
    }

    private static String word(String text) {
        return PLAIN_WORD.matcher(text).matches() ? text : Report.shellQuoted(text);
    }
}

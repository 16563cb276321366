package io.github.lamportseq;

import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The options of a new sequence, which are those of {@code lseq create} and have its defaults.
 *
 * <pre>{@code
 * ids.createIfMissing("orders", new SequenceOptions().start(5001));
 * }</pre>
 */
public final class SequenceOptions {
    private final Map<String, Object> parameters = new TreeMap<>();

    /** Creates the options of a sequence that counts up from 1. */
    public SequenceOptions() {}

    /**
     * Sets the first ID, which must lie beyond all that the sequence's table has ever had.
     *
     * @param id the first ID
     * @return these options
     */
    public SequenceOptions start(long id) {
        return with("start", id);
    }

    /**
     * Sets the step between IDs.
     *
     * @param step the step, which is negative for a descending sequence
     * @return these options
     */
    public SequenceOptions increment(long step) {
        return with("increment", step);
    }

    /**
     * Sets the lower bound.
     *
     * @param id the smallest ID
     * @return these options
     */
    public SequenceOptions min(long id) {
        return with("min", id);
    }

    /**
     * Sets the upper bound.
     *
     * @param id the largest ID
     * @return these options
     */
    public SequenceOptions max(long id) {
        return with("max", id);
    }

    /**
     * Orders the IDs across all clients, which rules out buffering.
     *
     * @return these options
     */
    public SequenceOptions strict() {
        return with("strict", true);
    }

    /**
     * Keeps a separate counter for each key.
     *
     * @return these options
     */
    public SequenceOptions perKey() {
        return with("per_key", true);
    }

    /**
     * Disregards the tables that are named like the sequence. If one of them does store its IDs,
     * they can be issued again.
     *
     * @return these options
     */
    public SequenceOptions ignoreTable() {
        return with("ignore_table", true);
    }

    String query() {
        return parameters.entrySet().stream()
                .map(parameter -> parameter.getKey() + "=" + parameter.getValue())
                .collect(Collectors.joining("&"));
    }

    private SequenceOptions with(String name, Object value) {
        parameters.put(name, value);
        return this;
    }
}

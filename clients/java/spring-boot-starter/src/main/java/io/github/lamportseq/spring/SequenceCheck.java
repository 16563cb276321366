package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import java.sql.SQLException;
import java.util.Optional;
import java.util.OptionalLong;

/** Compares sequences with the IDs that their tables store. */
final class SequenceCheck {
    /** The key column of one table. */
    interface Rows {
        /** Returns stored IDs, preferably the furthest, given the last reserved ID. */
        long[] sample(long lastReserved) throws SQLException;

        boolean contains(long id) throws SQLException;
    }

    /** A usable sequence, and the ID that the check has taken from it, if any. */
    record State(Definition definition, long lastReserved, OptionalLong taken) {
        boolean ascends() {
            return definition.increment() > 0;
        }

        /** Returns whether the sequence will never reserve this ID or an earlier one. */
        boolean hasPassed(long id) {
            return ascends()
                    ? id < definition.start() || id <= lastReserved
                    : id > definition.start() || id >= lastReserved;
        }
    }

    private final IdClient ids;
    private final Report report;

    SequenceCheck(IdClient ids, Report report) {
        this.ids = ids;
        this.report = report;
    }

    /** Checks a table. Returns nothing if the sequence is unusable or the client cannot tell. */
    Optional<State> check(String table, String sequence, Rows rows) {
        if (report.hasOutage() && !report.hasPassed()) {
            return Optional.empty();
        }
        String refusal = "table `" + table + "` cannot take IDs from `" + sequence + "`: ";
        Optional<State> state = Optional.empty();
        try {
            OptionalLong last = ids.check(sequence);
            if (last.isEmpty()) {
                return state;
            }
            state = ids.definition(sequence)
                    .map(found -> new State(found, last.getAsLong(), OptionalLong.empty()));
            long[] stored = rows.sample(last.getAsLong());
            // This call sees every reservation that was made while the table was read.
            ids.check(sequence, stored);
            if (stored.length > 0 && state.isPresent()) {
                return Optional.of(checkBlock(sequence, state.get(), rows, refusal));
            }
        } catch (IdException.Unavailable outage) {
            report.addOutage();
            report.fail("unreadable", refusal + outage.getMessage(), outage);
        } catch (IdException.NotFound missing) {
            // The server's hint is left out, because it would start an existing table at 1.
            report.fail("missing", refusal + "the sequence does not exist or is not served; if the"
                    + " rows come from another table, name that table's sequence in @LseqId; if the"
                    + " table has ever had rows, follow " + Report.GUIDES + "migration.md; only for"
                    + " a new table, follow " + Report.GUIDES + "java.md#new-tables");
        } catch (IdException.Stopped | IdException.InvalidRequest unusable) {
            report.fail("missing", refusal + unusable.getMessage(), unusable);
        } catch (IdException failure) {
            boolean behind = state.isPresent() && failure.getClass() == IdException.class;
            report.fail(behind ? "behind" : "unreadable", refusal + failure.getMessage(), failure);
        } catch (SQLException | RuntimeException unreadable) {
            // A test need not create every table.
            if (!(ids instanceof FakeIdClient)) {
                report.fail("unreadable", refusal + "its stored IDs cannot be read; fix the cause,"
                        + " or compare them yourself and set lseq.check=false", unreadable);
            }
        }
        return state;
    }

    /** A server may hold a block of IDs that are in the table. Only taking one can show that. */
    private State checkBlock(String sequence, State state, Rows rows, String refusal)
            throws SQLException {
        Definition definition = state.definition();
        if (definition.strict() || !state.hasPassed(definition.start()) || report.hasOutage()) {
            return state;
        }
        long id;
        try {
            id = ids.sequence(sequence).nextId();
        } catch (IdException.Unavailable noBlock) {
            report.addOutage();
            return state;
        } catch (IdException.Exhausted noBlock) {
            return state;
        }
        if (rows.contains(id)) {
            report.fail("behind", refusal + "it issued " + id + ", which is in the table; stop"
                    + " whatever else generates these IDs, use `lseq advance` to move the sequence"
                    + " beyond every ID ever issued, and restart the servers and their clients");
        }
        return new State(definition, state.lastReserved(), OptionalLong.of(id));
    }
}

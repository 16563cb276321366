package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import java.sql.SQLException;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.LongStream;

/** Compares sequences with the IDs that their tables store. */
final class SequenceCheck {
    /** The key column of one table. */
    interface Rows {
        /** Returns stored IDs, preferably the furthest, given the last reserved ID. */
        long[] sample(long lastReserved) throws SQLException;

        /** Returns a limited number of stored IDs that are at or beyond this one. */
        long[] from(long id, boolean ascending) throws SQLException;

        /** Returns the advice for this kind of table. */
        Remedies remedies();
    }

    /**
     * A usable sequence.
     *
     * @param taken the ID that the check has taken from it, if any
     * @param storedAhead stored IDs beyond that one, which a server may still issue
     */
    record State(Definition definition, long lastReserved, OptionalLong taken, long[] storedAhead) {
        boolean ascends() {
            return definition.increment() > 0;
        }

        /** Returns whether the sequence will never reserve this ID or an earlier one. */
        boolean hasPassed(long id) {
            return ascends()
                    ? id < definition.start() || id <= lastReserved
                    : id > definition.start() || id >= lastReserved;
        }

        /** Returns the ID that comes last in the sequence's direction. */
        OptionalLong furthest(long[] ids) {
            return ascends() ? LongStream.of(ids).max() : LongStream.of(ids).min();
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
        long[] stored = {};
        try {
            OptionalLong last = ids.check(sequence);
            if (last.isEmpty()) {
                return state;
            }
            state = ids.definition(sequence).map(
                    found -> new State(found, last.getAsLong(), OptionalLong.empty(), new long[0]));
            stored = rows.sample(last.getAsLong());
            // This call sees every reservation that was made while the table was read.
            ids.check(sequence, stored);
            if (stored.length > 0 && state.isPresent()) {
                return Optional.of(checkBlock(sequence, state.get(), rows, stored, refusal));
            }
        } catch (IdException.Unavailable outage) {
            report.addOutage();
            report.fail("unreadable", refusal + outage.getMessage(), outage);
        } catch (IdException.NotFound missing) {
            // The server's hint is left out, because it would start an existing table at 1.
            report.fail("missing", refusal + "the sequence does not exist or is not served; "
                    + rows.remedies().missing(sequence));
        } catch (IdException.Stopped | IdException.InvalidRequest unusable) {
            report.fail("missing", refusal + unusable.getMessage(), unusable);
        } catch (IdException failure) {
            if (state.isPresent() && failure.getClass() == IdException.class) {
                // The cause is left out, because its hint does not suit every kind of table.
                report.fail("behind",
                        refusal + rows.remedies().behind(sequence, state.get(), stored, failure));
            } else {
                report.fail("unreadable", refusal + failure.getMessage(), failure);
            }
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
    private State checkBlock(String sequence, State state, Rows rows, long[] sample, String refusal)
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
        long[] ahead = rows.from(id, state.ascends());
        if (LongStream.of(ahead).anyMatch(stored -> stored == id)) {
            report.fail("behind", refusal + "it issued " + id + ", which is in the table; "
                    + rows.remedies().insideBlock(sequence, state, sample));
            return state;
        }
        return new State(definition, state.lastReserved(), OptionalLong.of(id), ahead);
    }
}

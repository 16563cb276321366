package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.internal.HibernateGenerator;
import io.github.lamportseq.internal.KeyColumn;
import io.github.lamportseq.internal.SqlName;
import io.github.lamportseq.spring.Catalog.Counter;
import io.github.lamportseq.spring.Catalog.Fence;
import io.github.lamportseq.spring.SequenceCheck.State;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Compares the mapping of a key with the counters and fences of one SQL table. */
record CounterCheck(IdClient ids, Catalog catalog, Report report, KeyColumn column, String table) {
    /**
     * Checks that no counter can issue the IDs of the table's sequence.
     *
     * @param isCounterUsed whether another entity fills the same table from a counter
     * @return the table's counters that cannot collide with the sequence at present
     */
    List<Counter> declared(String sequence, State state, boolean isCounterUsed)
            throws SQLException {
        SqlName name = catalog.resolve(table);
        List<Counter> harmless = new ArrayList<>();
        for (Counter counter : ownCounters(name)) {
            String overlap = "table `" + name + "` takes IDs from `" + sequence + "`, but the"
                    + " counter of `" + counter.name() + "` can issue the same ones";
            if (!mayCollide(counter, sequence, state)) {
                harmless.add(counter);
            } else if (counter.fence() == Fence.UNSEEN) {
                unseen();
            } else if (counter.fence() == Fence.BOUNDED) {
                report.fail("behind", "`" + sequence + "` is behind the counter of table `" + name
                        + "`; if the table's plan entry has another sequence, follow "
                        + EntryCheck.PAGE + "; otherwise follow " + Report.GUIDES + "recovery.md");
            } else if (counter.fence() == Fence.LOST) {
                report.fail("open-counter", overlap + ", because its fence was removed; run `lseq"
                        + " migrate verify` on the plan, and follow its advice");
            } else if (isCounterUsed) {
                report.fail("open-counter", overlap + ", and another entity of that table uses"
                        + " it; replace that entity's @GeneratedValue with @LseqId");
            } else if (counter.last() != null && isBehind(sequence, state, counter.last())) {
                report.fail("behind", overlap + ", and has already issued " + counter.last()
                        + "; stop whatever uses the counter, and use `lseq advance` to move the"
                        + " sequence beyond every ID ever issued");
            } else {
                report.warn("own-counter", overlap + " to any writer that still uses it; if the"
                        + " table is in a plan for this database, finish `lseq migrate fence`;"
                        + " otherwise see " + Report.GUIDES + "java.md#new-tables");
            }
        }
        if (catalog.rejectsTargetIds(name)) {
            report.warn("fenced", "the fence of table `" + name + "` rejects the IDs of `"
                    + sequence + "`, so inserts will fail; if its rows stay, cut over before this"
                    + " release writes: " + Report.GUIDES + "migration.md#hibernate");
        }
        return harmless;
    }

    /**
     * Checks that the counter which Hibernate uses will not be closed.
     *
     * @param rowsStay whether a table of this application waits for cutover to accept target IDs
     */
    void undeclared(boolean rowsStay) throws SQLException {
        SqlName name = catalog.resolve(table);
        for (Counter counter : usedCounters(name)) {
            if (counter.fence() == Fence.UNSEEN) {
                unseen();
            } else if (counter.isFencedOrClosed() || endsAtBoundary(counter, name.name())) {
                String message = "the counter of table `" + name + "` is fenced or closed, but "
                        + column.entity().getEntityName() + " still uses it, which fails after"
                        + " cutover; replace @GeneratedValue with @LseqId, or roll back the table's"
                        + " plan entry, or list the table in lseq.read-only-tables if nothing here"
                        + " inserts into it";
                // A table whose rows move rejects target IDs, and rightly keeps its counter. Until
                // cutover, an auto-increment table has the same fence if its rows stay.
                boolean isAutoIncrement = counter.name().equals(name);
                if (!catalog.rejectsTargetIds(name) || isAutoIncrement && rowsStay) {
                    report.fail("undeclared", message);
                } else if (isAutoIncrement) {
                    report.warn("undeclared", message + "; if its rows move, no change is needed");
                }
            }
        }
    }

    /** Checks the counters of the other columns that the entity's inserts omit. */
    void defaults(boolean rowsStay) throws SQLException {
        SqlName name = catalog.resolve(table);
        List<String> omitted = new ArrayList<>(catalog.counterColumns(name));
        omitted.removeIf(column.suppliedColumns()::contains);
        for (String other : omitted) {
            boolean isFenced = countersOf(other).stream().anyMatch(
                    each -> each.isFencedOrClosed() || endsAtBoundary(each, name + "." + other));
            if (isFenced && (rowsStay || !catalog.rejectsTargetIds(name))) {
                report.fail("undeclared", "inserts into table `" + name + "` leave the column `"
                        + other + "` to a counter that is fenced or closed, so they fail after"
                        + " cutover; supply the value from its sequence, or roll back its plan"
                        + " entry: " + Report.DOCS + "reference/deployment-check.md#other-columns");
            }
        }
    }

    /** Returns whether a counter of the key is fenced or closed. */
    boolean isFenced() throws SQLException {
        SqlName name = catalog.resolve(table);
        List<Counter> counters = column.usesCounter() ? usedCounters(name) : ownCounters(name);
        return counters.stream().anyMatch(Counter::isFencedOrClosed);
    }

    /** Returns the names of the table, and of the counters that may belong to its columns. */
    List<SqlName> names() throws SQLException {
        SqlName name = catalog.resolve(table);
        List<SqlName> names = new ArrayList<>(usualCounterNames(name));
        names.add(name);
        usedCounters(name).forEach(counter -> names.add(counter.name()));
        for (String other : catalog.counterColumns(name)) {
            countersOf(other).forEach(counter -> names.add(counter.name()));
        }
        return names;
    }

    private List<Counter> countersOf(String columnName) throws SQLException {
        return catalog.columnCounters(table, catalog.quote(new SqlName(null, columnName)));
    }

    private List<Counter> ownCounters(SqlName name) throws SQLException {
        List<Counter> counters = new ArrayList<>(catalog.columnCounters(table, column.name()));
        if (counters.isEmpty()) {
            for (SqlName usual : usualCounterNames(name)) {
                catalog.counter(usual)
                        .filter(each -> each.pooled() || usual.name().equals("hibernate_sequence"))
                        .ifPresent(counters::add);
            }
        }
        return counters;
    }

    /** Nothing but their names links Hibernate's counters to a table that no longer uses them. */
    private List<SqlName> usualCounterNames(SqlName name) {
        if (!(column.generator() instanceof HibernateGenerator generator)) {
            return List.of();
        }
        String sequence = generator.key(column).sequence();
        String prefix = name.name();
        return Stream.of(prefix + "_seq", prefix + "_SEQ", prefix + "_id_seq", sequence)
                .map(usual -> new SqlName(name.schema(), usual))
                .toList();
    }

    private List<Counter> usedCounters(SqlName name) throws SQLException {
        if (column.counter().isEmpty()) {
            return catalog.columnCounters(table, column.name());
        }
        String called = column.counter().get();
        SqlName counter = catalog.resolve(called);
        boolean isTenant = !table.equals(column.table());
        if (isTenant && SqlName.parse(called, false).schema() == null) {
            counter = new SqlName(name.schema(), counter.name());
        }
        return catalog.counter(counter).stream().toList();
    }

    /** Recognizes the unmarked fences of MariaDB and of the first release by their targets. */
    private boolean endsAtBoundary(Counter counter, String entry) {
        if (!counter.isBounded()) {
            return false;
        }
        return Stream.of(entry, counter.name().name()).anyMatch(sequence -> {
            try {
                return ids.check(sequence, counter.min(), counter.max()).isPresent();
            } catch (IdException notItsTarget) {
                return false;
            }
        });
    }

    private boolean mayCollide(Counter counter, String sequence, State state) {
        long end = state.ascends() ? counter.max() : counter.min();
        if (state.taken().stream().anyMatch(counter::willReach)) {
            return true;
        } else if (counter.fence() == Fence.CLOSED || state.hasPassed(end)) {
            return false;
        }
        return !counter.isBounded() || isBehind(sequence, state, end);
    }

    private boolean isBehind(String sequence, State state, long id) {
        try {
            if (!state.hasPassed(id)) {
                ids.check(sequence, id);
            }
            return false;
        } catch (IdException failure) {
            // During an outage, a server may not know the range that `extend` has reserved.
            return !(failure instanceof IdException.Unavailable);
        }
    }

    private void unseen() {
        report.warn("unseen", "the database user cannot see fences, so some counters were not"
                + " checked; before cutover, start the application once as a user with the TRIGGER"
                + " privilege");
    }
}

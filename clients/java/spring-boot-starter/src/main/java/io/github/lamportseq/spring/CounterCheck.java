package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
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
    /** Checks that no counter can issue the IDs of the table's sequence. */
    void declared(String sequence, State state, EntryCheck entries) throws SQLException {
        SqlName name = catalog.resolve(table);
        for (Counter counter : ownCounters(name, sequence)) {
            if (!mayCollide(counter, sequence, state)) {
                entries.add(catalog, name, counter);
            } else if (counter.fence() == Fence.UNSEEN) {
                unseen();
            } else if (counter.fence() == Fence.BOUNDED) {
                report.fail("behind", "`" + sequence + "` is behind the counter of table `" + name
                        + "`; if the table's plan entry has another sequence, follow "
                        + EntryCheck.PAGE + "; otherwise follow " + Report.GUIDES + "recovery.md");
            } else {
                report.fail("open-counter", "table `" + name + "` takes IDs from `" + sequence
                        + "`, but the counter of `" + counter.name() + "` can issue the same ones;"
                        + " if the table is in a plan, finish `lseq migrate fence`; otherwise"
                        + " remove the counter: " + Report.GUIDES + "java.md#new-tables");
            }
        }
        if (catalog.rejectsTargetIds(name)) {
            report.warn("fenced", "the fence of table `" + name + "` rejects the IDs of `"
                    + sequence + "`, so inserts will fail; if its rows stay, cut over before this"
                    + " release writes: " + Report.GUIDES + "migration.md#hibernate");
        }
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
            } else if (counter.fence() != Fence.NONE || endsAtBoundary(counter, name.name())) {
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
            boolean isFenced = catalog
                    .columnCounters(table, catalog.quote(new SqlName(null, other))).stream()
                    .anyMatch(each -> each.fence() == Fence.BOUNDED || each.fence() == Fence.CLOSED
                            || endsAtBoundary(each, name + "." + other));
            if (isFenced && (rowsStay || !catalog.rejectsTargetIds(name))) {
                report.fail("undeclared", "inserts into table `" + name + "` leave the column `"
                        + other + "` to a counter that is fenced or closed, so they fail after"
                        + " cutover; supply the value from its sequence, or roll back its plan"
                        + " entry: " + Report.DOCS + "reference/deployment-check.md#other-columns");
            }
        }
    }

    /** Nothing but their names links Hibernate's counters to a table that no longer uses them. */
    private List<Counter> ownCounters(SqlName name, String sequence) throws SQLException {
        List<Counter> counters = new ArrayList<>(catalog.columnCounters(table, column.name()));
        if (counters.isEmpty()) {
            for (String usual : List.of(name.name() + "_seq", name.name() + "_SEQ", sequence)) {
                catalog.counter(new SqlName(name.schema(), usual))
                        .filter(counter -> counter.pooled() || usual.equals("hibernate_sequence"))
                        .ifPresent(counters::add);
            }
        }
        return counters;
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
        } else if (!counter.isBounded()) {
            return true;
        }
        try {
            ids.check(sequence, end);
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

package io.github.lamportseq.spring;

import io.github.lamportseq.internal.SqlName;
import java.sql.SQLException;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Lists the fenced counters that belong to no entity of any persistence unit. A library such as
 * Spring Batch may call them.
 */
final class UnreplacedCheck {
    private final LseqProperties settings;
    private final Set<String> mapped = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);
    /** Each fenced counter, and its owner. */
    private final Map<SqlName, SqlName> fenced = new LinkedHashMap<>();

    UnreplacedCheck(LseqProperties settings) {
        this.settings = settings;
    }

    /** Adds the names of an entity's table and counters. */
    void addMapped(Collection<SqlName> names) {
        names.forEach(name -> mapped.add(name.toString()));
    }

    /** Adds the fenced counters of a database, except those whose rows are known to move. */
    void addFenced(Catalog catalog) throws SQLException {
        for (SqlName name : catalog.possiblyFenced()) {
            SqlName owner = catalog.owner(name);
            boolean rowsMove = !owner.equals(name) && catalog.rejectsTargetIds(owner);
            // MariaDB's sequences have no mark, so any bound may be a fence.
            boolean isFenced = catalog.counter(name).stream()
                    .anyMatch(counter -> counter.isFencedOrClosed() || counter.isBounded());
            if (isFenced && !rowsMove) {
                fenced.put(name, owner);
            }
        }
    }

    void run(Report report) {
        fenced.forEach((counter, owner) -> {
            if (!isKnown(counter) && !isKnown(owner)) {
                report.warn("unreplaced", "the counter `" + counter + "` is fenced or closed, but"
                        + " no entity is known to replace it, so a library or SQL statement that"
                        + " uses it fails after cutover; roll back its plan entry or, if nothing"
                        + " here uses it, add `" + counter + "` to lseq.read-only-tables: "
                        + Report.GUIDES + "java.md#libraries-with-their-own-tables");
            }
        });
    }

    private boolean isKnown(SqlName name) {
        return mapped.contains(name.toString()) || settings.isReadOnly(name);
    }
}

package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.internal.SqlName;
import io.github.lamportseq.spring.Catalog.Counter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Finds fenced counters that belong to another plan entry than their table's sequence. {@code lseq
 * migrate extend} would reserve their next range from that entry's sequence.
 */
final class EntryCheck {
    private record Use(SqlName table, Counter counter, boolean isPostgres) {}

    static final String PAGE = Report.DOCS + "reference/deployment-check.md#separate-entries";

    private final IdClient ids;
    private final Report report;
    private final String sequence;
    private final Definition definition;
    private final Map<SqlName, Use> uses = new LinkedHashMap<>();

    EntryCheck(IdClient ids, Report report, String sequence, Definition definition) {
        this.ids = ids;
        this.report = report;
        this.sequence = sequence;
        this.definition = definition;
    }

    /** Adds a fenced or closed counter of a table that takes its IDs from the sequence. */
    void add(Catalog catalog, SqlName table, Counter counter) {
        uses.put(counter.name(), new Use(table, counter, catalog instanceof PostgresCatalog));
    }

    void run() {
        // In PostgreSQL, an entry has only one counter.
        List<SqlName> open = uses.values().stream()
                .filter(Use::isPostgres)
                .map(Use::counter)
                .filter(counter -> counter.hasHeadroom() || counter.isFencedFor(definition))
                .map(Counter::name)
                .toList();
        if (open.size() > 1) {
            warn("`" + open.get(0) + "` and `" + open.get(1) + "` have separate plan entries");
            return;
        }
        for (Use use : uses.values()) {
            boolean isOwn = uses.size() == 1 && use.counter.isFencedFor(definition);
            if (!isOwn && use.counter.boundary() != null) {
                // These are the names that `discover` can give to the entry.
                Stream.of(use.table, use.counter.name())
                        .flatMap(name -> Stream.of(name.toString(), name.name()))
                        .distinct()
                        .filter(name -> !name.equals(sequence) && isTarget(name, use.counter))
                        .findFirst()
                        .ifPresent(name -> warn("the fence of table `" + use.table
                                + "` belongs to the sequence `" + name + "`"));
            }
        }
    }

    private boolean isTarget(String name, Counter counter) {
        try {
            return !report.hasOutage()
                    && ids.check(name).isPresent()
                    && ids.definition(name).filter(counter::isFencedFor).isPresent();
        } catch (IdException.Unavailable outage) {
            report.addOutage();
            return false;
        } catch (IdException missingOrDropped) {
            return false;
        }
    }

    private void warn(String problem) {
        report.warn("separate-entries", "a counter can later issue the same IDs as `" + sequence
                + "`: " + problem + "; do not extend or roll back yet; name the sequence of each"
                + " table's own plan entry, or let the tables share one counter: " + PAGE);
    }
}

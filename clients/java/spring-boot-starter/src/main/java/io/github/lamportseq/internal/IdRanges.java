package io.github.lamportseq.internal;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * A set of IDs in limited memory. It never forgets an ID: when it has too many ranges, it joins the
 * closest ones, and then also contains the IDs between them. It is not thread-safe.
 */
final class IdRanges {
    /** This many ranges take less than a megabyte. */
    private static final int MAX_RANGES = 10_000;

    /** The last ID of each range, by its first. */
    private final NavigableMap<Long, Long> ranges = new TreeMap<>();
    private boolean exact = true;

    void add(long id) {
        if (contains(id)) {
            return;
        }
        ranges.put(id, id);
        if (id < Long.MAX_VALUE && contains(id + 1)) {
            joinWithPrevious(id + 1);
        }
        if (id > Long.MIN_VALUE && contains(id - 1)) {
            joinWithPrevious(id);
        }
        if (ranges.size() > MAX_RANGES) {
            joinClosestHalf();
        }
    }

    boolean contains(long id) {
        var range = ranges.floorEntry(id);
        return range != null && id <= range.getValue();
    }

    /** Returns whether the set contains only the IDs that were added. */
    boolean isExact() {
        return exact;
    }

    private void joinClosestHalf() {
        List<Long> firsts = new ArrayList<>(ranges.tailMap(ranges.firstKey(), false).keySet());
        // A distance can exceed the largest signed number.
        firsts.sort(Comparator.comparing(this::distanceFromPrevious, Long::compareUnsigned));
        firsts.subList(0, firsts.size() / 2).forEach(this::joinWithPrevious);
        exact = false;
    }

    private long distanceFromPrevious(long first) {
        return first - ranges.lowerEntry(first).getValue();
    }

    private void joinWithPrevious(long first) {
        ranges.put(ranges.lowerKey(first), ranges.remove(first));
    }
}

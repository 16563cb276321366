package io.github.lamportseq.spring;

import io.github.lamportseq.internal.Key;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The classes that JPA and Cassandra map, and the sequences that fill their properties. */
final class Declarations {
    private record Property(Class<?> owner, String name) {}

    private final Set<Class<?>> mapped = ConcurrentHashMap.newKeySet();
    private final Set<Property> filled = ConcurrentHashMap.newKeySet();
    private final Map<Object, Key> keys = new ConcurrentHashMap<>();

    void addMapped(Class<?> type) {
        mapped.add(type);
    }

    Set<Class<?>> mapped() {
        return Collections.unmodifiableSet(mapped);
    }

    void addFilled(Class<?> owner, String property) {
        filled.add(new Property(owner, property));
    }

    /** Returns whether the property is filled in this class or in a subclass. */
    boolean isFilled(Class<?> owner, String property) {
        return filled.stream()
                .anyMatch(each -> property.equals(each.name) && owner.isAssignableFrom(each.owner));
    }

    /**
     * Records the sequence of an entity's property and of its column, and reports a second one.
     *
     * @param column a value that is equal for all mappings of the same column
     */
    void addKey(Class<?> entity, String property, Object column, Key key, Report report) {
        for (Object place : List.of(new Property(entity, property), column)) {
            Key first = keys.computeIfAbsent(place, unknown -> key);
            if (!first.sequence().equals(key.sequence())) {
                report.fail("two-sequences", entity.getName() + "." + property + " takes IDs from `"
                        + key.sequence() + "`, but the same field or column takes them from `"
                        + first.sequence() + "` in table `" + first.table() + "`; name one sequence"
                        + " in @LseqId, and make sure that it is beyond every ID of the other");
            }
        }
    }
}

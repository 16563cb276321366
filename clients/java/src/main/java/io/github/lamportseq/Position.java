package io.github.lamportseq;

import java.net.ProtocolException;
import java.util.Map;

/**
 * A sequence's state in the store. It is stale during an outage, when the sequence may be beyond
 * {@code lastReserved}.
 */
record Position(
        long lastReserved, boolean ascending, boolean dropped, boolean perKey, boolean stale) {
    static Position parse(String body) throws ProtocolException {
        Object json = Json.parse(body);
        Object definition = Json.member(json, "definition", Map.class);
        return new Position(
                Json.integer(json, "last_reserved").longValue(),
                Json.integer(definition, "increment_by").signum() > 0,
                Json.member(json, "dropped", Boolean.class),
                Json.member(json, "per_key", Boolean.class),
                json instanceof Map<?, ?> members && Boolean.TRUE.equals(members.get("stale")));
    }

    /** Implements {@link IdClient#check}. */
    void check(String name, long... storedIds) throws Servers.Outage {
        if (dropped) {
            throw new IdException.Stopped("sequence `" + name + "` was dropped; use the sequence"
                    + " or the database counter that replaced it");
        } else if (perKey) {
            throw new IdException.InvalidRequest("sequence `" + name + "` has a counter for each"
                    + " key, so its numbers are not unique in a table; use another sequence");
        }
        for (long id : storedIds) {
            if (ascending ? id > lastReserved : id < lastReserved) {
                if (stale) {
                    throw new Servers.Outage("cannot check the stored ID " + id + " while a"
                            + " database is down, because this server knows the sequence only up"
                            + " to " + lastReserved);
                }
                throw new IdException("sequence `" + name + "` is at " + lastReserved + ", behind"
                        + " the stored ID " + id + ", and would issue duplicates; if its store was"
                        + " restored, follow docs/guides/recovery.md; otherwise stop whatever else"
                        + " generates these IDs, and use `lseq advance` to move the sequence"
                        + " beyond every ID ever issued");
            }
        }
    }
}

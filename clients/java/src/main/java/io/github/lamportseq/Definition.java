package io.github.lamportseq;

import java.net.ProtocolException;
import java.util.Map;

/**
 * The definition of a sequence.
 *
 * @param start the first ID
 * @param increment the step between IDs, which is negative for a descending sequence
 * @param min the smallest ID
 * @param max the largest ID
 * @param strict whether the IDs are ordered across clients
 */
public record Definition(long start, long increment, long min, long max, boolean strict) {
    static Definition parse(String body) throws ProtocolException {
        Object json = Json.member(Json.parse(body), "definition", Map.class);
        return new Definition(
                Json.integer(json, "start_value").longValue(),
                Json.integer(json, "increment_by").longValue(),
                Json.integer(json, "min_value").longValue(),
                Json.integer(json, "max_value").longValue(),
                Json.member(json, "strict", Boolean.class));
    }
}

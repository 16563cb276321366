package io.github.lamportseq;

import java.util.UUID;
import java.util.regex.Pattern;

/** A random value that ties a response to its request, so that a cache cannot repeat IDs. */
record Nonce(String value) {
    private static final String PREFIX = "lseq-";
    private static final Pattern REQUEST_ID = Pattern.compile(PREFIX + "[0-9a-f]{32}");

    static Nonce random() {
        return new Nonce(UUID.randomUUID().toString().replace("-", ""));
    }

    String headers() {
        return "Lseq-Nonce: " + value + "\r\nX-Request-Id: " + PREFIX + value + "\r\n";
    }

    /**
     * Returns whether the response answers another request. An older server echoes only the request
     * ID, and a proxy may replace that, so only an ID that a client generated counts as evidence.
     */
    boolean contradicts(Response response) {
        String echoed = response.header("lseq-nonce");
        if (!echoed.isEmpty()) {
            return !echoed.equals(value);
        }
        return REQUEST_ID.matcher(response.header("x-request-id")).results()
                .anyMatch(id -> !id.group().equals(PREFIX + value));
    }
}

package io.github.lamportseq;

import java.net.ProtocolException;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;

/** Rejects responses that a cache has kept from earlier requests, whose IDs are already in use. */
final class Replays {
    private record Issued(String name, String key, long id) {}

    private static final String PROBLEM =
            "it answers an earlier request; turn off caching in the proxy";
    private static final String PREFIX = "lseq-";
    private static final Pattern REQUEST_ID = Pattern.compile(PREFIX + "[0-9a-f]{32}");
    private static final int REMEMBERED = 1024;

    /** The first IDs of the latest responses without a nonce, oldest first. */
    private final Set<Issued> recent = new LinkedHashSet<>();

    static String nonce() {
        return UUID.randomUUID().toString().replace("-", "");
    }

    static String headers(String nonce) {
        return "Lseq-Nonce: " + nonce + "\r\nX-Request-Id: " + PREFIX + nonce + "\r\n";
    }

    /**
     * An older server echoes only the request ID. A proxy may replace that, so only an ID that a
     * client generated counts as evidence.
     */
    static void rejectWrongEcho(Response response, String nonce) throws ProtocolException {
        String echo = response.header("lseq-nonce");
        boolean fresh = echo.isEmpty()
                ? REQUEST_ID.matcher(response.header("x-request-id")).results()
                        .allMatch(id -> id.group().equals(PREFIX + nonce))
                : echo.equals(nonce);
        Response.require(fresh, PROBLEM);
    }

    /** Covers an older server behind a proxy that also replaces the request ID. */
    void rejectRepetition(Response response, String name, String key, long first)
            throws ProtocolException {
        if (response.header("lseq-nonce").isEmpty()) {
            Response.require(remember(new Issued(name, key, first)), PROBLEM);
        }
    }

    /** Returns whether the ID is new. */
    private synchronized boolean remember(Issued issued) {
        boolean seen = recent.remove(issued);
        recent.add(issued);
        if (recent.size() > REMEMBERED) {
            recent.remove(recent.iterator().next());
        }
        return !seen;
    }
}

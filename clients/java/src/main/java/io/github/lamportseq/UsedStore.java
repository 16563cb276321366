package io.github.lamportseq;

import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Keeps a client from taking IDs from two stores, which would issue the same ones. */
final class UsedStore {
    /** Stands for a replaced store whose identity the server does not know. */
    private static final String UNKNOWN = "*";

    private final Set<String> used = new HashSet<>();

    /** The last header that was accepted, which nearly every response repeats. */
    private volatile String accepted = "";

    /** Fails if the identities in a server's header are all new, and otherwise adds them. */
    void check(String header) throws Servers.Outage {
        if (header.isEmpty() || header.equals(accepted)) {
            return;
        }
        Set<String> identities = new HashSet<>(List.of(header.split("[, ]+")));
        boolean mayReplaceAny = identities.remove(UNKNOWN);
        synchronized (used) {
            if (!used.isEmpty() && !mayReplaceAny && Collections.disjoint(used, identities)) {
                throw new Servers.Outage("the server has another store than the one that this"
                        + " client has used, so its response was discarded; give all servers the"
                        + " same store");
            }
            used.addAll(identities);
        }
        accepted = header;
    }
}

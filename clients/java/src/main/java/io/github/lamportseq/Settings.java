package io.github.lamportseq;

import java.time.Duration;
import java.util.List;
import javax.net.ssl.SSLContext;

/** The validated settings of a client. The authorization, TLS context and proxy may be null. */
record Settings(
        List<Address> servers,
        String authorization,
        SSLContext tls,
        Address proxy,
        Duration timeout,
        boolean defaultTimeout,
        Duration maxAge,
        int maxConnections,
        boolean buffering) {}

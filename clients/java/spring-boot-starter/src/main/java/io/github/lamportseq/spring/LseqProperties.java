package io.github.lamportseq.spring;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.internal.SqlName;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The starter's settings. Those that are null keep the client's default.
 *
 * @param urls URLs of servers that use the same store.
 * @param password Password of the servers.
 * @param caFile PEM file with the certificate authorities to trust.
 * @param proxy HTTP proxy to send requests through.
 * @param timeout Total time for a call. Only the default allows for a wait that a server reports.
 * @param maxAge How long buffered IDs may be issued.
 * @param maxConnections Limit on the connections to each URL.
 * @param buffering Whether IDs may be kept in memory.
 * @param check Whether to run the deployment check at startup.
 * @param readOnlyTables Tables that the application never inserts into, and counters that it never
 *     calls, as NAME, SCHEMA.NAME or SCHEMA.*.
 * @param fake Whether to issue IDs without a server. Allowed only in tests.
 * @param disposableDatabase Whether the fake may fill a database that is not in memory.
 */
@ConfigurationProperties(prefix = "lseq")
record LseqProperties(
        @DefaultValue List<String> urls,
        String password,
        String caFile,
        String proxy,
        Duration timeout,
        Duration maxAge,
        Integer maxConnections,
        Boolean buffering,
        @DefaultValue("true") boolean check,
        @DefaultValue List<String> readOnlyTables,
        boolean fake,
        boolean disposableDatabase) {

    /** Returns whether the client may fill only in-memory databases. */
    boolean needsInMemoryDatabase(Object client) {
        return client instanceof FakeIdClient && !disposableDatabase;
    }

    boolean isReadOnly(SqlName name) {
        return Stream.of(name.name(), name.toString(), name.schema() + ".*")
                .anyMatch(readOnlyTables::contains);
    }

    IdClient client() {
        if (urls.isEmpty()) {
            throw new IllegalStateException("lseq.urls is not set; set it to a server such as"
                    + " http://HOST:7080, or set lseq.fake=true in tests");
        }
        var builder = IdClient.builder(urls.toArray(String[]::new)).password(password).proxy(proxy);
        Optional.ofNullable(caFile).map(Path::of).ifPresent(builder::caFile);
        Optional.ofNullable(timeout).ifPresent(builder::timeout);
        Optional.ofNullable(maxAge).ifPresent(builder::maxAge);
        Optional.ofNullable(maxConnections).ifPresent(builder::maxConnections);
        Optional.ofNullable(buffering).ifPresent(builder::buffering);
        return builder.build();
    }
}

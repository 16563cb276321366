package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * A client of {@code lseq serve}.
 *
 * <pre>{@code
 * IdClient ids = IdClient.create("http://127.0.0.1:7080");
 * long id = ids.sequence("orders").nextId();
 * }</pre>
 *
 * <p>Create one client and share it between threads. It connects on first use. In tests, use a
 * {@link FakeIdClient}.
 */
public interface IdClient extends AutoCloseable {
    /**
     * Returns a sequence that sends one request for each ID.
     *
     * @param name the name given to {@code lseq create}
     * @return the sequence, whose existence is checked on first use
     */
    Sequence sequence(String name);

    /**
     * Returns a sequence that issues IDs from memory and refills in the background. Calls with the
     * same name share one buffer. Strict and per-key sequences still send one request for each ID.
     *
     * <p>This is the same as {@link #sequence} if {@linkplain Builder#buffering buffering} is off.
     *
     * @param name the name given to {@code lseq create}
     * @return the sequence, whose existence is checked on first use
     */
    Sequence bufferedSequence(String name);

    /**
     * Creates a sequence with the default options, unless it exists.
     *
     * @param name the sequence's name
     * @see #createIfMissing(String, SequenceOptions)
     */
    default void createIfMissing(String name) {
        createIfMissing(name, new SequenceOptions());
    }

    /**
     * Creates a sequence unless it exists. Call this in a schema migration, after creating the
     * table. The servers need {@code --allow-create}. A creation waits for the cluster's disks, so
     * it can exceed the client's timeout by a minute.
     *
     * @param name the sequence's name
     * @param options its definition
     * @throws IdException.InvalidRequest if the sequence has another definition, or would repeat an
     *     ID in the table of its name
     */
    default void createIfMissing(String name, SequenceOptions options) {
        throw new IdException("this client does not create sequences; if it wraps another, forward"
                + " `createIfMissing` to that one");
    }

    /**
     * Checks that a sequence can supply a table's keys, without issuing an ID. Read the table
     * first, because other clients may be adding rows.
     *
     * @param name the name given to {@code lseq create}
     * @param storedIds IDs that are in use, such as the table's smallest and largest
     * @return the last reserved ID that the server knows, or nothing from an implementation that
     *     cannot check
     * @throws IdException if the sequence is missing, dropped, stopped, per-key or behind a stored
     *     ID, or if no server answers. While a database is down, a stored ID beyond what every
     *     server knows causes {@link IdException.Unavailable}.
     */
    default OptionalLong check(String name, long... storedIds) {
        return OptionalLong.empty();
    }

    /**
     * Reads a sequence's definition. A client that wraps another should forward this method and
     * {@link #check}, because the deployment check needs both.
     *
     * @param name the name given to {@code lseq create}
     * @return the definition, or nothing from an implementation that has none
     * @throws IdException if the sequence is missing, or if no server answers
     */
    default Optional<Definition> definition(String name) {
        return Optional.empty();
    }

    /**
     * Checks that a server is ready.
     *
     * @throws IdException if none is ready within the timeout
     */
    default void ping() {}

    /**
     * Burns the buffered IDs and releases the connections and threads. Later calls for an ID fail.
     * A client that lives as long as its process needs no closing.
     */
    @Override
    default void close() {}

    /**
     * Creates a client with the default settings.
     *
     * @param urls the servers, which must all use the same store
     * @return the client
     * @throws IllegalArgumentException if there is no URL, or one is invalid
     */
    static IdClient create(String... urls) {
        return builder(urls).build();
    }

    /**
     * Starts configuring a client.
     *
     * @param urls the servers, which must all use the same store
     * @return a builder with the default settings
     */
    static Builder builder(String... urls) {
        return new Builder(List.of(urls));
    }

    /** The settings of a client. */
    final class Builder {
        private final List<String> urls;
        private String password;
        private Path caFile;
        private Duration timeout;
        private Duration maxAge = Duration.ofSeconds(60);
        private int maxConnections = 32;
        private boolean buffering = true;
        private Address proxy;

        private Builder(List<String> urls) {
            this.urls = urls;
        }

        /**
         * Sets the servers' password.
         *
         * @param password the password, or null for none
         * @return this builder
         */
        public Builder password(String password) {
            this.password = password;
            return this;
        }

        /**
         * Trusts only these certificate authorities. Every URL must then use HTTPS.
         *
         * @param caFile a PEM file, or null for the JVM's trust store
         * @return this builder
         */
        public Builder caFile(Path caFile) {
            this.caFile = caFile;
            return this;
        }

        /**
         * Limits the total time of a call. Each server gets an equal share.
         *
         * <p>The default is 2 seconds for each server, plus 60 if one reports that it is waiting
         * for the cluster's disks or for a dead replica. A limit that you set is never extended.
         *
         * @param timeout from 1 ms to one day
         * @return this builder
         */
        public Builder timeout(Duration timeout) {
            this.timeout = checked("timeout", timeout);
            return this;
        }

        /**
         * Sets how long buffered IDs may be issued. This limits how long a buffer delays the effect
         * of {@code lseq advance} and {@code lseq drop}.
         *
         * @param maxAge from 1 ms to one day; the default is 60 seconds
         * @return this builder
         */
        public Builder maxAge(Duration maxAge) {
            this.maxAge = checked("maxAge", maxAge);
            return this;
        }

        /**
         * Limits the connections to each URL. Further calls wait for one, within their timeout.
         *
         * @param maxConnections at least 1; the default is 32
         * @return this builder
         */
        public Builder maxConnections(int maxConnections) {
            if (maxConnections < 1) {
                throw new IllegalArgumentException(
                        "maxConnections must be at least 1, but is " + maxConnections);
            }
            this.maxConnections = maxConnections;
            return this;
        }

        /**
         * Allows or prevents buffering. Prevent it if the process may be restored from a snapshot,
         * because every copy would issue the same IDs. It is always off under AWS Lambda SnapStart
         * and in a JVM that was started for a CRaC or CRIU checkpoint.
         *
         * @param buffering whether to allow it; the default is true
         * @return this builder
         */
        public Builder buffering(boolean buffering) {
            this.buffering = buffering;
            return this;
        }

        /**
         * Sends all requests through an HTTP proxy. The JVM's proxy settings are never used.
         *
         * @param url the proxy as {@code http://HOST:PORT}, or null for direct connections
         * @return this builder
         */
        public Builder proxy(String url) {
            Address address = url == null ? null : Address.parse(url);
            if (address != null && (address.tls() || !address.path().isEmpty())) {
                throw new IllegalArgumentException("a proxy must have the form http://HOST:PORT");
            }
            proxy = address;
            return this;
        }

        /**
         * Creates the client without contacting a server.
         *
         * @return the client
         * @throws IllegalArgumentException if a URL is invalid or the CA file is unusable
         */
        public IdClient build() {
            return new RemoteClient(settings());
        }

        Settings settings() {
            if (urls.isEmpty()) {
                throw new IllegalArgumentException("no server URL; pass one like http://HOST:7080");
            }
            List<Address> servers = urls.stream().map(Address::parse).toList();
            for (Address server : servers) {
                if (caFile != null && !server.tls()) {
                    throw new IllegalArgumentException("a CA file is set, but " + server
                            + " is not encrypted; use an https:// URL");
                }
            }
            // Unlike a bearer token, this encoding can carry any password.
            Base64.Encoder base64 = Base64.getEncoder();
            String authorization = password == null
                    ? null
                    : "Basic " + base64.encodeToString((":" + password).getBytes(UTF_8));
            boolean defaultTimeout = timeout == null;
            Duration total = defaultTimeout ? Duration.ofSeconds(2L * servers.size()) : timeout;
            return new Settings(
                    servers, authorization, caFile == null ? null : Tls.trusting(caFile), proxy,
                    total, defaultTimeout, maxAge, maxConnections,
                    buffering && !Snapshots.areAnnounced());
        }

        private static Duration checked(String setting, Duration value) {
            Objects.requireNonNull(value, setting);
            if (value.compareTo(Duration.ofMillis(1)) < 0
                    || value.compareTo(Duration.ofDays(1)) > 0) {
                throw new IllegalArgumentException(
                        setting + " must be between 1 ms and one day, but is " + value);
            }
            return value;
        }
    }
}

package io.github.lamportseq;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;

/**
 * A client of {@code lseq serve}.
 *
 * <pre>{@code
 * IdClient ids = IdClient.create("http://127.0.0.1:7080");
 * long id = ids.sequence("orders").nextId();
 * }</pre>
 *
 * <p>Create one client and share it between threads. It connects on first use and needs no
 * closing. In tests, use a {@link FakeIdClient}.
 */
public interface IdClient {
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
     * <p>Do not use this in a process that is restored from a snapshot, as with CRaC or AWS Lambda
     * SnapStart: every copy would issue the same IDs.
     *
     * @param name the name given to {@code lseq create}
     * @return the sequence, whose existence is checked on first use
     */
    Sequence bufferedSequence(String name);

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
        private Duration timeout = Duration.ofSeconds(2);
        private Duration maxAge = Duration.ofSeconds(60);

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
         * @param timeout from 1 ms to one day; the default is 2 seconds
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
         * Creates the client without contacting a server.
         *
         * @return the client
         * @throws IllegalArgumentException if a URL is invalid or the CA file is unusable
         */
        public IdClient build() {
            return new RemoteClient(new Servers(urls, password, caFile, timeout), timeout, maxAge);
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

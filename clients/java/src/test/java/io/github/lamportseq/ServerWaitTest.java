package io.github.lamportseq;

import static io.github.lamportseq.AllocationTest.body;
import static io.github.lamportseq.AllocationTest.range;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeout;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Calls while a server holds back its IDs for longer than the default timeout. */
class ServerWaitTest {
    private static final Duration WAIT = Duration.ofSeconds(4);

    /** Issues IDs up to a margin, and further ones after a wait, which it reports as lseq does. */
    private static final class Waiting implements AutoCloseable {
        final AtomicInteger requests = new AtomicInteger();
        final AtomicLong issued = new AtomicLong();
        volatile boolean down;
        volatile String cause = "disks";

        private final HttpServer server =
                HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 50);
        private final ExecutorService threads = Executors.newCachedThreadPool();
        private final long margin;
        private Deadline end;

        Waiting(long margin) throws IOException {
            this.margin = margin;
            server.createContext("/", exchange -> {
                try (exchange) {
                    respond(exchange);
                } catch (InterruptedException closed) {
                    Thread.currentThread().interrupt();
                }
            });
            server.setExecutor(threads);
            server.start();
        }

        String url() {
            return "http://127.0.0.1:" + server.getAddress().getPort();
        }

        private synchronized long nanosLeft() {
            end = end == null ? Deadline.after(WAIT) : end;
            return end.nanosLeft();
        }

        private void respond(HttpExchange exchange) throws IOException, InterruptedException {
            requests.incrementAndGet();
            long count = Long.parseLong(exchange.getRequestURI().getQuery().split("count=")[1]);
            long millis = Long.parseLong(exchange.getRequestHeaders().getFirst("Lseq-Timeout-Ms"));
            long limit = MILLISECONDS.toNanos(millis) / 3;
            long left = issued.get() + count > margin ? nanosLeft() : 0;
            NANOSECONDS.sleep(Math.min(left, limit));

            if (down) {
                send(exchange, 503, "{\"kind\":\"unavailable\",\"detail\":\"no quorum\"}");
            } else if (left > limit) {
                exchange.getResponseHeaders().set("Lseq-Waiting-For", cause);
                send(exchange, 503, "{\"kind\":\"unavailable\",\"detail\":\"the disks\"}");
            } else {
                long last = issued.addAndGet(count);
                send(exchange, 200, body(range(last - count + 1, last, 1)));
            }
        }

        private static void send(HttpExchange exchange, int status, String body)
                throws IOException {
            var headers = exchange.getResponseHeaders();
            headers.set("Lseq-Nonce", exchange.getRequestHeaders().getFirst("Lseq-Nonce"));
            headers.set("Content-Type", "application/" + (status == 200 ? "json" : "problem+json"));
            exchange.sendResponseHeaders(status, body.length());
            exchange.getResponseBody().write(body.getBytes(UTF_8));
        }

        @Override
        public void close() {
            server.stop(0);
            threads.shutdownNow();
        }
    }

    /** Asserts that four threads each get {@code count} IDs, all of which differ. */
    private static void assertAllServed(Sequence sequence, int count) throws Exception {
        Callable<long[]> job = () -> LongStream.generate(sequence::nextId).limit(count).toArray();
        ExecutorService threads = Executors.newCachedThreadPool();
        try {
            Set<Long> ids = new HashSet<>();
            for (var result : threads.invokeAll(Collections.nCopies(4, job))) {
                LongStream.of(result.get()).forEach(ids::add);
            }
            assertEquals(4 * count, ids.size());
        } finally {
            threads.shutdown();
        }
    }

    @Test
    void aLargeRequestIsRepeatedOnceAndOnTheSameServer() throws IOException {
        try (var one = new Waiting(0);
                var two = new Waiting(0);
                var ids = IdClient.create(one.url(), two.url())) {
            assertEquals(1, ids.sequence("orders").nextIds(10_000)[0]);
            assertEquals(Set.of(0, 2), Set.of(one.requests.get(), two.requests.get()));
            assertEquals(10_000, one.issued.get() + two.issued.get());
        }
    }

    @Test
    void aRefillAndTheCallersBehindItOutlastTheWait() throws Exception {
        try (var server = new Waiting(1000); var ids = IdClient.create(server.url())) {
            server.cause = "replica";
            assertAllServed(ids.bufferedSequence("orders"), 1000);
        }
    }

    @Test
    void callersBehindTheConnectionLimitOutlastTheWait() throws Exception {
        try (var server = new Waiting(0);
                var ids = IdClient.builder(server.url()).maxConnections(1).build()) {
            assertAllServed(ids.sequence("orders"), 1);
        }
    }

    @Test
    void furtherServersDoNotShortenTheDefaultTimeForEach() {
        var builder = IdClient.builder("http://127.0.0.1:1", "http://127.0.0.1:2");
        assertEquals(Duration.ofSeconds(4), builder.settings().timeout());
        builder.timeout(Duration.ofSeconds(3));
        assertEquals(Duration.ofSeconds(3), builder.settings().timeout());
    }

    @Test
    void anExplicitTimeoutIsNotExtended() throws IOException {
        try (var server = new Waiting(0);
                var ids = IdClient.builder(server.url()).timeout(Duration.ofSeconds(2)).build()) {
            var thrown = assertThrows(IdException.Unavailable.class, ids.sequence("a")::nextId);
            assertTrue(thrown.getMessage().contains("the disks"), thrown.getMessage());
        }
    }

    @Test
    void aDeadlineIsExtendedOnlyOnce() {
        Deadline deadline = Deadline.extensible(Duration.ZERO, new ServerWaits());
        assertTrue(deadline.extend());
        assertFalse(deadline.extend());
        assertTrue(deadline.nanosLeft() <= Duration.ofSeconds(60).toNanos());
    }

    @Test
    void anOutageAfterAWaitFailsInTheUsualTime() throws IOException {
        Duration limit = Duration.ofSeconds(20);
        var server = new Waiting(0);
        try (var ids = IdClient.create(server.url())) {
            Sequence orders = ids.sequence("orders");
            try (server) {
                assertEquals(1, orders.nextId());
                server.down = true;
                assertTimeout(limit,
                        () -> assertThrows(IdException.Unavailable.class, orders::nextId));
            }
            assertTimeout(limit, () -> assertThrows(IdException.Unavailable.class, orders::nextId));
        }
    }
}

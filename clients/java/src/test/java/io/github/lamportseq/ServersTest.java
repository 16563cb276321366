package io.github.lamportseq;

import static io.github.lamportseq.AllocationTest.body;
import static io.github.lamportseq.AllocationTest.range;
import static io.github.lamportseq.StubServer.NONCE;
import static io.github.lamportseq.StubServer.STALL;
import static io.github.lamportseq.StubServer.response;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ServersTest {
    private static final Duration PATIENT = Duration.ofMinutes(2);
    private static final String JSON = "application/json";
    private static final String PROBLEM = "application/problem+json";
    private static final String BAD_BODY = body(range(13, 13, 1)) + "\n";
    private static final String BAD = response(200, JSON, BAD_BODY);
    private static final String GOOD = response(200, JSON, body(range(7, 7, 1)));

    /** Lacks only the final newline, so the JSON is complete but the body is not. */
    private static final String TRUNCATED = BAD.substring(0, BAD.length() - 1);

    /** Asserts that a call rejects {@code bad} and returns the ID of the response after it. */
    private static void assertSkipped(String bad, Duration timeout) throws IOException {
        AtomicInteger requests = new AtomicInteger();
        try (var one = new StubServer(() -> requests.getAndIncrement() == 0 ? bad : GOOD);
                var two = new StubServer(() -> requests.getAndIncrement() == 0 ? bad : GOOD)) {
            var builder = IdClient.builder(one.url(), two.url()).timeout(timeout);
            try (var client = new RemoteClient(builder.settings())) {
                Servers servers = new Servers(builder.settings(), client);
                Allocation allocation = servers.allocate("a", null, 1, Deadline.after(PATIENT));
                assertEquals(7, allocation.first());
            }
            assertTrue(requests.get() > 1);
        }
    }

    private static String with(String response, String header) {
        return response.replaceFirst("\r\n", "\r\n" + header + "\r\n");
    }

    @Test
    void aServerLearnsTheTimeoutAndCanNameItsWait() throws IOException {
        String waiting = "{\"kind\":\"unavailable\",\"detail\":\"waiting for the disks\"}";
        var responses = List.of(response(503, PROBLEM, waiting), GOOD).iterator();
        try (var server = new StubServer(responses::next)) {
            Settings settings = IdClient.builder(server.url()).timeout(PATIENT).settings();
            try (var client = new RemoteClient(settings)) {
                Servers servers = new Servers(settings, client);
                servers.allocate("a", null, 1, Deadline.after(PATIENT));
                assertTrue(servers.explainTimeout("a").contains("waiting for the disks"));
                assertFalse(servers.explainTimeout("b").contains("waiting for the disks"));
            }
            assertTrue(server.received.stream()
                    .anyMatch(line -> line.matches("Lseq-Timeout-Ms: [0-9]{5,6}")));
        }
    }

    @Test
    void responsesThatAProxyHasRewrittenAreAccepted() throws IOException {
        String body = body(range(7, 7, 1));
        List<String> responses = List.of(
                "HTTP/1.1 100 Continue\r\n\r\n" + GOOD,
                "HTTP/1.0 200 OK\r\n" + NONCE + "\r\n" + body,
                "HTTP/1.1 200\r\n" + NONCE + "transfer-encoding: chunked\r\n\r\n1;a=b\r\n \r\n"
                        + Integer.toHexString(body.length()) + "\r\n" + body + "\r\n0\r\n\r\n");
        for (String response : responses) {
            try (var server = new StubServer(() -> response);
                    var ids = IdClient.builder(server.url()).timeout(PATIENT).build()) {
                assertEquals(7, ids.sequence("orders").nextId(), response);
            }
        }
    }

    @Test
    void aResponseWithoutTheNonceYieldsNoId() throws IOException {
        try (var server = new StubServer(() -> GOOD.replace(NONCE, ""));
                var ids = IdClient.builder(server.url()).timeout(Duration.ofSeconds(2)).build()) {
            var thrown = assertThrows(IdException.Unavailable.class, ids.sequence("a")::nextId);
            assertTrue(thrown.getMessage().contains("lacks the `Lseq-Nonce`"), thrown.getMessage());
        }
    }

    @Test
    void aStopWithoutTheNonceIsFinal() throws IOException {
        String stop = response(500, PROBLEM, "{\"kind\":\"stopped\",\"detail\":\"no\"}");
        try (var server = new StubServer(List.of(stop.replace(NONCE, ""), GOOD).iterator()::next);
                var ids = IdClient.builder(server.url()).timeout(PATIENT).build()) {
            assertThrows(IdException.Stopped.class, ids.sequence("orders")::nextId);
        }
    }

    @Test
    void aHostNameMayContainAnUnderscore() {
        assertEquals(
                new Address(false, "shop_lseq", 7080, "/ids"),
                Address.parse("http://shop_lseq:7080/ids/"));
        assertEquals("https://[::1]", Address.parse("HTTPS://[::1]:443").toString());
    }

    @Test
    void aMalformedOrTruncatedResponseYieldsNoId() throws IOException {
        List<String> responses = new ArrayList<>(List.of(
                TRUNCATED,
                ":13\r\n",
                BAD.replaceFirst("Length: \\d+", "Length: many"),
                "HTTP/1.1 200 OK\r\n" + NONCE + "Transfer-Encoding: chunked\r\n\r\n"
                        + Integer.toHexString(BAD_BODY.length()) + "\r\n" + BAD_BODY + "\r\n",
                response(200, JSON, "13"),
                response(200, JSON, BAD_BODY + " ".repeat(1 << 20)),
                response(200, JSON, body(range(13, 14, 1))),
                response(206, JSON, BAD_BODY),
                response(307, JSON, BAD_BODY),
                response(404, "text/html", "<h1>Not Found</h1>"),
                response(500, "text/html", "<h1>Proxy error</h1>"),
                response(500, PROBLEM, "{\"detail\":\"proxy error\"}"),
                response(404, PROBLEM, "{\"detail\":\"no route\"}"),
                response(503, PROBLEM, "{\"kind\":\"unavailable\",\"detail\":\"disk full\"}"),
                with(BAD, "Content-Length: 1"),
                with(BAD, "Lseq-Nonce: earlier"),
                BAD.replace(NONCE, "Lseq-Nonce: earlier\r\n"),
                BAD.replace(NONCE, "")));
        for (int length = 0; length < BAD.length(); length += 17) {
            responses.add(BAD.substring(0, length));
        }
        for (String bad : responses) {
            assertSkipped(bad, PATIENT);
        }
    }

    @Test
    void aStalledServerUsesOnlyItsShareOfTheTimeout() throws IOException {
        assertSkipped(STALL, Duration.ofMillis(500));
        assertSkipped(TRUNCATED + STALL, Duration.ofMillis(500));
    }

    @Test
    void theTimeoutCoversAStalledBody() throws IOException {
        try (var server = new StubServer(() -> TRUNCATED + STALL)) {
            IdClient ids = IdClient.builder(server.url()).timeout(Duration.ofMillis(200)).build();
            assertThrows(IdException.Unavailable.class, ids.sequence("orders")::nextId);
            assertThrows(IdException.Unavailable.class, ids.bufferedSequence("orders")::nextId);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"stopped", "refused"})
    void aPermanentFailureIsNotSentToAnotherServer(String kind) throws IOException {
        String problem = "{\"kind\":\"" + kind + "\",\"detail\":\"no\",\"hint\":\"recover\"}";
        String failure = response(500, PROBLEM, problem);
        AtomicInteger requests = new AtomicInteger();
        try (var one = new StubServer(() -> requests.getAndIncrement() == 0 ? failure : GOOD);
                var two = new StubServer(() -> requests.getAndIncrement() == 0 ? failure : GOOD)) {
            IdClient ids = IdClient.builder(one.url(), two.url()).timeout(PATIENT).build();
            IdException thrown = assertThrows(IdException.class, ids.sequence("orders")::nextId);
            assertEquals(kind.equals("stopped"), thrown instanceof IdException.Stopped);
            assertEquals("no; recover", thrown.getMessage());
            assertEquals(1, requests.get());
        }
    }

    private static String position(long last, int increment, boolean stale) {
        return response(200, JSON, """
                {"last_reserved": "%d", "definition": {"increment_by": "%d"},
                 "dropped": false, "per_key": false, "stale": %b}
                """.formatted(last, increment, stale));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, -1})
    void aStalePositionCountsOnlyIfItCoversTheStoredIds(int sign) throws IOException {
        var responses = List.of(
                position(100 * sign, sign, true),
                position(100 * sign, sign, true),
                position(200 * sign, sign, true),
                position(200 * sign, sign, true),
                position(200 * sign, sign, false)).iterator();
        try (var one = new StubServer(responses::next);
                var two = new StubServer(responses::next);
                var ids = IdClient.builder(one.url(), two.url()).timeout(PATIENT).build()) {
            assertEquals(100 * sign, ids.check("orders", sign, 100 * sign).orElseThrow());
            assertEquals(200 * sign, ids.check("orders", sign, 101 * sign).orElseThrow());
            var thrown = assertThrows(IdException.class, () -> ids.check("orders", 201 * sign));
            assertTrue(thrown.getMessage().contains("behind"), thrown.getMessage());
            assertFalse(responses.hasNext());
        }
    }

    @Test
    void aTableBeyondEveryStalePositionCannotBeChecked() throws IOException {
        try (var server = new StubServer(() -> position(100, 1, true));
                var ids = IdClient.builder(server.url()).timeout(Duration.ofMillis(500)).build()) {
            assertThrows(IdException.Unavailable.class, () -> ids.check("orders", 101));
        }
    }

    @Test
    void aRecentReasonExplainsATimeout() throws IOException {
        String down = response(503, PROBLEM, "{\"kind\":\"unavailable\",\"detail\":\"no quorum\"}");
        try (var server = new StubServer(List.of(TRUNCATED, down, GOOD).iterator()::next)) {
            Settings settings = IdClient.builder(server.url()).timeout(PATIENT).settings();
            try (var client = new RemoteClient(settings)) {
                Servers servers = new Servers(settings, client);
                servers.allocate("a", null, 1, Deadline.after(PATIENT));
                var thrown = assertThrows(IdException.Unavailable.class,
                        () -> servers.allocate("a", null, 1, Deadline.after(Duration.ZERO)));
                assertTrue(thrown.getMessage().contains("no quorum"), thrown.getMessage());
            }
        }
    }

    @Test
    void anInterruptEndsTheCallAndIsPreserved() throws IOException {
        Thread caller = Thread.currentThread();
        try (var server = new StubServer(() -> {
            caller.interrupt();
            return STALL;
        })) {
            IdClient ids = IdClient.builder(server.url()).timeout(Duration.ofDays(1)).build();
            assertThrows(IdException.Unavailable.class, ids.sequence("orders")::nextId);
            assertTrue(Thread.interrupted());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "", "127.0.0.1:7080", "redis://ids.invalid", "http://", "http://ids.invalid:99999",
        "http://:secret@ids.invalid", "http://:sec ret@ids.invalid", "http://ids.invalid?secret",
    })
    void invalidUrlsAreRejectedWithoutShowingThem(String url) {
        var thrown = assertThrows(IllegalArgumentException.class, () -> IdClient.create(url));
        assertFalse(thrown.getMessage().contains("sec"));
    }

    @Test
    void invalidSettingsAreRejected(@TempDir Path directory) throws IOException {
        Class<IllegalArgumentException> invalid = IllegalArgumentException.class;
        IdClient.Builder builder = IdClient.builder("https://ids.invalid");
        Path ca = directory.resolve("ca.pem");
        assertThrows(invalid, IdClient::create);
        assertThrows(invalid, () -> builder.timeout(Duration.ZERO));
        assertThrows(invalid, () -> builder.maxAge(Duration.ofSeconds(Long.MAX_VALUE)));
        assertThrows(invalid, () -> builder.maxConnections(0));
        assertThrows(invalid, () -> builder.proxy("https://proxy.invalid"));
        assertThrows(invalid, builder.caFile(ca)::build);
        assertThrows(invalid, builder.caFile(Files.createFile(ca))::build);
        var plain = assertThrows(invalid, IdClient.builder("http://ids.invalid").caFile(ca)::build);
        assertTrue(plain.getMessage().contains("not encrypted"));
    }
}

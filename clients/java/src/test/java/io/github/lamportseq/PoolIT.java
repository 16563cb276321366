package io.github.lamportseq;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the client's connections through one address. */
class PoolIT {
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private TestStore store;
    private TestServer server;
    private Relay relay;
    private IdClient.Builder builder;

    @BeforeEach
    void start(@TempDir Path directory) throws IOException {
        store = TestStore.sqlite(directory);
        store.run("create", "orders");
        server = store.serve();
        relay = new Relay(server.port());
        builder = IdClient.builder(relay.url()).timeout(Duration.ofMinutes(2)).maxConnections(4);
    }

    @AfterEach
    void stop() throws IOException {
        threads.shutdownNow();
        relay.close();
        store.close();
    }

    /** Makes calls pile up at a suspended server until all four connections are open. */
    private void burst(IdClient ids) throws Exception {
        server.signal("STOP");
        Callable<Long> call = ids.sequence("orders")::nextId;
        List<Future<Long>> calls =
                Collections.nCopies(20, call).stream().map(threads::submit).toList();
        relay.awaitOpen(4);
        server.signal("CONT");
        for (Future<Long> id : calls) {
            id.get();
        }
    }

    @Test
    void connectionsAreBoundedAndTheSurplusClosesUnderLightTraffic() throws Exception {
        try (IdClient ids = builder.build()) {
            burst(ids);
            threads.submit(() -> {
                while (true) {
                    ids.ping();
                    Thread.sleep(100);
                }
            });
            relay.awaitOpen(1);
            assertEquals(4, relay.accepted());
        }
    }

    @Test
    void aHungServerCostsNoCallOnceTheBalancerHasRemovedIt() throws Exception {
        TestServer spare = store.serve();
        IdClient.builder(spare.url()).timeout(Duration.ofMinutes(2)).build().ping();
        try (IdClient ids = builder.timeout(Duration.ofSeconds(10)).build()) {
            burst(ids);
            server.signal("STOP");
            relay.switchTo(spare.port());
            for (int call = 0; call < 10; call++) {
                ids.sequence("orders").nextId();
            }
            relay.awaitOpen(1);
            assertEquals(5, relay.accepted());
        }
    }

    @Test
    void aSlowServerHasTheWholeTimeout() throws Exception {
        try (IdClient ids = builder.timeout(Duration.ofSeconds(10)).build();
                var silent = new StubServer(() -> StubServer.STALL)) {
            assertEquals(1, ids.sequence("orders").nextId());
            server.signal("STOP");
            relay.switchTo(silent.port());
            Future<Long> id = threads.submit(() -> ids.sequence("orders").nextId());
            relay.awaitOpen(2);
            server.signal("CONT");
            assertEquals(2, id.get());
        }
    }

    @Test
    void closingBurnsTheBufferAndClosesTheConnections() throws Exception {
        IdClient ids = builder.build();
        Sequence orders = ids.bufferedSequence("orders");
        assertEquals(List.of(1L, 2L), List.of(orders.nextId(), orders.nextId()));
        ids.close();
        ids.close();
        relay.awaitOpen(0);
        var closed = assertThrowsExactly(IdException.class, orders::nextId);
        assertTrue(closed.getMessage().contains("closed"), closed.getMessage());
        assertThrows(IdException.class, ids::ping);
    }

    @Test
    void onlyAConfiguredProxyIsUsed() {
        ProxySelector original = ProxySelector.getDefault();
        int port = URI.create(relay.url()).getPort();
        ProxySelector.setDefault(ProxySelector.of(new InetSocketAddress("127.0.0.1", port)));
        IdClient.Builder direct = IdClient.builder(server.url()).timeout(Duration.ofMinutes(2));
        try (IdClient ids = direct.build()) {
            assertEquals(1, ids.sequence("orders").nextId());
            assertEquals(0, relay.accepted());
        } finally {
            ProxySelector.setDefault(original);
        }
        try (IdClient ids = direct.proxy(relay.url()).build()) {
            assertEquals(2, ids.sequence("orders").nextId());
            assertEquals(1, relay.accepted());
        }
    }
}

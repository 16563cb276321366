package io.github.lamportseq;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the client against real servers. */
class IdClientIT {
    @TempDir static Path directory;
    private static TestStore store;
    private static TestServer server;
    private static IdClient ids;

    @BeforeAll
    static void start() throws IOException {
        store = TestStore.sqlite(directory);
        server = store.serve();
        ids = patient(server.url() + "/").build();
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    private static IdClient.Builder patient(String... urls) {
        return IdClient.builder(urls).timeout(Duration.ofMinutes(2)).maxAge(Duration.ofDays(1));
    }

    private static List<Long> take(Sequence sequence, int count) {
        return LongStream.generate(sequence::nextId).limit(count).boxed().toList();
    }

    @Test
    void anUnbufferedSequenceLeavesNoGaps() throws IOException {
        store.run("create", "a/b+c?", "--start", "5001");
        assertEquals(List.of(5001L, 5002L), take(ids.sequence("a/b+c?"), 2));
        assertEquals(5003, patient(server.url()).build().sequence("a/b+c?").nextId());
    }

    @Test
    void onlyAServerThatAllowsItCreatesASequence() throws IOException {
        assertThrows(IdException.InvalidRequest.class, () -> ids.createIfMissing("made?"));
        IdClient creator = patient(store.serve("--allow-create").url()).build();
        var options = new SequenceOptions().start(-10).increment(-2).min(-99).max(-5).strict();
        creator.createIfMissing("made?", options);
        creator.createIfMissing("made?", options);
        assertEquals(new Definition(-10, -2, -99, -5, true), ids.definition("made?").orElseThrow());
        assertThrows(IdException.InvalidRequest.class, () -> creator.createIfMissing("made?"));

        creator.createIfMissing("made with keys", new SequenceOptions().perKey().ignoreTable());
        assertEquals(1, creator.sequence("made with keys").nextId("acme"));
    }

    @Test
    void aServerOfAnotherStoreIsPassedOver(@TempDir Path elsewhere) throws IOException {
        store.run("create", "mixed", "--start", "5001");
        try (TestStore other = TestStore.sqlite(elsewhere)) {
            other.run("create", "mixed");
            TestServer first = store.serve();
            TestServer absent = store.serve();
            absent.close();
            Sequence mixed = patient(first.url(), absent.url()).build().sequence("mixed");
            assertEquals(5001, mixed.nextId());

            first.close();
            other.serveOn(first.port());
            store.serveOn(absent.port());
            assertTrue(mixed.nextId() > 5001);
        }
    }

    @Test
    void aDescendingSequenceIsBufferedToItsLastId() throws IOException {
        store.run("create", "down", "--increment=-3", "--min=-298");
        Sequence down = ids.bufferedSequence("down");
        List<Long> all = LongStream.range(0, 100).map(i -> -1 - 3 * i).boxed().toList();
        assertEquals(all, take(down, 100));
        assertThrows(IdException.Exhausted.class, down::nextId);
    }

    @Test
    void aStrictSequenceIsNeverBuffered() throws IOException {
        store.run("create", "strict", "--strict");
        for (long id = 1; id < 10; id += 2) {
            assertEquals(id, ids.bufferedSequence("strict").nextId());
            assertEquals(id + 1, ids.sequence("strict").nextId());
        }
    }

    @Test
    void keysHaveTheStandardSpellingAndAreNeverBuffered() throws IOException {
        store.run("create", "tickets", "--per-key");
        Sequence tickets = ids.bufferedSequence("tickets");
        String uuid = "0a0b0c0d-0000-4000-8000-00000000000f";
        String text = "a+b &c=%41/\u00e9";
        assertEquals(1, tickets.nextId(-42));
        assertEquals(1, tickets.nextId(UUID.fromString(uuid)));
        assertEquals(1, tickets.nextId(LocalDate.of(27, 1, 31)));
        assertEquals(1, tickets.nextId(text));
        for (String key : List.of("-42", uuid, "0027-01-31", text)) {
            assertEquals(2, ids.bufferedSequence("tickets:" + key).nextId(), key);
            assertEquals(3, tickets.nextId(key), key);
        }
        assertThrows(IdException.InvalidRequest.class, tickets::nextId);
        assertThrows(IdException.InvalidRequest.class, () -> tickets.nextId(""));
        assertThrows(IdException.InvalidRequest.class, () -> tickets.nextId("\ud800"));
        assertThrows(IdException.InvalidRequest.class, () -> tickets.nextId(LocalDate.MAX));
        assertThrows(NullPointerException.class, () -> tickets.nextId((String) null));
    }

    @Test
    void missingAndDroppedSequencesAreErrors() throws IOException {
        var missing = assertThrows(IdException.NotFound.class, ids.sequence("typo")::nextId);
        assertTrue(missing.getMessage().contains("typo"), missing.getMessage());
        store.run("create", "dropped");
        store.run("drop", "dropped", "--yes");
        assertThrows(IdException.Stopped.class, ids.bufferedSequence("dropped")::nextId);
    }

    @Test
    void aBulkCallIssuesAllIdsOrNone() throws IOException {
        store.run("create", "bulk", "--increment=2", "--max=9");
        store.run("create", "lines", "--per-key");
        Sequence bulk = ids.bufferedSequence("bulk");
        assertArrayEquals(new long[] {1, 3, 5}, bulk.nextIds(3));
        assertArrayEquals(new long[0], bulk.nextIds(0));
        assertThrows(IllegalArgumentException.class, () -> bulk.nextIds(-1));
        assertThrows(IdException.InvalidRequest.class, () -> bulk.nextIds(Integer.MAX_VALUE));
        assertThrows(IdException.Exhausted.class, () -> bulk.nextIds(3));
        assertArrayEquals(new long[] {1, 2}, ids.bufferedSequence("lines").nextIds("acme", 2));
    }

    @Test
    void aCheckRejectsEverySequenceThatCannotSupplyKeys() throws IOException {
        store.run("create", "rising", "--start", "101");
        store.run("create", "falling", "--increment=-1", "--start=-101");
        store.run("create", "keyed", "--per-key");
        store.run("create", "retired");
        store.run("drop", "retired", "--yes");
        assertEquals(100, ids.check("rising", 1, 100).orElseThrow());
        assertEquals(-100, ids.check("falling", -100, 7).orElseThrow());
        assertThrowsExactly(IdException.class, () -> ids.check("rising", 1, 101));
        assertThrowsExactly(IdException.class, () -> ids.check("falling", -101, 7));
        assertThrows(IdException.InvalidRequest.class, () -> ids.check("keyed"));
        assertThrows(IdException.Stopped.class, () -> ids.check("retired"));
        assertThrows(IdException.NotFound.class, () -> ids.check("absent"));
        assertEquals(
                new Definition(101, 1, 1, Long.MAX_VALUE, false),
                ids.definition("rising").orElseThrow());
        assertEquals(101, ids.sequence("rising").nextId());
    }

    @ParameterizedTest
    @CsvSource({
        "snap-start, -Dunused, false",
        "on-demand, -XX:CRaCCheckpointTo=image, false",
        "on-demand, -Dunused, true"
    })
    void aProcessThatAnnouncesASnapshotKeepsNoBuffer(String type, String option, boolean buffers)
            throws Exception {
        var java = new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+IgnoreUnrecognizedVMOptions", option,
                "-cp", System.getProperty("java.class.path"), Buffers.class.getName());
        java.environment().put("AWS_LAMBDA_INITIALIZATION_TYPE", type);
        Process process = java.start();
        assertEquals(Boolean.toString(buffers), process.inputReader().readLine());
    }

    /** Prints whether a client in this process buffers. */
    static final class Buffers {
        public static void main(String[] arguments) {
            Sequence orders = IdClient.create("http://ids.invalid").bufferedSequence("orders");
            System.out.println(orders instanceof BufferedSequence);
        }
    }

    @Test
    void threadsAndClientsGetDistinctIds() throws Exception {
        store.run("create", "shared");
        IdClient client = patient(store.serve("--ids-per-call", "500").url()).build();
        assertSame(client.bufferedSequence("shared"), client.bufferedSequence("shared"));
        Callable<List<Long>> caller = () -> take(client.bufferedSequence("shared"), 5000);
        Set<Long> distinct = new HashSet<>(take(ids.bufferedSequence("shared"), 5000));
        ExecutorService threads = Executors.newFixedThreadPool(4);
        try {
            List<Future<List<Long>>> calls =
                    Collections.nCopies(16, caller).stream().map(threads::submit).toList();
            for (Future<List<Long>> call : calls) {
                distinct.addAll(call.get());
            }
        } finally {
            threads.shutdownNow();
        }
        assertEquals(17 * 5000, distinct.size());
    }

    @Test
    void aCallFailsOverWhenItsServerIsKilled() throws IOException {
        store.run("create", "failover");
        TestServer one = store.serve();
        TestServer two = store.serve();
        // The first server now holds the block that starts at 1.
        assertEquals(1, patient(one.url()).build().sequence("failover").nextId());
        Sequence failover = patient(one.url(), two.url()).build().sequence("failover");
        long before = failover.nextId();
        (before == 2 ? one : two).close();
        long after = failover.nextId();
        assertNotEquals(before == 2, after == 2);
        assertNotEquals(before, after);
    }

    @Test
    void aCallFailsOverWhenItsServersVolumeFails() throws IOException {
        store.run("create", "volume", "--strict");
        Path volume = Files.createDirectory(directory.resolve("volume"));
        TestServer broken = store.serve("--watermark-dir", volume.toString());
        assertEquals(1, patient(broken.url()).build().sequence("volume").nextId());
        Files.move(volume, directory.resolve("unmounted"));
        Files.createFile(volume);
        // The client starts at a random URL, so give it the broken one many times.
        var urls = new ArrayList<>(Collections.nCopies(9, broken.url()));
        urls.add(server.url());
        for (int client = 0; client < 5; client++) {
            try (IdClient both = patient(urls.toArray(String[]::new)).build()) {
                assertTrue(both.sequence("volume").nextId() > 1);
            }
        }
    }

    @Test
    void aBufferOutlastsItsServer() throws IOException {
        store.run("create", "outage");
        TestServer only = store.serve();
        Sequence outage = patient(only.url()).build().bufferedSequence("outage");
        assertEquals(List.of(1L, 2L), take(outage, 2));
        only.close();
        assertEquals(List.of(3L, 4L, 5L), take(outage, 3));
    }

    @Test
    void theMaximumAgeBurnsBufferedIds() throws Exception {
        store.run("create", "aging");
        Sequence aging = patient(server.url()).maxAge(Duration.ofMillis(200)).build()
                .bufferedSequence("aging");
        // At this rate, the IDs of a block cannot all be issued in time.
        long previous = aging.nextId();
        long id = aging.nextId();
        for (int i = 0; i < 1000 && id == previous + 1; i++) {
            Thread.sleep(50);
            previous = id;
            id = aging.nextId();
        }
        assertNotEquals(previous + 1, id);
    }

    @Test
    void passwordAndCertificateAreChecked() throws Exception {
        store.run("create", "secured");
        String password = "p:\u00e4ss word";
        Path ca = certificate();
        int port = store.serve(
                "--password-file", Files.writeString(directory.resolve("pw"), password).toString(),
                "--tls-cert", ca.toString(),
                "--tls-key", directory.resolve("key.pem").toString()).port();
        IdClient.Builder builder = patient("https://127.0.0.1:" + port).caFile(ca);
        for (String wrong : new String[] {null, "wrong"}) {
            Sequence refused = builder.password(wrong).build().sequence("secured");
            assertThrows(IdException.Unauthorized.class, refused::nextId);
        }
        assertEquals(1, builder.password(password).build().sequence("secured").nextId());

        try (var proxy = new Relay(port);
                var tunneled = patient("https://127.0.0.1:" + port).caFile(ca).password(password)
                        .proxy(proxy.tunneling().url()).build()) {
            assertEquals(2, tunneled.sequence("secured").nextId());
            assertEquals(1, proxy.accepted());
        }

        IdClient.Builder otherName = patient("https://localhost:" + port).caFile(ca);
        for (IdClient.Builder untrusted : List.of(builder.caFile(null), otherName)) {
            IdClient client = untrusted.password(password).build();
            assertThrows(IdException.UntrustedCertificate.class, client.sequence("a")::nextId);
        }
    }

    /** Writes a self-signed certificate for 127.0.0.1, and its key to key.pem. */
    private static Path certificate() throws Exception {
        Path file = directory.resolve("keys.p12");
        Process keytool = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "keytool").toString(),
                        "-genkeypair", "-keyalg", "EC", "-alias", "ids", "-dname", "CN=ids",
                        "-ext", "san=ip:127.0.0.1", "-storepass", "unused", "-keystore", "" + file)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        assertEquals(0, keytool.waitFor());
        char[] password = "unused".toCharArray();
        KeyStore keys = KeyStore.getInstance(file.toFile(), password);
        pem("key.pem", "PRIVATE KEY", keys.getKey("ids", password).getEncoded());
        return pem("cert.pem", "CERTIFICATE", keys.getCertificate("ids").getEncoded());
    }

    private static Path pem(String name, String label, byte[] der) throws IOException {
        String text = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(der);
        return Files.writeString(
                directory.resolve(name),
                "-----BEGIN " + label + "-----\n" + text + "\n-----END " + label + "-----\n");
    }
}

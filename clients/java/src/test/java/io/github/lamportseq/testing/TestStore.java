package io.github.lamportseq.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** A store that is managed with the program named in {@code LSEQ_BINARY}. */
public final class TestStore implements AutoCloseable {
    private final Path directory;
    private final String url;
    private final List<TestServer> servers = new ArrayList<>();

    /** Uses the store at {@code url}, and keeps watermarks in {@code directory}. */
    public TestStore(Path directory, String url) {
        this.directory = directory;
        this.url = url;
    }

    /** Initializes a SQLite store in {@code directory}. */
    public static TestStore sqlite(Path directory) throws IOException {
        TestStore store = new TestStore(directory, "sqlite:" + directory.resolve("ids.db"));
        store.run("init");
        return store;
    }

    /** Returns an environment variable that the test cannot run without. */
    public static String variable(String name) {
        return Objects.requireNonNull(System.getenv(name), name + " is not set");
    }

    /** Runs {@code lseq}, which must succeed. */
    public void run(String... arguments) throws IOException {
        run(Map.of(), arguments);
    }

    /** Runs {@code lseq} with additional environment variables. */
    public void run(Map<String, String> environment, String... arguments) throws IOException {
        ProcessBuilder lseq = lseq(List.of(arguments));
        lseq.environment().putAll(environment);
        run(lseq);
    }

    /** Runs a command that starts with {@code lseq} as a user would paste it. It must succeed. */
    public void runInShell(String command) throws IOException {
        String script = command.replaceFirst("^lseq ", "\"\\$0\" ");
        run(lseq(List.of()).command("sh", "-c", script, variable("LSEQ_BINARY")));
    }

    private static void run(ProcessBuilder command) throws IOException {
        Process process = command.redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), UTF_8);
        if (process.onExit().join().exitValue() != 0) {
            throw new IOException(String.join(" ", command.command()) + " failed: " + output);
        }
    }

    /** Starts a server on a free port. It runs until it is killed or this store is closed. */
    public TestServer serve(String... options) throws IOException {
        return serveOn(0, options);
    }

    /** Starts a server on the port of one that was killed. */
    public TestServer serveOn(int port, String... options) throws IOException {
        List<String> arguments = new ArrayList<>(List.of("serve", "--json", "--quiet"));
        arguments.addAll(List.of("--http", "127.0.0.1:" + port));
        arguments.addAll(List.of(options));
        TestServer server = TestServer.start(lseq(arguments), "\"address\":\"127.0.0.1:(\\d+)\"");
        servers.add(server);
        return server;
    }

    private ProcessBuilder lseq(List<String> arguments) {
        ProcessBuilder lseq = new ProcessBuilder(variable("LSEQ_BINARY"));
        lseq.command().addAll(arguments);
        lseq.environment().keySet().removeIf(name -> name.startsWith("LSEQ_"));
        lseq.environment().put("LSEQ_STORE", url);
        lseq.environment().put("LSEQ_WATERMARK_DIR", directory.resolve("watermarks").toString());
        return lseq;
    }

    @Override
    public void close() {
        servers.forEach(TestServer::close);
    }
}

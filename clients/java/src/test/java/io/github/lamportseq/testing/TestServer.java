package io.github.lamportseq.testing;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.Socket;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A server process that listens on a loopback port. */
public record TestServer(Process process, int port) implements AutoCloseable {
    /** Starts a Redis server that stores nothing on disk. */
    public static TestServer redis() throws IOException {
        // Redis cannot choose a free port. This socket never listens, so Redis can bind its port,
        // but the system gives the port to nobody else in the meantime.
        try (Socket reserved = new Socket()) {
            reserved.setReuseAddress(true);
            reserved.bind(null);
            String port = Integer.toString(reserved.getLocalPort());
            ProcessBuilder redis = new ProcessBuilder(
                    "redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "");
            return start(redis, "(?s)port=(\\d+).*Ready to accept connections");
        }
    }

    /** Starts a process, and waits for output that matches {@code ready} and captures the port. */
    static TestServer start(ProcessBuilder command, String ready) throws IOException {
        Process process = command.redirectErrorStream(true).start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
        BufferedReader lines = process.inputReader();
        StringBuilder output = new StringBuilder();
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            Matcher port = Pattern.compile(ready).matcher(output.append(line).append('\n'));
            if (port.find()) {
                // The process would block on a full pipe.
                Thread log = new Thread(() -> lines.lines().forEach(System.err::println));
                log.setDaemon(true);
                log.start();
                return new TestServer(process, Integer.parseInt(port.group(1)));
            }
        }
        throw new IOException(command.command() + " exited: " + output);
    }

    /** Returns the URL for HTTP without TLS. */
    public String url() {
        return "http://127.0.0.1:" + port;
    }

    /** Sends a signal, such as {@code STOP} to make the process hang. */
    public void signal(String name) throws IOException {
        String command = "kill -" + name + " " + process.pid();
        if (new ProcessBuilder("sh", "-c", command).start().onExit().join().exitValue() != 0) {
            throw new IOException(command + " failed");
        }
    }

    /** Kills the process without warning, and waits until it has exited. */
    @Override
    public void close() {
        process.toHandle().destroyForcibly();
        process.onExit().join();
    }
}

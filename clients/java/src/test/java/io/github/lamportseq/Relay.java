package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/** A TCP load balancer in front of a server on loopback. It counts the client's connections. */
final class Relay implements AutoCloseable {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    private final ServerSocket listener = new ServerSocket(0, 100, LOOPBACK);
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final Set<Socket> open = ConcurrentHashMap.newKeySet();
    private final AtomicInteger accepted = new AtomicInteger();
    private volatile int port;
    private volatile boolean tunneling;

    Relay(int port) throws IOException {
        this.port = port;
        start(() -> {
            while (true) {
                Socket client = listener.accept();
                accepted.incrementAndGet();
                open.add(client);
                start(() -> relay(client));
            }
        });
    }

    /** Makes this a proxy that expects {@code CONNECT}. */
    Relay tunneling() {
        tunneling = true;
        return this;
    }

    /** Sends new connections to another server. The existing ones stay where they are. */
    void switchTo(int port) {
        this.port = port;
    }

    String url() {
        return "http://127.0.0.1:" + listener.getLocalPort();
    }

    int accepted() {
        return accepted.get();
    }

    /** Waits until the client has exactly this many connections. */
    void awaitOpen(int count) throws InterruptedException {
        while (open.size() != count) {
            Thread.sleep(10);
        }
    }

    private void start(Callable<Object> task) {
        threads.submit(task);
    }

    private long relay(Socket client) throws IOException {
        try (client; Socket server = new Socket(LOOPBACK, port)) {
            InputStream requests = client.getInputStream();
            if (tunneling) {
                String request = "";
                while (!request.matches("(?s)CONNECT 127.0.0.1:" + port + " .*\r\n\r\n")) {
                    request += (char) requests.readNBytes(1)[0];
                }
                client.getOutputStream().write("HTTP/1.1 200 OK\r\n\r\n".getBytes(US_ASCII));
            }
            start(() -> {
                try (client) {
                    return server.getInputStream().transferTo(client.getOutputStream());
                }
            });
            return requests.transferTo(server.getOutputStream());
        } finally {
            open.remove(client);
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket client : open) {
            client.close();
        }
        threads.shutdown();
    }
}

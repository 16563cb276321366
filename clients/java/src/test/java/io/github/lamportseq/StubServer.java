package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;

/** Answers every request with raw text, to produce responses that a real server never sends. */
final class StubServer implements AutoCloseable {
    /** Ends a response after which the connection stays open and silent. */
    static final String STALL = "<stall>";

    /** A header line that is replaced with the one in the request. */
    static final String NONCE = "Lseq-Nonce: <echo>\r\n";

    private final ServerSocket listener =
            new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    private final List<Socket> connections = new CopyOnWriteArrayList<>();

    /** The lines of all requests so far. */
    final List<String> received = new CopyOnWriteArrayList<>();

    StubServer(Supplier<String> responses) throws IOException {
        Thread thread = new Thread(() -> {
            while (!listener.isClosed()) {
                try {
                    answer(listener.accept(), responses);
                } catch (IOException disconnected) {
                    // Either the client gave up or the test is over.
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    static String response(int status, String type, String body) {
        return "HTTP/1.1 " + status + " X\r\n" + NONCE + "Connection: close\r\nContent-Type: "
                + type + "\r\nContent-Length: " + body.length() + "\r\n\r\n" + body;
    }

    int port() {
        return listener.getLocalPort();
    }

    String url() {
        return "http://127.0.0.1:" + port();
    }

    private void answer(Socket connection, Supplier<String> responses) throws IOException {
        connections.add(connection);
        var request = new BufferedReader(new InputStreamReader(connection.getInputStream(), UTF_8));
        String nonce = "";
        String line;
        do {
            line = request.readLine();
            received.add(line);
            if (line != null && line.startsWith("Lseq-Nonce:")) {
                nonce = line + "\r\n";
            }
        } while (line != null && !line.isEmpty());
        String response = responses.get().replace(NONCE, nonce);
        connection.getOutputStream().write(response.replace(STALL, "").getBytes(UTF_8));
        if (!response.endsWith(STALL)) {
            connection.close();
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket connection : connections) {
            connection.close();
        }
    }
}

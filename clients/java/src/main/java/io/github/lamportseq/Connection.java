package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.Proxy;
import java.net.Socket;

/**
 * An HTTP/1.1 connection, which opens on first use. It has no timeouts: another thread ends an
 * exchange by closing it.
 *
 * <p>The pool of {@code java.net.http.HttpClient} cannot be bounded or emptied.
 */
final class Connection {
    private final Socket socket = new Socket(Proxy.NO_PROXY);
    private final Address server;
    private final Settings settings;
    private final int addressIndex;
    private InputStream input;
    private OutputStream output;

    /** If the host has several IP addresses, {@code addressIndex} selects one. */
    Connection(Address server, Settings settings, int addressIndex) {
        this.server = server;
        this.settings = settings;
        this.addressIndex = addressIndex;
    }

    /** Sends a request without a body. Each line of {@code headers} ends with CRLF. */
    Response exchange(String method, String path, String headers) throws IOException {
        if (input == null) {
            open();
        }
        boolean forwarded = settings.proxy() != null && !server.tls();
        String target = (forwarded ? server.toString() : server.path()) + path;
        output.write(request(method, target, server.authority(), headers));
        return new Response(input).readBody();
    }

    void close() {
        try {
            socket.close();
        } catch (IOException _) {
            // The socket is released even so.
        }
    }

    private void open() throws IOException {
        Address peer = settings.proxy() == null ? server : settings.proxy();
        InetAddress[] addresses = InetAddress.getAllByName(peer.host());
        InetAddress address = addresses[Math.floorMod(addressIndex, addresses.length)];
        socket.connect(new InetSocketAddress(address, peer.port()));
        socket.setTcpNoDelay(true);
        if (server.tls() && settings.proxy() != null) {
            tunnel();
        }
        Socket stream = server.tls() ? Tls.connect(socket, server, settings.tls()) : socket;
        output = stream.getOutputStream();
        input = new BufferedInputStream(stream.getInputStream());
    }

    private void tunnel() throws IOException {
        String target = server.host() + ":" + server.port();
        socket.getOutputStream().write(request("CONNECT", target, target, ""));
        int status = new Response(socket.getInputStream()).status();
        if (status / 100 != 2) {
            throw new ProtocolException("the proxy refused a tunnel with HTTP status " + status);
        }
    }

    private static byte[] request(String method, String target, String host, String headers) {
        return (method + " " + target + " HTTP/1.1\r\nHost: " + host + "\r\n" + headers + "\r\n")
                .getBytes(US_ASCII);
    }
}

package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An HTTP/1.x response. Reading it fails if it is malformed, incomplete or too large. */
final class Response {
    private static final int MAX_BYTES = 1 << 20;
    private static final Pattern STATUS = Pattern.compile("HTTP/1\\.([01]) ([1-5]\\d\\d)( .*)?");
    private static final Pattern HEADER = Pattern.compile("(?s)([^\\s:]+):(.*)");
    private static final Pattern LENGTH = Pattern.compile("\\d{1,9}");
    private static final Pattern CHUNK = Pattern.compile("0*(\\p{XDigit}{1,7})[ \t]*(;.*)?");

    private final InputStream input;
    private final Map<String, String> headers = new HashMap<>();
    private final ByteArrayOutputStream body = new ByteArrayOutputStream();
    private int bytesLeft = MAX_BYTES;
    private int status;
    private boolean keepAlive;

    /** Reads the status and the headers, skipping informational responses. */
    Response(InputStream input) throws IOException {
        this.input = input;
        while (status < 200) {
            Matcher start = match(STATUS, line(), "status line");
            status = Integer.parseInt(start.group(2));
            headers.clear();
            for (String line = line(); !line.isEmpty(); line = line()) {
                Matcher header = match(HEADER, line, "header");
                String name = header.group(1).toLowerCase(Locale.ROOT);
                headers.merge(name, header.group(2).strip(), (one, two) -> one + ", " + two);
            }
            keepAlive = start.group(1).equals("1")
                    && !header("connection").toLowerCase(Locale.ROOT).contains("close");
        }
    }

    Response readBody() throws IOException {
        if (header("transfer-encoding").equalsIgnoreCase("chunked")) {
            for (int size = chunkSize(); size > 0; size = chunkSize()) {
                copy(size);
                require(line().isEmpty(), "a chunk is too long");
            }
            while (!line().isEmpty()) {
                // Trailers have no meaning here.
            }
        } else if (headers.containsKey("content-length")) {
            copy(Integer.parseInt(match(LENGTH, header("content-length"), "length").group()));
        } else {
            keepAlive = false;
            body.writeBytes(input.readNBytes(bytesLeft + 1));
            count(body.size());
        }
        return this;
    }

    int status() {
        return status;
    }

    /** Returns the header with this lowercase name, or an empty string. */
    String header(String name) {
        return headers.getOrDefault(name, "");
    }

    String body() {
        return body.toString(UTF_8);
    }

    /** Returns whether the connection can carry another request. */
    boolean keepAlive() {
        return keepAlive;
    }

    private int chunkSize() throws IOException {
        return Integer.parseInt(match(CHUNK, line(), "chunk size").group(1), 16);
    }

    private void copy(int length) throws IOException {
        count(length);
        byte[] bytes = input.readNBytes(length);
        require(bytes.length == length, "the body is incomplete");
        body.writeBytes(bytes);
    }

    private String line() throws IOException {
        StringBuilder line = new StringBuilder();
        for (int next = input.read(); next != '\n'; next = input.read()) {
            if (next < 0) {
                throw new EOFException("the connection was closed");
            }
            count(1);
            line.append((char) next);
        }
        return line.toString().stripTrailing();
    }

    private void count(int bytes) throws ProtocolException {
        bytesLeft -= bytes;
        require(bytesLeft >= 0, "larger than 1 MiB");
    }

    private static Matcher match(Pattern pattern, String text, String what)
            throws ProtocolException {
        Matcher matcher = pattern.matcher(text);
        require(matcher.matches(), "malformed " + what);
        return matcher;
    }

    /** Rejects a response unless {@code condition} holds. */
    static void require(boolean condition, String problem) throws ProtocolException {
        if (!condition) {
            throw new ProtocolException("invalid response: " + problem);
        }
    }
}

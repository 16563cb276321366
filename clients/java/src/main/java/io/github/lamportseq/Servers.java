package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ConnectException;
import java.net.ProtocolException;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Flow;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Sends allocation requests, and fails over between servers. */
final class Servers {
    /** The pause after every server has failed once more. */
    private static final long PAUSE_NANOS = Duration.ofMillis(50).toNanos();

    private final List<String> urls;
    private final String authorization;
    private final long attemptNanos;
    private final HttpClient http;

    /** The index of the server to try first. It starts at random, to spread clients evenly. */
    private volatile int preferred;

    Servers(List<String> urls, String password, Path caFile, Duration timeout) {
        if (urls.isEmpty()) {
            throw new IllegalArgumentException("no server URL; pass one like http://HOST:7080");
        }
        this.urls = urls.stream().map(url -> checked(url, caFile != null)).toList();
        // Unlike a bearer token, this encoding can carry any password.
        authorization = password == null
                ? null
                : "Basic " + Base64.getEncoder().encodeToString((":" + password).getBytes(UTF_8));
        attemptNanos = timeout.toNanos() / urls.size();
        preferred = ThreadLocalRandom.current().nextInt(urls.size());
        HttpClient.Builder builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1);
        http = (caFile == null ? builder : builder.sslContext(Tls.trusting(caFile))).build();
    }

    /**
     * Allocates exactly {@code count} IDs, for {@code key} unless it is null.
     *
     * <p>Only unavailability leads to another server. In particular, if one server has stopped a
     * sequence after a rollback, another that has not noticed could issue duplicates.
     */
    Allocation allocate(String name, String key, long count, Deadline deadline) {
        String path = "/v1/sequences/" + encode(name) + "/ids?format=ranges&count=" + count
                + (key == null ? "" : "&key=" + encode(key));
        Map<String, String> failures = new LinkedHashMap<>();
        int first = preferred;
        try {
            for (int attempt = 0; deadline.nanosLeft() > 0; attempt++) {
                int server = (first + attempt) % urls.size();
                long nanos = Math.max(1, Math.min(attemptNanos, deadline.nanosLeft()));
                try {
                    return request(urls.get(server) + path, count, Duration.ofNanos(nanos));
                } catch (IOException failure) {
                    failures.putIfAbsent(urls.get(server), describe(failure));
                    preferred = (server + 1) % urls.size();
                }
                if ((attempt + 1) % urls.size() == 0) {
                    if (deadline.nanosLeft() < 2 * PAUSE_NANOS) {
                        break;
                    }
                    TimeUnit.NANOSECONDS.sleep(PAUSE_NANOS);
                }
            }
        } catch (InterruptedException interrupted) {
            throw interrupted();
        }
        var message = new StringBuilder("no server issued an ID of `" + name + "` in time");
        failures.forEach((url, why) -> message.append(" (" + url + ": " + why + ")"));
        throw new IdException.Unavailable(message + "; check the servers, then try again");
    }

    /** Restores the thread's interrupt status, and returns the exception for its caller. */
    static IdException interrupted() {
        Thread.currentThread().interrupt();
        return new IdException.Unavailable("interrupted while waiting for an ID");
    }

    private Allocation request(String url, long count, Duration timeout)
            throws IOException, InterruptedException {
        Deadline deadline = Deadline.after(timeout);
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(url))
                .POST(HttpRequest.BodyPublishers.noBody())
                .timeout(timeout);
        if (authorization != null) {
            request.header("Authorization", authorization);
        }
        var response = send(request.build());
        String body = ResponseBody.read(response.body(), deadline);
        int status = response.statusCode();
        if (status == 200) {
            return Allocation.parse(body, count);
        }
        String type = response.headers().firstValue("Content-Type").orElse("");
        if (type.startsWith("application/problem+json")
                && Json.parse(body) instanceof Map<?, ?> problem
                && problem.get("detail") instanceof String detail) {
            String message =
                    detail + (problem.get("hint") instanceof String hint ? "; " + hint : "");
            throw switch (status) {
                case 400, 403 -> new IdException.InvalidRequest(message);
                case 401 -> new IdException.Unauthorized(detail + "; check the password");
                case 404 -> new IdException.NotFound(message);
                case 410 -> new IdException.Exhausted(message);
                case 500 -> "refused".equals(problem.get("kind"))
                        ? new IdException(message)
                        : new IdException.Stopped(message);
                default -> throw new IOException(detail);
            };
        }
        throw new ProtocolException("HTTP status " + status + " from a proxy or another program");
    }

    private HttpResponse<Flow.Publisher<List<ByteBuffer>>> send(
            HttpRequest request) throws IOException, InterruptedException {
        try {
            return http.send(request, HttpResponse.BodyHandlers.ofPublisher());
        } catch (IllegalArgumentException malformed) {
            // This is how the JDK reports a Content-Length that is not a number.
            throw new ProtocolException("invalid response: " + malformed.getMessage());
        }
    }

    private static String describe(IOException failure) {
        if (failure instanceof ConnectException) {
            return "cannot connect";
        }
        return failure.getMessage() == null ? failure.toString() : failure.getMessage();
    }

    private static String encode(String text) {
        // The encoder would substitute `?`, which would give different keys the same counter.
        if (!UTF_8.newEncoder().canEncode(text)) {
            throw new IdException.InvalidRequest(
                    "a name or key contains an unpaired surrogate; pass valid Unicode text");
        }
        return URLEncoder.encode(text, UTF_8).replace("+", "%20");
    }

    /** Validates a URL. The message omits it, because it may contain a password. */
    private static String checked(String url, boolean needsTls) {
        String usage = "a server URL must have the form http://HOST:PORT or https://HOST:PORT,"
                + " without a password or query";
        URI uri;
        try {
            uri = new URI(url.strip());
        } catch (URISyntaxException invalid) {
            throw new IllegalArgumentException(usage);
        }
        boolean tls = "https".equalsIgnoreCase(uri.getScheme());
        if (!tls && !"http".equalsIgnoreCase(uri.getScheme())
                || uri.getHost() == null
                || uri.getPort() > 65535
                || uri.getUserInfo() != null
                || uri.getQuery() != null
                || uri.getFragment() != null) {
            throw new IllegalArgumentException(usage);
        }
        if (needsTls && !tls) {
            throw new IllegalArgumentException(
                    "a CA file is set, but " + uri + " is not encrypted; use an https:// URL");
        }
        return uri.toString().replaceFirst("/+$", "");
    }
}

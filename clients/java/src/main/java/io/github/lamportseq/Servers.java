package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ConnectException;
import java.net.ProtocolException;
import java.net.URLEncoder;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Sends the requests of the HTTP API, and fails over between servers. */
final class Servers {
    private interface Parser<T> {
        T parse(Response response) throws IOException;
    }

    /** A server's own reason why it cannot complete a call now, although another server may. */
    static class Outage extends IOException {
        private static final long serialVersionUID = 1;

        Outage(String reason) {
            super(reason);
        }
    }

    /** The server is holding back the IDs deliberately, and will have them after its wait. */
    private static final class ServerWait extends Outage {
        private static final long serialVersionUID = 1;

        ServerWait(String reason) {
            super(reason);
        }
    }

    private record Report(String text, Deadline expiry) {}

    /** For this long, a server's reason for a failure also explains calls that time out. */
    private static final Duration REPORT_AGE = Duration.ofMinutes(1);

    /** The pause after every server has failed once more. */
    private static final long PAUSE_NANOS = Duration.ofMillis(50).toNanos();

    /** The time limit for a request to a server that has reported a wait. */
    private static final Duration PATIENCE = Duration.ofSeconds(30);

    private final Settings settings;
    private final ServerWaits waits = new ServerWaits();
    private final UsedStore store = new UsedStore();
    private final List<Pool> pools;
    private final String commonHeaders;
    private final Duration share;

    /** The index of the server to try first. It starts at random, to spread clients evenly. */
    private volatile int preferred;

    /** The latest report on each sequence. One on the server as a whole has the empty name. */
    private final Map<String, Report> reports = new ConcurrentHashMap<>();

    Servers(Settings settings, BufferedSequence.Scheduler scheduler) {
        this.settings = settings;
        pools = settings.servers().stream().map(url -> new Pool(url, settings, scheduler)).toList();
        String credentials = settings.authorization();
        commonHeaders = "User-Agent: lamport-seq-java\r\nContent-Length: 0\r\n"
                + (credentials == null ? "" : "Authorization: " + credentials + "\r\n");
        share = settings.timeout().dividedBy(pools.size());
        preferred = ThreadLocalRandom.current().nextInt(pools.size());
    }

    /** Returns the deadline of a call that begins now. */
    Deadline deadline() {
        return settings.defaultTimeout()
                ? Deadline.extensible(settings.timeout(), waits)
                : Deadline.after(settings.timeout());
    }

    /** Allocates exactly {@code count} IDs, for {@code key} unless it is null. */
    Allocation allocate(String name, String key, long count, Deadline deadline) {
        String path = "/v1/sequences/" + encode(name) + "/ids?format=ranges&count=" + count
                + (key == null ? "" : "&key=" + encode(key));
        return call(name, "POST", path, "issued an ID of `" + name + "`", deadline,
                response -> Allocation.parse(response.body(), count));
    }

    /** Returns the last reserved ID from the first server that can check {@code storedIds}. */
    long check(String name, long[] storedIds, Deadline deadline) {
        String path = "/v1/sequences/" + encode(name);
        return call(name, "GET", path, "described `" + name + "`", deadline, response -> {
            Position position = Position.parse(response.body());
            position.check(name, storedIds);
            return position.lastReserved();
        });
    }

    Definition definition(String name, Deadline deadline) {
        String path = "/v1/sequences/" + encode(name);
        return call(name, "GET", path, "described `" + name + "`", deadline,
                response -> Definition.parse(response.body()));
    }

    /** Creates a sequence unless it exists, which may outlast even the user's own timeout. */
    void create(String name, SequenceOptions options) {
        String path = "/v1/sequences/" + encode(name) + "?" + options.query();
        call(name, "PUT", path, "confirmed the creation of `" + name + "`",
                Deadline.extensible(settings.timeout(), waits),
                response -> Json.member(Json.parse(response.body()), "created", Boolean.class));
    }

    void ping(Deadline deadline) {
        call("", "GET", "/readyz", "was ready", deadline, response -> {
            Response.require(response.body().startsWith("ready"), "not from `lseq serve`");
            return null;
        });
    }

    void close() {
        pools.forEach(Pool::close);
    }

    /**
     * Only unavailability leads to another server. In particular, if one server has stopped a
     * sequence after a rollback, another that has not noticed could issue duplicates.
     */
    private <T> T call(String name, String method, String path, String goal, Deadline deadline,
            Parser<T> parser) {
        Map<Pool, IOException> failures = new LinkedHashMap<>();
        int first = preferred;
        try {
            for (int attempt = 0; hasTime(deadline, 0, failures); attempt++) {
                int server = (first + attempt) % pools.size();
                Pool pool = pools.get(server);
                try {
                    return parser.parse(ask(pool, method, path, deadline));
                } catch (IOException failure) {
                    // Behind a load balancer, these connections may lead to the same failed server.
                    pool.closeIdle();
                    if (failure instanceof Outage) {
                        failures.put(pool, failure);
                        String text = pool + " recently reported: " + failure.getMessage();
                        reports.put(name, new Report(text, Deadline.after(REPORT_AGE)));
                    } else {
                        failures.putIfAbsent(pool, failure);
                    }
                    preferred = (server + 1) % pools.size();
                }
                if ((attempt + 1) % pools.size() == 0) {
                    if (failures.values().stream().allMatch(Tls::isCertificateError)) {
                        throw new IdException.UntrustedCertificate("no server is trusted"
                                + describe(failures) + "; check `caFile`, the host name in the"
                                + " URL and the certificate's expiry date");
                    } else if (!hasTime(deadline, 2 * PAUSE_NANOS, failures)) {
                        break;
                    }
                    TimeUnit.NANOSECONDS.sleep(PAUSE_NANOS);
                }
            }
        } catch (InterruptedException interrupted) {
            throw interrupted();
        }
        throw new IdException.Unavailable("no server " + goal + " in time" + describe(failures)
                + (isExplained(failures) ? "; try again" : explainTimeout(name)));
    }

    /** Returns whether more than {@code nanos} are left, after any extension of the deadline. */
    private static boolean hasTime(Deadline deadline, long nanos, Map<Pool, IOException> failures) {
        return deadline.nanosLeft() > nanos || !isExplained(failures) && deadline.extendIfHeldUp();
    }

    private static boolean isExplained(Map<Pool, IOException> failures) {
        return failures.values().stream().anyMatch(Outage.class::isInstance);
    }

    /** Returns the end of the message for a timeout, with any recent report on this sequence. */
    String explainTimeout(String name) {
        Report report = reports.get(name);
        boolean recent = report != null && report.expiry().nanosLeft() > 0;
        return (recent ? " (" + report.text() + ")" : "") + "; check the servers, then try again";
    }

    /** Restores the thread's interrupt status, and returns the exception for its caller. */
    static IdException interrupted() {
        Thread.currentThread().interrupt();
        return new IdException.Unavailable("interrupted while waiting for an ID");
    }

    /** Asks one server. With the default timeout, outlasts a wait that it reports. */
    private Response ask(Pool pool, String method, String path, Deadline deadline)
            throws IOException, InterruptedException {
        try {
            Duration patience = settings.timeout().dividedBy(2);
            return request(pool, method, path, deadline.within(share), patience);
        } catch (ServerWait wait) {
            if (deadline.isFixed()) {
                throw wait;
            }
        }

        // This server's wait has begun. Another would have to begin its own.
        deadline.extend();
        waits.begin();
        try {
            return request(pool, method, path, deadline.within(PATIENCE), PATIENCE);
        } finally {
            waits.end();
        }
    }

    /** Returns a successful response to this very request. */
    private Response request(
            Pool pool, String method, String path, Deadline deadline, Duration patience)
            throws IOException, InterruptedException {
        String nonce = UUID.randomUUID().toString().replace("-", "");
        String headers = commonHeaders + "Lseq-Nonce: " + nonce + "\r\n";
        Response response = pool.send(method, path, headers, deadline, patience);
        checkNonce(response, nonce);
        store.check(response.header("lseq-store"));
        int status = response.status();
        if (status == 200) {
            return response;
        }
        // A proxy can send problem details too, but without our `kind`.
        if (response.header("content-type").startsWith("application/problem+json")
                && Json.parse(response.body()) instanceof Map<?, ?> problem
                && problem.get("kind") instanceof String kind
                && problem.get("detail") instanceof String detail) {
            String message =
                    detail + (problem.get("hint") instanceof String hint ? "; " + hint : "");
            throw switch (status) {
                case 400, 403, 409 -> new IdException.InvalidRequest(message);
                case 401 -> new IdException.Unauthorized(detail + "; check the password");
                case 404 -> new IdException.NotFound(message);
                case 410 -> new IdException.Exhausted(message);
                case 500 -> kind.equals("refused")
                        ? new IdException(message)
                        : new IdException.Stopped(message);
                default -> throw response.header("lseq-waiting-for").isEmpty()
                        ? new Outage(detail)
                        : new ServerWait(detail);
            };
        }
        throw new ProtocolException("HTTP status " + status + " from a proxy or another program");
    }

    /** Rejects a response that a cache may have kept, because its IDs would already be in use. */
    private static void checkNonce(Response response, String nonce) throws ProtocolException {
        String echo = response.header("lseq-nonce");
        if (echo.isEmpty()) {
            // An error has no IDs. Rejecting it would hide a proxy's status or a stopped sequence.
            Response.require(response.status() != 200, "it lacks the `Lseq-Nonce` header, so it"
                    + " may come from a cache; make the proxy pass on that header, or upgrade"
                    + " `lseq serve`");
        } else {
            Response.require(echo.equals(nonce),
                    "it answers an earlier request; turn off caching in the proxy");
        }
    }

    private static String describe(Map<Pool, IOException> failures) {
        StringBuilder text = new StringBuilder();
        failures.forEach((url, why) -> text.append(" (" + url + ": " + describe(why) + ")"));
        return text.toString();
    }

    private static String describe(IOException failure) {
        if (failure instanceof ConnectException) {
            return "cannot connect";
        } else if (failure instanceof UnknownHostException) {
            return "unknown host";
        } else if (Tls.isCertificateError(failure)) {
            return "certificate rejected: " + failure.getMessage();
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
}

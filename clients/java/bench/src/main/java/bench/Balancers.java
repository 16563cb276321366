package bench;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.Sequence;
import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Hangs or kills one of two servers behind one address. Fails on a duplicate, on a hang, and on a
 * failed call that began after the balancer had removed the server.
 */
public final class Balancers {
    /** The configuration has placeholders for the ports of the balancer and the two servers. */
    private record Balancer(String name, String command, String removal, String configuration) {}

    private static final Duration TIMEOUT = Duration.ofSeconds(4);
    private static final int THREADS = 16;
    private static final String HAPROXY = """
            listen lseq
              mode MODE
              bind 127.0.0.1:%d
              timeout connect 2s
              timeout check 4s
              timeout client 1h
              timeout server 1h
              option httpchk GET /readyz
              server a 127.0.0.1:%d check inter 1s fall 2
              server b 127.0.0.1:%d check inter 1s fall 2
            """;
    private static final String NGINX = """
            daemon off; master_process off; pid pid; error_log stderr warn; events {}
            http {
              access_log off; client_body_temp_path t; proxy_temp_path t;
              fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
              server {
                listen 127.0.0.1:%d;
                location / {
                  proxy_pass http://lseq; proxy_http_version 1.1; proxy_set_header Connection "";
                  proxy_read_timeout 1500ms;
                }
              }
              upstream lseq {
                server 127.0.0.1:%d fail_timeout=1h; server 127.0.0.1:%d max_fails=0; keepalive 16;
              }
            }
            """;
    private static final List<Balancer> BALANCERS = List.of(
            new Balancer("nginx", "nginx -e stderr -p . -c conf", "temporarily disabled", NGINX),
            haproxy("tcp"),
            haproxy("http"));

    private final Set<Long> issued = ConcurrentHashMap.newKeySet();
    private final AtomicInteger earlyFailures = new AtomicInteger();
    private volatile boolean removed;

    private Balancers() {}

    public static void main(String[] arguments) throws Exception {
        for (Balancer balancer : BALANCERS) {
            for (String signal : List.of("STOP", "KILL")) {
                try (TestStore store = Load.store()) {
                    new Balancers().run(balancer, signal, store.serve(), store.serve());
                }
            }
        }
    }

    private static Balancer haproxy(String mode) {
        String configuration = HAPROXY.replace("MODE", mode);
        return new Balancer("HAProxy " + mode, "haproxy -db -f conf", "a is DOWN", configuration);
    }

    private void run(Balancer balancer, String signal, TestServer victim, TestServer other)
            throws Exception {
        int port;
        try (ServerSocket free = new ServerSocket(0)) {
            port = free.getLocalPort();
        }
        Path directory = Files.createTempDirectory("balancer");
        Path log = directory.resolve("log");
        Files.writeString(
                directory.resolve("conf"),
                balancer.configuration().formatted(port, victim.port(), other.port()));
        for (TestServer server : List.of(victim, other)) {
            try (IdClient direct = IdClient.builder(server.url()).timeout(TIMEOUT).build()) {
                direct.ping();
            }
        }
        Process process = new ProcessBuilder(balancer.command().split(" "))
                .directory(directory.toFile()).redirectError(log.toFile()).start();
        ExecutorService threads = Executors.newCachedThreadPool();
        try (IdClient ids = IdClient.builder("http://127.0.0.1:" + port).timeout(TIMEOUT).build()) {
            List<Future<Void>> callers = new ArrayList<>();
            for (int i = 0; i < THREADS; i++) {
                Sequence orders = i < 4 ? ids.bufferedSequence("orders") : ids.sequence("orders");
                callers.add(threads.submit(() -> call(orders)));
            }
            await(() -> issued.size() > 1000);
            require(!Files.readString(log).contains(balancer.removal()), "removed too early");
            victim.signal(signal);
            await(() -> Files.readString(log).contains(balancer.removal()));
            removed = true;
            for (Future<Void> caller : callers) {
                caller.get(1, TimeUnit.MINUTES);
            }
        } finally {
            threads.shutdownNow();
            process.destroyForcibly();
        }
        System.out.printf(
                "%s, SIG%s: %,d distinct IDs; %d calls failed before the removal, and none after%n",
                balancer.name(), signal, issued.size(), earlyFailures.get());
    }

    private Void call(Sequence orders) throws InterruptedException {
        for (int left = 200; left > 0; Thread.sleep(10)) {
            boolean mustSucceed = removed;
            long start = System.nanoTime();
            try {
                require(issued.add(orders.nextId()), "a duplicate ID");
            } catch (IdException.Unavailable failure) {
                require(!mustSucceed, failure.getMessage());
                earlyFailures.incrementAndGet();
            }
            require(System.nanoTime() - start < TIMEOUT.plusSeconds(1).toNanos(), "a call hung");
            left -= mustSucceed ? 1 : 0;
        }
        return null;
    }

    private static void await(Callable<Boolean> condition) throws Exception {
        for (int tries = 0; !condition.call(); tries++) {
            require(tries < 6000, "no progress for a minute");
            Thread.sleep(10);
        }
    }

    private static void require(boolean condition, String problem) {
        if (!condition) {
            throw new AssertionError(problem);
        }
    }
}

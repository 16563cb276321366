import com.datastax.driver.core.Cluster;
import com.datastax.driver.core.PreparedStatement;
import com.datastax.driver.core.Session;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Compares ordinary inserts on Cassandra test nodes that have different commit log modes.
 *
 * <p>Each argument is the address of a one-node cluster, which gets a temporary keyspace. Short
 * trials alternate between the nodes, so that other load on the machine affects them equally.
 * docs/reference/performance.md has the command.
 */
public final class Writes {
    private static final Duration WARM_UP = Duration.ofSeconds(5);
    private static final Duration TRIAL = Duration.ofMillis(500);
    private static final int ROUNDS = 20;
    private static final int[] WRITERS = {1, 32};
    private static final int VALUE_BYTES = 200;

    private Writes() {}

    /** Prints the median latency and the throughput of each node. */
    public static void main(String[] hosts) throws ExecutionException, InterruptedException {
        if (hosts.length == 0) {
            System.err.println("usage: Writes.java HOST...");
            System.exit(2);
        }
        List<Node> nodes = new ArrayList<>();
        try {
            for (String host : hosts) {
                nodes.add(new Node(host));
            }
            for (int writers : WRITERS) {
                compare(nodes, writers);
            }
        } finally {
            nodes.forEach(Node::close);
        }
    }

    private static void compare(List<Node> nodes, int writers) throws ExecutionException, InterruptedException {
        Map<Node, List<Long>> latencies = new LinkedHashMap<>();
        for (Node node : nodes) {
            trial(node::write, writers, WARM_UP);
            latencies.put(node, new ArrayList<>());
        }
        for (int round = 0; round < ROUNDS; round++) {
            for (Node node : nodes) {
                latencies.get(node).addAll(trial(node::write, writers, TRIAL));
            }
        }
        latencies.forEach((node, nanos) -> {
            Collections.sort(nanos);
            System.out.printf(
                    "%-8s %2d writers: median %6.2f ms, %6d writes/s%n",
                    node.mode(),
                    writers,
                    nanos.get(nanos.size() / 2) / 1e6,
                    nanos.size() / TRIAL.multipliedBy(ROUNDS).toSeconds());
        });
    }

    /** Repeats a write on several threads, and returns the latencies in nanoseconds. */
    private static List<Long> trial(Runnable write, int writers, Duration length)
            throws ExecutionException, InterruptedException {
        long end = System.nanoTime() + length.toNanos();
        Callable<List<Long>> writer = () -> {
            List<Long> nanos = new ArrayList<>();
            do {
                long start = System.nanoTime();
                write.run();
                nanos.add(System.nanoTime() - start);
            } while (System.nanoTime() - end < 0);
            return nanos;
        };
        ExecutorService threads = Executors.newFixedThreadPool(writers);
        try {
            List<Long> all = new ArrayList<>();
            for (Future<List<Long>> result : threads.invokeAll(Collections.nCopies(writers, writer))) {
                all.addAll(result.get());
            }
            return all;
        } finally {
            threads.shutdown();
        }
    }

    /** A connection to a node, with a table that exists until the connection is closed. */
    private static final class Node {
        private final Session session;
        private final PreparedStatement insert;

        Node(String host) {
            session = Cluster.builder().addContactPoint(host).withoutMetrics().build().connect();
            session.execute("CREATE KEYSPACE commit_log_bench WITH replication ="
                    + " {'class': 'SimpleStrategy', 'replication_factor': 1}");
            session.execute("CREATE TABLE commit_log_bench.rows (id bigint PRIMARY KEY, value blob)");
            insert = session.prepare("INSERT INTO commit_log_bench.rows (id, value) VALUES (?, ?)");
        }

        String mode() {
            String select = "SELECT value FROM system_views.settings WHERE name = 'commitlog_sync'";
            return session.execute(select).one().getString(0);
        }

        void write() {
            session.execute(insert.bind(ThreadLocalRandom.current().nextLong(), ByteBuffer.allocate(VALUE_BYTES)));
        }

        void close() {
            session.execute("DROP KEYSPACE commit_log_bench");
            session.getCluster().close();
        }
    }
}

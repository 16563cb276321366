package shop;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import com.datastax.oss.driver.api.core.metadata.Node;
import io.github.lamportseq.testing.TestStore;
import java.net.InetSocketAddress;
import java.time.Instant;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Gives the application a new keyspace, which all its tests share. */
public final class Databases implements BeforeAllCallback {
    static final String KEYSPACE = "shop_" + UUID.randomUUID().toString().replace("-", "");

    private static CqlSession session;

    @Override
    public void beforeAll(ExtensionContext context) {
        if (session == null) {
            start();
        }
    }

    /** Returns a session in the keyspace. */
    public static CqlSession session() {
        return session;
    }

    /** Returns the URL of a store in the keyspace, which is dropped with it. */
    public static String storeUrl() {
        return "cassandra://" + node() + "/" + KEYSPACE;
    }

    /** Returns the first node of the test cluster, as {@code host:port}. */
    static String node() {
        String node = TestStore.variable("LSEQ_TEST_CASSANDRA").split(",")[0];
        return node.contains(":") ? node : node + ":9042";
    }

    private static void start() {
        // The test cluster may share its cores with other tests.
        driver("basic.request.timeout", "2 minutes");
        driver("advanced.connection.init-query-timeout", "2 minutes");
        driver("advanced.control-connection.schema-agreement.timeout", "2 minutes");
        driver("basic.request.default-idempotence", "true");
        driver("basic.load-balancing-policy.class", "DcInferringLoadBalancingPolicy");
        driver("advanced.request.warn-if-set-keyspace", "false");
        driver("advanced.request.log-warnings", "false");
        driver("advanced.netty.daemon", "true");
        // Skip the driver's default pauses.
        driver("advanced.netty.io-group.shutdown.quiet-period", "0");
        driver("advanced.netty.admin-group.shutdown.quiet-period", "0");
        driver("advanced.metadata.schema.debouncer.window", "10 milliseconds");

        String[] address = node().split(":");
        session = CqlSession.builder()
                .addContactPoint(new InetSocketAddress(address[0], Integer.parseInt(address[1])))
                .build();
        var nodes = session.getMetadata().getNodes().values();
        String datacenter = nodes.stream().map(Node::getDatacenter).findFirst().orElseThrow();
        session.execute("CREATE KEYSPACE IF NOT EXISTS " + KEYSPACE
                + " WITH replication = {'class': 'NetworkTopologyStrategy',"
                + " 'replication_factor': 1}");
        awaitSchema("keyspaces WHERE keyspace_name = ?", KEYSPACE);
        session.execute("USE " + KEYSPACE);
        System.setProperty("spring.cassandra.contact-points", node());
        System.setProperty("spring.cassandra.local-datacenter", datacenter);
        System.setProperty("spring.cassandra.keyspace-name", KEYSPACE);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            session.execute("DROP KEYSPACE IF EXISTS " + KEYSPACE);
            session.close();
        }));
    }

    /** Creates a table in the keyspace, and waits until every node has it. */
    public static void createTable(String name, String columns) {
        session.execute("CREATE TABLE " + name + " (" + columns + ")");
        awaitSchema("tables WHERE keyspace_name = ? AND table_name = ?", KEYSPACE, name);
    }

    /** Waits until every node has a schema row, which the driver's agreement does not ensure. */
    private static void awaitSchema(String rows, Object... values) {
        var query = SimpleStatement.newInstance("SELECT * FROM system_schema." + rows, values);
        Instant deadline = Instant.now().plusSeconds(120);
        for (Node node : session.getMetadata().getNodes().values()) {
            while (session.execute(query.setNode(node)).one() == null || !hasOneSchemaVersion()) {
                if (Instant.now().isAfter(deadline)) {
                    throw new IllegalStateException(node + " has not loaded " + rows);
                }
                LockSupport.parkNanos(50_000_000);
            }
        }
    }

    /** A node stores a schema row before it can use it, and changes its own version afterward. */
    private static boolean hasOneSchemaVersion() {
        var query = SimpleStatement.newInstance("SELECT schema_version FROM system.local");
        return session.getMetadata().getNodes().values().stream()
                .map(node -> session.execute(query.setNode(node)).one().getUuid(0))
                .distinct()
                .count() == 1;
    }

    private static void driver(String option, String value) {
        System.setProperty("datastax-java-driver." + option, value);
    }
}

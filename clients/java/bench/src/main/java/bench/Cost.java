package bench;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.Sequence;
import io.github.lamportseq.testing.TestServer;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import me.ahoo.cosid.segment.SegmentChainId;
import me.ahoo.cosid.spring.redis.SpringRedisIdSegmentDistributor;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Warmup;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/** The time for one buffered ID, including refills from a real server. */
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.NANOSECONDS)
@Fork(value = 2, jvmArgsAppend = "-Djmh.shutdownTimeout=0")
@Warmup(iterations = 4, time = 1)
@Measurement(iterations = 5, time = 1)
public class Cost {
    /** A client of {@code lseq serve} on SQLite. */
    @State(Scope.Benchmark)
    public static class LamportSeq {
        @Param("1000000")
        public String idsPerCall;

        private TestStore store;
        private Sequence orders;

        @Setup
        public void start() throws IOException {
            store = Load.store();
            String url = store.serve("--ids-per-call", idsPerCall).url();
            IdClient ids = IdClient.builder(url).timeout(Duration.ofMinutes(1)).build();
            orders = ids.bufferedSequence("orders");
        }

        @TearDown
        public void stop() {
            store.close();
        }
    }

    /** CosId on Redis. It fetches a multiple of the step, which grows with demand. */
    @State(Scope.Benchmark)
    public static class CosId {
        @Param({"1000", "1000000"})
        public long step;

        private TestServer server;
        private LettuceConnectionFactory connections;
        private SegmentChainId orders;

        @Setup
        public void start() throws IOException {
            server = TestServer.redis();
            connections = new LettuceConnectionFactory("127.0.0.1", server.port());
            connections.start();
            var redis = new StringRedisTemplate(connections);
            orders = new SegmentChainId(
                    new SpringRedisIdSegmentDistributor("shop", "orders", 0, step, redis));
        }

        @TearDown
        public void stop() {
            connections.destroy();
            server.close();
        }
    }

    @Benchmark
    public long lamportSeq(LamportSeq state) {
        return state.orders.nextId();
    }

    @Benchmark
    public long cosId(CosId state) {
        return state.orders.generate();
    }
}

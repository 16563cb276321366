package bench;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import me.ahoo.cosid.IdGenerator;
import me.ahoo.cosid.segment.DefaultSegmentId;
import me.ahoo.cosid.segment.SegmentChainId;
import me.ahoo.cosid.spring.redis.SpringRedisIdSegmentDistributor;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/**
 * One round of CosId for {@code cargo xtask bench compare}. Prints the IDs per second of one thread,
 * and the number of reservations in the measured time.
 *
 * <p>Arguments: REDIS_PORT SegmentId|SegmentChainId STEP WARM_UP_SECONDS SECONDS
 */
public final class CosIdRate {
    /** Reading the clock costs more than an ID, so it is read once for this many. */
    private static final int BATCH = 4096;

    private CosIdRate() {}

    public static void main(String[] arguments) {
        int port = Integer.parseInt(arguments[0]);
        String kind = arguments[1];
        long step = Long.parseLong(arguments[2]);
        long warmUp = Long.parseLong(arguments[3]);
        long duration = Long.parseLong(arguments[4]);

        var connections = new LettuceConnectionFactory("127.0.0.1", port);
        connections.start();
        var redis = new StringRedisTemplate(connections);
        var reservations = new AtomicLong();
        var distributor = new SpringRedisIdSegmentDistributor("shop", "orders", 0, step, redis) {
            @Override
            public long nextMaxId(long ids) {
                reservations.incrementAndGet();
                return super.nextMaxId(ids);
            }
        };
        IdGenerator generator = switch (kind) {
            case "SegmentId" -> new DefaultSegmentId(distributor);
            case "SegmentChainId" -> new SegmentChainId(distributor);
            default -> throw new IllegalArgumentException("unknown generator " + kind);
        };

        // The first call connects to Redis, which must not use up the warm-up.
        generator.generate();
        idsPerSecond(generator, warmUp);

        reservations.set(0);
        double rate = idsPerSecond(generator, duration);
        System.out.println(rate + " " + reservations.get());
        // The threads of CosId and Lettuce would keep the process running.
        System.exit(0);
    }

    private static double idsPerSecond(IdGenerator generator, long seconds) {
        long began = System.nanoTime();
        long ids = 0;
        while (System.nanoTime() - began < TimeUnit.SECONDS.toNanos(seconds)) {
            takeBatch(generator);
            ids += BATCH;
        }
        return ids * 1e9 / (System.nanoTime() - began);
    }

    /** A separate method, so that its compiled code from the warm-up also runs afterward. */
    private static void takeBatch(IdGenerator generator) {
        for (int call = 0; call < BATCH; call++) {
            generator.generate();
        }
    }
}

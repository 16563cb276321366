package io.github.lamportseq;

import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The client that gets its IDs from servers. Its threads are daemons that end when idle. */
final class RemoteClient implements IdClient, BufferedSequence.Scheduler {
    private final Settings settings;
    private final Servers servers;
    private final Map<String, BufferedSequence> buffers = new ConcurrentHashMap<>();

    // Requests and refills block, so they have their own threads and cannot delay an expiry.
    private final ThreadPoolExecutor workers = new ThreadPoolExecutor(
            0, Integer.MAX_VALUE, 1, TimeUnit.MINUTES, new SynchronousQueue<>(),
            RemoteClient::daemon, RemoteClient::reject);
    private final ScheduledThreadPoolExecutor timer =
            new ScheduledThreadPoolExecutor(1, RemoteClient::daemon, RemoteClient::reject);

    RemoteClient(Settings settings) {
        this.settings = settings;
        servers = new Servers(settings, this);
        timer.setKeepAliveTime(1, TimeUnit.MINUTES);
        timer.allowCoreThreadTimeOut(true);
    }

    @Override
    public Sequence sequence(String name) {
        Objects.requireNonNull(name, "name");
        return new Sequence() {
            @Override
            public long nextId() {
                return nextIds(1)[0];
            }

            @Override
            public long nextId(String key) {
                return nextIds(key, 1)[0];
            }

            @Override
            public long[] nextIds(int count) {
                return allocate(name, null, count);
            }

            @Override
            public long[] nextIds(String key, int count) {
                return allocate(name, Objects.requireNonNull(key, "key"), count);
            }
        };
    }

    @Override
    public Sequence bufferedSequence(String name) {
        Objects.requireNonNull(name, "name");
        if (!settings.buffering()) {
            return sequence(name);
        }
        return buffers.computeIfAbsent(name, this::newBuffer);
    }

    @Override
    public void createIfMissing(String name, SequenceOptions options) {
        servers.create(Objects.requireNonNull(name, "name"), options);
    }

    @Override
    public OptionalLong check(String name, long... storedIds) {
        return OptionalLong.of(servers.check(name, storedIds, servers.deadline()));
    }

    @Override
    public Optional<Definition> definition(String name) {
        return Optional.of(servers.definition(name, servers.deadline()));
    }

    @Override
    public void ping() {
        servers.ping(servers.deadline());
    }

    @Override
    public void close() {
        servers.close();
        workers.shutdown();
        // The timer enforces the age of buffered IDs, so it stops last.
        buffers.values().forEach(BufferedSequence::close);
        timer.shutdownNow();
    }

    private long[] allocate(String name, String key, int count) {
        if (count < 0) {
            throw new IllegalArgumentException("count must not be negative, but is " + count);
        }
        return count == 0
                ? new long[0]
                : servers.allocate(name, key, count, servers.deadline()).ids();
    }

    private BufferedSequence newBuffer(String name) {
        BufferedSequence.Source source =
                (count, deadline) -> servers.allocate(name, null, count, deadline);
        return new BufferedSequence(name, sequence(name), source,
                () -> servers.explainTimeout(name), this, servers::deadline, settings.maxAge());
    }

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public void execute(Runnable task) {
        workers.execute(task);
    }

    @Override
    public void schedule(Runnable task, long delayNanos) {
        timer.schedule(task, delayNanos, TimeUnit.NANOSECONDS);
    }

    private static void reject(Runnable task, ThreadPoolExecutor executor) {
        throw new IdException("the client is closed; create a new one");
    }

    private static Thread daemon(Runnable task) {
        Thread thread = new Thread(task, "lamport-seq");
        thread.setDaemon(true);
        return thread;
    }
}

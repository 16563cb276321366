package io.github.lamportseq;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The client that gets its IDs from servers. Its threads are daemons that end when idle. */
final class RemoteClient implements IdClient, BufferedSequence.Scheduler {
    private final Servers servers;
    private final Duration timeout;
    private final Duration maxAge;
    private final Map<String, Sequence> buffers = new ConcurrentHashMap<>();

    // Refills block, so they have their own threads and cannot delay an expiry.
    private final Executor refills = Executors.newCachedThreadPool(RemoteClient::daemon);
    private final ScheduledThreadPoolExecutor timer =
            new ScheduledThreadPoolExecutor(1, RemoteClient::daemon);

    RemoteClient(Servers servers, Duration timeout, Duration maxAge) {
        this.servers = servers;
        this.timeout = timeout;
        this.maxAge = maxAge;
        timer.setKeepAliveTime(1, TimeUnit.MINUTES);
        timer.allowCoreThreadTimeOut(true);
    }

    @Override
    public Sequence sequence(String name) {
        Objects.requireNonNull(name, "name");
        return new Sequence() {
            @Override
            public long nextId() {
                return servers.allocate(name, null, 1, Deadline.after(timeout)).first();
            }

            @Override
            public long nextId(String key) {
                Objects.requireNonNull(key, "key");
                return servers.allocate(name, key, 1, Deadline.after(timeout)).first();
            }
        };
    }

    @Override
    public Sequence bufferedSequence(String name) {
        return buffers.computeIfAbsent(Objects.requireNonNull(name, "name"), this::newBuffer);
    }

    private Sequence newBuffer(String name) {
        BufferedSequence.Source source =
                (count, deadline) -> servers.allocate(name, null, count, deadline);
        return new BufferedSequence(name, sequence(name), source, this, timeout, maxAge);
    }

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public void execute(Runnable task) {
        refills.execute(task);
    }

    @Override
    public void schedule(Runnable task, long delayNanos) {
        timer.schedule(task, delayNanos, TimeUnit.NANOSECONDS);
    }

    private static Thread daemon(Runnable task) {
        Thread thread = new Thread(task, "lamport-seq");
        thread.setDaemon(true);
        return thread;
    }
}

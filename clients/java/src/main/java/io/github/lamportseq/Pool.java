package io.github.lamportseq;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletionService;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;

/**
 * The bounded connections to one URL. The most recently used one is used first, so that the
 * surplus after a burst stays idle and closes.
 */
final class Pool {
    static final Duration IDLE_TIMEOUT = Duration.ofSeconds(10);

    private record Idle(Connection connection, long expiry) {}

    private final Address server;
    private final Settings settings;
    private final BufferedSequence.Scheduler scheduler;
    private final Semaphore permits;
    private volatile int addressIndex;

    // This object's monitor guards the fields below.
    private final Deque<Idle> idle = new ArrayDeque<>();
    private boolean sweepScheduled;
    private boolean closed;

    Pool(Address server, Settings settings, BufferedSequence.Scheduler scheduler) {
        this.server = server;
        this.settings = settings;
        this.scheduler = scheduler;
        permits = new Semaphore(settings.maxConnections(), true);
    }

    /**
     * Sends a request. If a reused connection fails, or any is silent for {@code patience}, the
     * request is repeated on a new one, which a load balancer can give to another server.
     */
    Response send(String method, String path, String headers, Deadline deadline, Duration patience)
            throws IOException, InterruptedException {
        if (!permits.tryAcquire(deadline.nanosLeft(), NANOSECONDS)) {
            throw new SocketTimeoutException("all connections are busy; see `maxConnections`");
        }
        Request request = new Request(method, path, headers, deadline);
        int index = addressIndex;
        boolean twoPermits = false;
        try {
            Connection reused = takeIdle();
            try {
                request.start(reused == null ? new Connection(server, settings, index) : reused);
                return request.await(deadline.within(patience));
            } catch (IOException failure) {
                if (deadline.nanosLeft() <= 0 || reused == null && request.pending.isEmpty()) {
                    throw failure;
                }
                closeIdle();
            }
            // The server may only be slow, so keep waiting for it too if the bound allows.
            twoPermits = !request.pending.isEmpty() && permits.tryAcquire();
            if (!twoPermits) {
                request.abandon();
            }
            request.start(new Connection(server, settings, index));
            return request.await(deadline);
        } catch (IOException failure) {
            addressIndex = index + 1;
            throw failure;
        } finally {
            request.abandon();
            permits.release(twoPermits ? 2 : 1);
        }
    }

    synchronized void closeIdle() {
        idle.forEach(entry -> entry.connection().close());
        idle.clear();
    }

    /** Closes the idle connections now, and the others when their requests end. */
    synchronized void close() {
        closed = true;
        closeIdle();
    }

    @Override
    public String toString() {
        return server.toString();
    }

    private synchronized Connection takeIdle() {
        return idle.isEmpty() ? null : idle.removeFirst().connection();
    }

    private synchronized void release(Connection connection, boolean reusable) {
        if (closed || !reusable) {
            connection.close();
            return;
        }
        idle.addFirst(new Idle(connection, scheduler.nanoTime() + IDLE_TIMEOUT.toNanos()));
        scheduleSweep();
    }

    private void scheduleSweep() {
        if (!sweepScheduled && !idle.isEmpty()) {
            scheduler.schedule(this::sweep, idle.getLast().expiry() - scheduler.nanoTime());
            sweepScheduled = true;
        }
    }

    private synchronized void sweep() {
        while (!idle.isEmpty() && idle.getLast().expiry() - scheduler.nanoTime() <= 0) {
            idle.removeLast().connection().close();
        }
        sweepScheduled = false;
        scheduleSweep();
    }

    /**
     * One request on one or two connections. They block on other threads, so that a deadline or an
     * interrupt ends the wait at any stage, including the name lookup.
     */
    private final class Request {
        private final CompletionService<Response> responses =
                new ExecutorCompletionService<>(scheduler::execute);
        private final Map<Future<Response>, Connection> pending = new HashMap<>();
        private final String method;
        private final String path;
        private final String headers;
        private final Deadline end;

        Request(String method, String path, String headers, Deadline end) {
            this.method = method;
            this.path = path;
            this.headers = headers;
            this.end = end;
        }

        void start(Connection connection) {
            // This lets the server explain a long wait before the client gives up.
            long millisLeft = Math.max(0, NANOSECONDS.toMillis(end.nanosLeft()));
            String all = headers + "Lseq-Timeout-Ms: " + millisLeft + "\r\n";

            try {
                var response = responses.submit(() -> connection.exchange(method, path, all));
                pending.put(response, connection);
            } catch (IdException clientClosed) {
                connection.close();
                throw clientClosed;
            }
        }

        /** Returns the first response, or fails once every connection has failed. */
        Response await(Deadline deadline) throws IOException, InterruptedException {
            while (true) {
                Future<Response> done = responses.poll(deadline.nanosLeft(), NANOSECONDS);
                if (done == null) {
                    throw new SocketTimeoutException("timed out");
                } else if (!pending.containsKey(done)) {
                    continue;
                }
                try {
                    Response response = done.get();
                    release(pending.remove(done), response.keepAlive());
                    return response;
                } catch (ExecutionException failed) {
                    pending.remove(done).close();
                    if (pending.isEmpty()) {
                        Throwable cause = failed.getCause();
                        throw cause instanceof IOException io ? io : new IOException(cause);
                    }
                }
            }
        }

        void abandon() {
            pending.values().forEach(Connection::close);
            pending.clear();
        }
    }
}

package io.github.lamportseq;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.http.HttpTimeoutException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Reads a body with limits on its size and time. A request's timeout covers only the headers. */
final class ResponseBody implements Flow.Subscriber<List<ByteBuffer>> {
    private static final int MAX_BYTES = 1 << 20;

    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private final CompletableFuture<String> text = new CompletableFuture<>();

    private ResponseBody() {}

    static String read(Flow.Publisher<List<ByteBuffer>> publisher, Deadline deadline)
            throws IOException, InterruptedException {
        ResponseBody body = new ResponseBody();
        publisher.subscribe(body);
        try {
            return body.text.get(deadline.nanosLeft(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException stalled) {
            throw new HttpTimeoutException("timed out reading the response");
        } catch (ExecutionException failed) {
            throw failed.getCause() instanceof IOException cause ? cause : new IOException(failed);
        } finally {
            body.text.cancel(false);
        }
    }

    @Override
    public void onSubscribe(Flow.Subscription subscription) {
        // Any outcome other than a complete body closes the connection.
        text.exceptionally(failure -> {
            subscription.cancel();
            return null;
        });
        subscription.request(Long.MAX_VALUE);
    }

    @Override
    public void onNext(List<ByteBuffer> buffers) {
        for (ByteBuffer buffer : buffers) {
            if (buffer.remaining() > MAX_BYTES - bytes.size()) {
                onError(new ProtocolException("invalid response: larger than 1 MiB"));
                return;
            }
            byte[] chunk = new byte[buffer.remaining()];
            buffer.get(chunk);
            bytes.writeBytes(chunk);
        }
    }

    @Override
    public void onError(Throwable failure) {
        text.completeExceptionally(failure);
    }

    @Override
    public void onComplete() {
        text.complete(bytes.toString(UTF_8));
    }
}

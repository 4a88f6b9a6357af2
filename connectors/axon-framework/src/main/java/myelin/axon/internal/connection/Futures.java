package myelin.axon.internal.connection;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** Waits for futures, with the connector's errors. */
public final class Futures {
    private Futures() {}

    /** Returns the result, or throws a MyelinException. {@code source} names what a timeout has waited for. */
    public static <T> T await(Future<T> future, Duration timeout, String source) {
        try {
            return future.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            throw Errors.interrupted(e);
        } catch (TimeoutException _) {
            throw Errors.connectionFailed("%s did not respond within %d ms".formatted(source, timeout.toMillis()));
        } catch (ExecutionException e) {
            throw Errors.from(e);
        }
    }

    /** Runs {@code work} on this thread, and returns its outcome as a future. */
    public static <T> CompletableFuture<T> of(Supplier<T> work) {
        try {
            return CompletableFuture.completedFuture(work.get());
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }
}

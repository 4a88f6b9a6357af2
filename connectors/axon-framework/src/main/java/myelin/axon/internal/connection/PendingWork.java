package myelin.axon.internal.connection;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

/** Counts the work that a shutdown should wait for. */
public final class PendingWork {
    private final AtomicInteger count = new AtomicInteger();
    private volatile CompletableFuture<Void> idle;

    public void begin() {
        count.incrementAndGet();
    }

    public void end() {
        if (count.decrementAndGet() == 0 && idle != null) {
            idle.complete(null);
        }
    }

    /** Counts {@code work} from before it starts until its result is complete. */
    public <T> CompletableFuture<T> track(Supplier<CompletableFuture<T>> work) {
        begin();
        CompletableFuture<T> result;
        try {
            result = work.get();
        } catch (RuntimeException e) {
            result = CompletableFuture.failedFuture(e);
        }
        result.whenComplete((value, error) -> end());
        return result;
    }

    /** Completes the first time that no work is pending, from the first call on. */
    public synchronized CompletableFuture<Void> whenIdle() {
        if (idle == null) {
            idle = new CompletableFuture<>();
        }
        if (count.get() == 0) {
            idle.complete(null);
        }
        return idle;
    }
}

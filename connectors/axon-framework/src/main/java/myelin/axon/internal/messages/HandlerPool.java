package myelin.axon.internal.messages;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.PriorityBlockingQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Errors;

/** Runs handlers in the order of their priority, and then of their arrival. Permits bound the number that wait. */
public final class HandlerPool {
    private static final long WAITING_BYTES_MAX = 64 << 20;
    private static final int EXTRA_THREADS_MAX = 1000;

    private record Task(int priority, long sequence, Runnable work) implements Runnable, Comparable<Task> {
        @Override
        public void run() {
            work.run();
        }

        @Override
        public int compareTo(Task other) {
            return priority != other.priority
                    ? Integer.compare(other.priority, priority)
                    : Long.compare(sequence, other.sequence);
        }
    }

    private final ThreadPoolExecutor executor;
    private final AtomicLong sequence = new AtomicLong();
    private final AtomicLong waitingBytes = new AtomicLong();
    private final ThreadLocal<Boolean> isOwnThread = ThreadLocal.withInitial(() -> false);
    private final int threads;
    private int nestedCalls;

    /** Idle threads end, so the pool needs no shutdown. */
    public HandlerPool(int threads, ThreadFactory factory) {
        this.threads = threads;
        ThreadFactory marking = worker -> factory.newThread(() -> {
            isOwnThread.set(true);
            worker.run();
        });
        executor =
                new ThreadPoolExecutor(threads, threads, 1, TimeUnit.MINUTES, new PriorityBlockingQueue<>(), marking);
        executor.allowCoreThreadTimeOut(true);
    }

    /** Queues the work for a message of this size. Throws AXONIQ-1900 if 64 MB are already waiting. */
    public void submit(int priority, int bytes, Runnable work) {
        if (waitingBytes.getAndAdd(bytes) >= WAITING_BYTES_MAX) {
            waitingBytes.addAndGet(-bytes);
            throw new MyelinException(
                    Errors.OVERLOADED,
                    "The handler did not run, because its instance is overloaded. Retry later",
                    null);
        }
        executor.execute(new Task(priority, sequence.getAndIncrement(), () -> {
            waitingBytes.addAndGet(-bytes);
            work.run();
        }));
    }

    /** Returns an executor for work that has already begun, which goes before new messages. */
    public Executor continuations() {
        return work -> executor.execute(new Task(Integer.MAX_VALUE, sequence.getAndIncrement(), work));
    }

    /**
     * If the caller is one of this pool's handlers, adds a thread until {@code call} has ended. Otherwise, handlers that
     * wait for further messages could occupy all threads, here and on other instances, and those would never run.
     */
    public void growDuring(CompletableFuture<?> call) {
        if (isOwnThread()) {
            resize(1);
            call.whenComplete((result, error) -> resize(-1));
        }
    }

    /** Returns whether the caller is one of this pool's handlers. */
    public boolean isOwnThread() {
        return isOwnThread.get();
    }

    private synchronized void resize(int change) {
        nestedCalls += change;
        int size = threads + Math.min(nestedCalls, EXTRA_THREADS_MAX);
        // The core size must never exceed the maximum.
        executor.setMaximumPoolSize(Math.max(size, executor.getCorePoolSize()));
        executor.setCorePoolSize(size);
        executor.setMaximumPoolSize(size);
    }
}

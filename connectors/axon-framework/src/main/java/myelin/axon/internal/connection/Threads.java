package myelin.axon.internal.connection;

import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The connector's threads, apart from those of handlers. gRPC calls our listeners on its network threads, which saves
 * a context switch for each message. So a listener must not block, and must pass everything that can reach application
 * code to {@link #callbacks()}.
 */
public final class Threads implements AutoCloseable {
    private static final int CALLBACK_THREADS_MAX = 512;

    private final ClassLoader classLoader = Thread.currentThread().getContextClassLoader();
    private final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(1, named("timer"));

    /** This kind of pool adds a thread when a callback waits for a future, which may need another callback. */
    private final ForkJoinPool callbacks = new ForkJoinPool(
            Math.max(8, Runtime.getRuntime().availableProcessors()),
            pool -> prepare(new ForkJoinWorkerThread(pool) {}, "myelin-callback"),
            null,
            true,
            0,
            CALLBACK_THREADS_MAX,
            1,
            pool -> true,
            1,
            TimeUnit.MINUTES);

    public Threads() {
        timer.setRemoveOnCancelPolicy(true);
        timer.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardPolicy());
    }

    /** Returns the executor for application code. It is never shut down, so every future completes; idle threads end. */
    public Executor callbacks() {
        return callbacks;
    }

    /** Returns the timer, whose tasks must not block. After {@link #close()}, it discards them. */
    public ScheduledExecutorService timer() {
        return timer;
    }

    /** Returns a factory of daemon threads that can load the application's classes. */
    public ThreadFactory named(String name) {
        var count = new AtomicInteger();
        return task -> prepare(new Thread(task), "myelin-" + name + "-" + count.incrementAndGet());
    }

    @Override
    public void close() {
        timer.shutdownNow();
    }

    private <T extends Thread> T prepare(T thread, String name) {
        thread.setName(name);
        thread.setDaemon(true);
        thread.setContextClassLoader(classLoader);
        return thread;
    }
}

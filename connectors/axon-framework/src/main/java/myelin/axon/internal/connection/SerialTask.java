package myelin.axon.internal.connection;

import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs a task on request, but never twice at once. Any requests during a run cause one more run. */
public final class SerialTask {
    private static final Logger logger = LoggerFactory.getLogger(SerialTask.class);

    private final AtomicInteger requests = new AtomicInteger();
    private final Executor executor;
    private final Runnable task;

    public SerialTask(Executor executor, Runnable task) {
        this.executor = executor;
        this.task = task;
    }

    /** Requests a run on the executor. */
    public void schedule() {
        if (requests.getAndIncrement() == 0) {
            executor.execute(this::drain);
        }
    }

    /** Requests a run, which takes place on this thread unless one is in progress. */
    public void run() {
        if (requests.getAndIncrement() == 0) {
            drain();
        }
    }

    private void drain() {
        int served;
        do {
            served = requests.get();
            try {
                task.run();
            } catch (RuntimeException e) {
                logger.warn("A callback has failed", e);
            }
        } while (requests.addAndGet(-served) > 0);
    }
}

package myelin.axon.internal.connection;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import myelin.axon.MyelinException;

/** Repeats the attempts of one operation with exponential backoff, until it has failed for the retry timeout. */
public final class Retry {
    private static final long BACKOFF_MS_MIN = 20;
    private static final long BACKOFF_MS_MAX = 1000;

    private final Duration timeout;
    private long progressNanos = System.nanoTime();
    private int failures;

    Retry(Duration timeout) {
        this.timeout = timeout;
    }

    /** Restarts the timeout and the backoff. */
    public void progressed() {
        progressNanos = System.nanoTime();
        failures = 0;
    }

    /** Returns how long the next attempt may wait. It is at least a second, so that no attempt is futile. */
    public Duration timeLeft() {
        return Duration.ofNanos(Math.max(nanosLeft(), TimeUnit.SECONDS.toNanos(1)));
    }

    /** Waits until the next attempt is due. Throws {@code failure} unless it is transient and time is left. */
    public void after(MyelinException failure) {
        if (!Errors.isTransient(failure)) {
            throw failure;
        }
        pauseOrThrow(failure);
    }

    /** Like {@link #after}, for any failure. */
    public void pauseOrThrow(MyelinException failure) {
        if (hasExpired()) {
            throw failure;
        }
        try {
            Thread.sleep(nextPauseMs());
        } catch (InterruptedException e) {
            throw Errors.interrupted(e);
        }
    }

    /** Returns the next pause, with jitter so that the clients of a lost node do not return in step. */
    public long nextPauseMs() {
        long limitMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN << Math.min(failures++, 10));
        return ThreadLocalRandom.current().nextLong(limitMs / 2, limitMs + 1);
    }

    boolean hasExpired() {
        return nanosLeft() <= 0;
    }

    private long nanosLeft() {
        return timeout.toNanos() - (System.nanoTime() - progressNanos);
    }
}

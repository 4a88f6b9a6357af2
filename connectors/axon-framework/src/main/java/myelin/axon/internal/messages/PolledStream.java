package myelin.axon.internal.messages;

import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.function.Supplier;
import myelin.axon.internal.connection.SerialTask;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageStream;

/** Presents a source of entries as a {@code MessageStream}. Its callback never runs twice at once, or under a lock. */
public final class PolledStream<M extends Message> implements MessageStream<M> {
    /** Only {@link #close()} may be called concurrently with the other methods. */
    public interface Source<M extends Message> {
        /** Returns the next entry, or null if there is none now. An exception ends the stream with that error. */
        Entry<M> poll();

        /** Returns whether no entry will follow. */
        boolean isExhausted();

        /** Releases the source's calls. It may be called more than once. */
        void close();
    }

    private final ReentrantLock lock = new ReentrantLock();
    private final SerialTask notifier;
    private final Source<M> source;
    private volatile Runnable callback = () -> {};
    private volatile boolean isClosed;
    private Entry<M> peeked;
    private boolean hasEnded;
    private Throwable error;

    /**
     * {@code source} gets a signal, which it may run on any thread when an entry or the end has arrived. The callback
     * then runs on {@code executor}.
     */
    public PolledStream(Executor executor, Function<Runnable, Source<M>> source) {
        notifier = new SerialTask(executor, () -> {
            if (!isClosed) {
                callback.run();
            }
        });
        this.source = source.apply(notifier::schedule);
    }

    /** Returns a stream whose source waits for each entry on the consumer's thread, and ends with the first null. */
    public static <M extends Message> MessageStream<M> blocking(Supplier<Entry<M>> next, Runnable close) {
        return new PolledStream<>(Runnable::run, signal -> new Source<>() {
            @Override
            public Entry<M> poll() {
                return next.get();
            }

            @Override
            public boolean isExhausted() {
                return true;
            }

            @Override
            public void close() {
                close.run();
            }
        });
    }

    @Override
    public Optional<Entry<M>> next() {
        return afterFetch(() -> {
            Entry<M> next = peeked;
            peeked = null;
            return Optional.ofNullable(next);
        });
    }

    @Override
    public Optional<Entry<M>> peek() {
        return afterFetch(() -> Optional.ofNullable(peeked));
    }

    @Override
    public boolean hasNextAvailable() {
        return peek().isPresent();
    }

    @Override
    public boolean isCompleted() {
        return afterFetch(() -> hasEnded);
    }

    @Override
    public Optional<Throwable> error() {
        return afterFetch(() -> Optional.ofNullable(error));
    }

    @Override
    public void setCallback(Runnable callback) {
        this.callback = callback;
        if (afterFetch(() -> peeked != null || hasEnded)) {
            notifier.run();
        }
    }

    @Override
    public void close() {
        isClosed = true;
        source.close();
    }

    private <T> T afterFetch(Supplier<T> read) {
        lock.lock();
        try {
            if (isClosed) {
                peeked = null;
                hasEnded = true;
            } else if (peeked == null && !hasEnded) {
                fetch();
            }
            return read.get();
        } finally {
            lock.unlock();
        }
    }

    private void fetch() {
        try {
            peeked = source.poll();
            hasEnded = peeked == null && source.isExhausted();
        } catch (RuntimeException e) {
            error = isClosed ? null : e;
            hasEnded = true;
        }
        if (hasEnded) {
            source.close();
        }
    }
}

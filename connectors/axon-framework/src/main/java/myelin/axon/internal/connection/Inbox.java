package myelin.axon.internal.connection;

import com.google.protobuf.MessageLite;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.Supplier;
import myelin.axon.MyelinException;

/**
 * Buffers the responses of a call for one consumer, who either waits for them or polls on a signal. When it holds about
 * a megabyte, it stops reading, and HTTP/2 flow control holds the server back.
 */
public class Inbox<R extends MessageLite> implements Call.Listener<R> {
    private static final int BYTES_MAX = 1 << 20;
    /** Estimated memory of a decoded message, apart from its content. */
    private static final int MESSAGE_BYTES = 256;

    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final Queue<R> messages = new ArrayDeque<>();
    private final Runnable signal;
    private Call<?, R> call;
    private long bytes;
    private boolean isPaused;
    private boolean hasEnded;
    private MyelinException failure;

    public Inbox() {
        this(() -> {});
    }

    /** {@code signal} runs on a network thread after each message, and at the end. */
    public Inbox(Runnable signal) {
        this.signal = signal;
    }

    /** Starts the call whose responses this inbox receives. The caller sends the requests. */
    public <Q> Call<Q, R> open(Link link, MethodDescriptor<Q, R> method) {
        Call<Q, R> opened = link.open(method, this);
        MyelinException earlier = locked(() -> {
            call = opened;
            return failure;
        });
        if (earlier == null) {
            opened.request(1);
        } else {
            opened.cancel(earlier);
        }
        return opened;
    }

    /** Makes a call with one request. */
    public <Q> Inbox<R> call(Link link, MethodDescriptor<Q, R> method, Q request) {
        Call<Q, R> opened = open(link, method);
        opened.send(request);
        opened.halfClose();
        return this;
    }

    /** Runs {@code opener} as soon as there is a link, without blocking. Ends the inbox if there is none in time. */
    public void whenConnected(Connection connection, Consumer<Link> opener) {
        connection.whenConnected().thenAccept(opener).exceptionally(error -> {
            end(Errors.from(error));
            return null;
        });
    }

    /** Returns the next response, or null if there is none now. Throws the call's failure after the last one. */
    public R poll() {
        return locked(this::remove);
    }

    /** Waits for the next response, and returns null at the end. Cancels the call and throws if it times out. */
    public R take(Duration timeout) {
        MyelinException reason;
        lock.lock();
        try {
            long nanosLeft = timeout.toNanos();
            while (messages.isEmpty() && !hasEnded && nanosLeft > 0) {
                nanosLeft = changed.awaitNanos(nanosLeft);
            }
            if (hasEnded || !messages.isEmpty()) {
                return remove();
            }
            reason = Errors.connectionFailed("Myelin did not respond within " + timeout.toMillis() + " ms");
        } catch (InterruptedException e) {
            reason = Errors.interrupted(e);
        } finally {
            lock.unlock();
        }
        cancel(reason);
        throw reason;
    }

    /** Like {@link #take}, for a call that has exactly one response. */
    public R takeOnly(Duration timeout) {
        R response = take(timeout);
        if (response == null) {
            throw Errors.responseMissing();
        }
        return response;
    }

    /** Returns whether the call has ended normally, and all responses have been consumed. */
    public boolean isExhausted() {
        return locked(() -> hasEnded && failure == null && messages.isEmpty());
    }

    /** Ends the call, even one that has not been opened yet. */
    public void close() {
        if (!locked(() -> hasEnded)) {
            cancel(new MyelinException(Errors.INTERRUPTED, "The stream was closed", null));
        }
    }

    /** Returns whether to buffer a response. It runs on a network thread. */
    protected boolean accept(R message) {
        return true;
    }

    @Override
    public final void onMessage(R message) {
        boolean isAccepted = accept(message);
        boolean hasRoom = locked(() -> {
            if (isAccepted && !hasEnded) {
                messages.add(message);
                bytes += MESSAGE_BYTES + message.getSerializedSize();
                changed.signal();
            }
            isPaused = bytes >= BYTES_MAX;
            return !isPaused;
        });
        if (isAccepted) {
            signal.run();
        }
        if (hasRoom) {
            call.request(1);
        }
    }

    @Override
    public final void onEnd(MyelinException reason) {
        end(reason);
    }

    /** Returns the call, if it has been opened. */
    private Call<?, R> end(MyelinException reason) {
        Call<?, R> opened = locked(() -> {
            if (!hasEnded) {
                hasEnded = true;
                failure = reason;
                changed.signal();
            }
            return call;
        });
        signal.run();
        return opened;
    }

    private void cancel(MyelinException reason) {
        Call<?, R> opened = end(reason);
        if (opened != null) {
            opened.cancel(reason);
        }
    }

    private R remove() {
        R message = messages.poll();
        if (message == null && failure != null) {
            throw failure;
        }
        if (message != null) {
            bytes -= MESSAGE_BYTES + message.getSerializedSize();
        }
        if (isPaused && bytes <= BYTES_MAX / 2) {
            isPaused = false;
            call.request(1);
        }
        return message;
    }

    private <T> T locked(Supplier<T> action) {
        lock.lock();
        try {
            return action.get();
        } finally {
            lock.unlock();
        }
    }
}

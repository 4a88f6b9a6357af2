package myelin.axon.internal.events;

import com.google.protobuf.MessageLite;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.connection.Retry;

/** A finite read that continues where it was interrupted, until it has made no progress for the retry timeout. */
abstract class ResumingRead<R extends MessageLite> {
    private final Connection connection;
    private volatile Inbox<R> inbox;
    private volatile boolean isClosed;

    ResumingRead(Connection connection) {
        this.connection = connection;
    }

    /** Starts a call for whatever has not been returned yet. */
    abstract Inbox<R> open(Link link);

    /** Waits for the next response, and returns null at the end. */
    final R take() {
        for (Retry retry = connection.retry(); ; ) {
            try {
                if (inbox == null) {
                    inbox = open(connection.link(retry));
                }
                if (isClosed) {
                    inbox.close();
                }
                return inbox.take(retry.timeLeft());
            } catch (MyelinException e) {
                inbox = null;
                retry.after(e);
            }
        }
    }

    /** Lets the call end by itself after its last response, which saves cancelling it. */
    final void finish() {
        inbox = null;
    }

    final void close() {
        isClosed = true;
        Inbox<R> open = inbox;
        if (open != null) {
            open.close();
        }
    }
}

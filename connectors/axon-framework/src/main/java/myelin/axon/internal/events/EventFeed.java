package myelin.axon.internal.events;

import com.google.protobuf.MessageLite;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Call;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.connection.Retry;
import myelin.axon.internal.messages.PolledStream;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The source of an endless stream of events. It reopens its call, so that a failover does not restart a processor. */
final class EventFeed<R extends MessageLite> implements PolledStream.Source<EventMessage> {
    private static final Logger logger = LoggerFactory.getLogger(EventFeed.class);

    /** A call that lasted this long was working, even if it delivered nothing. */
    private static final long WORKING_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** The rpc of one kind of storage, for these criteria. All methods but {@code toEntry} run on network threads. */
    abstract static class Protocol<R extends MessageLite> {
        final EventCriteria criteria;

        Protocol(EventCriteria criteria) {
            this.criteria = criteria;
        }

        abstract Call<?, R> open(Inbox<R> inbox, Link link, long from);

        abstract long positionAfter(R response);

        abstract boolean isMatch(R response);

        abstract MessageStream.Entry<EventMessage> toEntry(R response);
    }

    /** No event with {@code from} ≤ position &lt; {@code to} matches, and the stream has received all before {@code to}. */
    private record Unmatched(long from, long to) {}

    private final Connection connection;
    private final Protocol<R> protocol;
    private final Runnable signal;
    private final Set<EventFeed<?>> openFeeds;
    private final Retry backoff;
    private volatile Unmatched unmatched;
    private volatile Inbox<R> inbox;
    private volatile boolean isClosed;
    private volatile Long openedNanos;
    private long openedAt;

    /** The feed is a member of {@code openFeeds} from its start until it is closed. */
    EventFeed(Connection connection, Protocol<R> protocol, long from, Runnable signal, Set<EventFeed<?>> openFeeds) {
        this.connection = connection;
        this.protocol = protocol;
        this.signal = signal;
        this.openFeeds = openFeeds;
        backoff = connection.retry();
        unmatched = new Unmatched(from, from);
    }

    EventFeed<R> start() {
        openFeeds.add(this);
        reopen(0);
        return this;
    }

    /** Returns a position at or after {@code position}, up to which no event is known to match {@code criteria}. */
    long skipUnmatched(EventCriteria criteria, long position) {
        Unmatched range = unmatched;
        boolean applies = range.from() <= position && position < range.to();
        return applies && DcbEngine.flatten(criteria).equals(DcbEngine.flatten(protocol.criteria))
                ? range.to()
                : position;
    }

    @Override
    public MessageStream.Entry<EventMessage> poll() {
        try {
            R response = inbox.poll();
            if (response != null) {
                return protocol.toEntry(response);
            }
            if (inbox.isExhausted()) {
                throw Errors.connectionFailed("The node has ended the stream");
            }
        } catch (MyelinException e) {
            recover(e);
        }
        return null;
    }

    @Override
    public boolean isExhausted() {
        return false;
    }

    @Override
    public void close() {
        isClosed = true;
        openFeeds.remove(this);
        inbox.close();
    }

    /** A call that was working is reopened after any error, because a new one may not have the problem. */
    private void recover(MyelinException failure) {
        Long sinceNanos = openedNanos;
        boolean wasWorking =
                unmatched.to() > openedAt || sinceNanos != null && System.nanoTime() - sinceNanos > WORKING_NANOS;
        if (isClosed || !Errors.isTransient(failure) && !wasWorking) {
            throw failure;
        }
        if (wasWorking) {
            backoff.progressed();
        }
        logger.debug("Reopening a stream of context {}: {}", connection.context(), failure.getMessage());
        reopen(backoff.nextPauseMs());
    }

    private void reopen(long delayMs) {
        long from = unmatched.to();
        var next = new Inbox<R>(signal) {
            @Override
            protected boolean accept(R response) {
                // An earlier call may still deliver for a moment after it was cancelled.
                if (this != inbox) {
                    return false;
                }
                long after = protocol.positionAfter(response);
                boolean isMatch = protocol.isMatch(response);
                unmatched = new Unmatched(isMatch ? after : unmatched.from(), after);
                return isMatch;
            }
        };
        inbox = next;
        openedAt = from;
        openedNanos = null;
        if (isClosed) {
            next.close();
        }
        Consumer<Link> open = link -> {
            openedNanos = System.nanoTime();
            protocol.open(next, link, from).failOnLeave();
        };
        connection
                .threads()
                .timer()
                .schedule(() -> next.whenConnected(connection, open), delayMs, TimeUnit.MILLISECONDS);
    }
}

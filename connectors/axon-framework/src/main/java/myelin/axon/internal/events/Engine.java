package myelin.axon.internal.events;

import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import myelin.axon.EventStorage;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Futures;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.PolledStream;
import myelin.axon.internal.wire.ScheduledEvent;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.GetFirstTokenRequest;
import myelin.axon.internal.wire.event.GetLastTokenRequest;
import myelin.axon.internal.wire.event.GetTokenAtRequest;
import org.axonframework.conversion.Converter;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.Context;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.SimpleEntry;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.axonframework.messaging.eventhandling.processing.streaming.token.GlobalSequenceTrackingToken;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventhandling.processing.streaming.token.WrappedToken;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.StreamingCondition;

/** The events of one context. Its methods block, retry while the cluster is unavailable, and throw MyelinException. */
public abstract sealed class Engine permits DcbEngine, AggregateEngine {
    private final Connections connections;
    private final String context;
    private final Set<EventFeed<?>> feeds = ConcurrentHashMap.newKeySet();
    final Codec codec;

    Engine(Connections connections, String context, Codec codec) {
        this.connections = connections;
        this.context = context;
        this.codec = codec;
    }

    public static Engine of(EventStorage storage, Connections connections, String context, Converter converter) {
        return switch (storage) {
            case DCB -> new DcbEngine(connections, context, new Codec(converter));
            case AGGREGATES -> new AggregateEngine(connections, context, new Codec(converter));
        };
    }

    public final Connection connection() {
        return connections.get(context);
    }

    /** Checks that the context stores its events as this engine does. */
    public void start() {}

    /** Returns the matching events, and then the terminal event with the marker. Its consumer waits for each entry. */
    public abstract MessageStream<EventMessage> source(SourcingCondition condition);

    /**
     * Prepares an append, and returns its commit. In a unit of work, that runs in {@link CommitPhase#APPEND_EVENTS}.
     * Without one, it has run when the result completes, because 5.0.1 does not wait for it then.
     */
    public final CompletableFuture<Supplier<CompletableFuture<ConsistencyMarker>>> append(
            AppendCondition condition, ProcessingContext context, List<TaggedEventMessage<?>> events) {
        return Futures.of(() -> prepareCommit(condition, context, events))
                .thenCompose(commit -> context == null
                        ? connections.outbound().track(commit).thenApply(marker -> commit)
                        : CompletableFuture.completedFuture(commit));
    }

    /** Returns an endless stream, which resumes by itself after a lost connection. */
    public final MessageStream<EventMessage> stream(StreamingCondition condition) {
        try {
            long from = positionAfter(condition.position());
            Connection connection = connection();
            return new PolledStream<>(
                    connection.threads().callbacks(),
                    signal -> new EventFeed<>(connection, protocol(condition.criteria()), from, signal, feeds).start());
        } catch (RuntimeException e) {
            return MessageStream.failed(e);
        }
    }

    public final TrackingToken firstToken() {
        long first = connection()
                .call(EventStoreGrpc.getGetFirstTokenMethod(), GetFirstTokenRequest.getDefaultInstance())
                .getToken();
        return tokenBefore(Math.max(0, first));
    }

    public final TrackingToken latestToken() {
        return tokenBefore(head());
    }

    /** Both kinds of context serve this rpc. Unlike GetSequenceAt, it never includes an earlier event. */
    public final TrackingToken tokenAt(Instant at) {
        var request = GetTokenAtRequest.newBuilder().setInstant(at.toEpochMilli());
        long first = connection()
                .call(EventStoreGrpc.getGetTokenAtMethod(), request.build())
                .getToken();
        return tokenBefore(Math.max(0, first));
    }

    /**
     * Returns the progress to report for a segment that reads with {@code criteria}. Its token stays at the last event
     * that matched, but a stream with the same criteria knows how many of the following ones do not.
     */
    public final long progressOf(TrackingToken token, EventCriteria criteria) {
        long position = TrackingToken.LATEST.equals(token) ? 0 : positionAfter(token);
        for (EventFeed<?> feed : feeds) {
            position = feed.skipUnmatched(criteria, position);
        }
        return tokenBefore(position).getGlobalIndex();
    }

    /** Returns the entity's newest snapshot, or null. */
    public abstract StoredSnapshot loadSnapshot(QualifiedName name, String id);

    public abstract void storeSnapshot(QualifiedName name, String id, StoredSnapshot snapshot);

    /** Converts the events now, and returns the step that stores them. {@code decision} may be null. */
    abstract Supplier<ConsistencyMarker> prepare(
            AppendCondition condition, List<TaggedEventMessage<?>> events, Decision decision);

    /** Returns a request for the scheduler that has only this event. */
    abstract ScheduledEvent.Builder toScheduled(TaggedEventMessage<?> event);

    abstract EventFeed.Protocol<?> protocol(EventCriteria criteria);

    /**
     * Returns what a token adds to the position of its event. The two kinds differ, and both keep the meaning that
     * they have in the framework's former connectors, so that stored tokens stay valid.
     */
    abstract int tokenOffset();

    /** Returns the token from which a stream continues at {@code position}. */
    final GlobalSequenceTrackingToken tokenBefore(long position) {
        return new GlobalSequenceTrackingToken(position - 1 + tokenOffset());
    }

    static MessageStream.Entry<EventMessage> terminalEntry(ConsistencyMarker marker) {
        return new SimpleEntry<>(Framework.terminalEvent(), Context.with(ConsistencyMarker.RESOURCE_KEY, marker));
    }

    static EventMessage toEvent(Message message, long timestampMs) {
        return new GenericEventMessage(message, () -> Instant.ofEpochMilli(timestampMs));
    }

    private long positionAfter(TrackingToken token) {
        return switch (WrappedToken.unwrapLowerBound(token)) {
            case null -> 0;
            case GlobalSequenceTrackingToken global -> Math.max(0, global.getGlobalIndex() + 1 - tokenOffset());
            case TrackingToken first when first.equals(TrackingToken.FIRST) -> 0;
            case TrackingToken latest when latest.equals(TrackingToken.LATEST) -> head();
            case TrackingToken other ->
                throw new IllegalArgumentException(
                        "Cannot stream context %s from %s, which another kind of event store has issued. Reset the processor"
                                .formatted(context, other));
        };
    }

    private long head() {
        return 1
                + connection()
                        .call(EventStoreGrpc.getGetLastTokenMethod(), GetLastTokenRequest.getDefaultInstance())
                        .getToken();
    }

    private Supplier<CompletableFuture<ConsistencyMarker>> prepareCommit(
            AppendCondition condition, ProcessingContext context, List<TaggedEventMessage<?>> events) {
        if (events.isEmpty()) {
            return () -> CompletableFuture.completedFuture(ConsistencyMarker.ORIGIN);
        }
        // A command's keys and cached entities belong to its own context.
        boolean isOwn = connection() == connections.own();
        Decision decision = isOwn ? Decision.of(context) : null;
        List<TaggedEventMessage<?>> known = List.copyOf(events);
        Supplier<ConsistencyMarker> prepared = prepare(condition, known, decision);
        // The list is the transaction's own, to which subscribing processors can still add events.
        Supplier<ConsistencyMarker> store = () ->
                (events.size() == known.size() ? prepared : prepare(condition, List.copyOf(events), decision)).get();
        // Not a memoizing supplier, which would block a second caller for the whole append.
        var outcome = new CompletableFuture<CompletableFuture<ConsistencyMarker>>();
        var isStarted = new AtomicBoolean();
        Supplier<CompletableFuture<ConsistencyMarker>> commit = () -> {
            if (!isStarted.getAndSet(true)) {
                outcome.complete(Futures.of(store));
            }
            return outcome.thenCompose(marker -> marker);
        };
        if (context != null) {
            context.on(isOwn ? CommitPhase.APPEND_EVENTS : CommitPhase.APPEND_TO_OTHER_CONTEXTS, _ -> commit.get());
        }
        return commit;
    }
}

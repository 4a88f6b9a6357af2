package myelin.axon.internal.framework;

import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import myelin.axon.internal.connection.Futures;
import myelin.axon.internal.events.Engine;
import org.axonframework.common.infra.ComponentDescriptor;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventstreaming.StreamingCondition;

/**
 * Presents an {@link Engine} as the framework's storage engine. Most methods lost their {@code ProcessingContext} in
 * 5.0.2, and {@code source} got it back in 5.3. Both forms stand side by side, so none of them has {@code @Override}.
 */
public final class StorageEngineAdapter implements EventStorageEngine {
    private final Engine engine;

    public StorageEngineAdapter(Engine engine) {
        this.engine = engine;
    }

    @Override
    public CompletableFuture<AppendTransaction<?>> appendEvents(
            AppendCondition condition, ProcessingContext context, List<TaggedEventMessage<?>> events) {
        return engine.append(condition, context, events).thenApply(TransactionAdapter::new);
    }

    public MessageStream<EventMessage> source(SourcingCondition condition) {
        return engine.source(condition);
    }

    public MessageStream<EventMessage> source(SourcingCondition condition, ProcessingContext context) {
        return source(condition);
    }

    public MessageStream<EventMessage> stream(StreamingCondition condition) {
        return engine.stream(condition);
    }

    public MessageStream<EventMessage> stream(StreamingCondition condition, ProcessingContext context) {
        return stream(condition);
    }

    public CompletableFuture<TrackingToken> firstToken() {
        return Futures.of(engine::firstToken);
    }

    public CompletableFuture<TrackingToken> firstToken(ProcessingContext context) {
        return firstToken();
    }

    public CompletableFuture<TrackingToken> latestToken() {
        return Futures.of(engine::latestToken);
    }

    public CompletableFuture<TrackingToken> latestToken(ProcessingContext context) {
        return latestToken();
    }

    public CompletableFuture<TrackingToken> tokenAt(Instant at) {
        return Futures.of(() -> engine.tokenAt(at));
    }

    public CompletableFuture<TrackingToken> tokenAt(Instant at, ProcessingContext context) {
        return tokenAt(at);
    }

    @Override
    public void describeTo(ComponentDescriptor descriptor) {
        descriptor.describeProperty("context", engine.connection().context());
    }

    /** With a type argument other than Object, the compiler would add bridge methods only for the form that it sees. */
    static final class TransactionAdapter implements AppendTransaction<Object> {
        private final Supplier<CompletableFuture<ConsistencyMarker>> commit;
        private final AtomicBoolean isCommitted = new AtomicBoolean();

        TransactionAdapter(Supplier<CompletableFuture<ConsistencyMarker>> commit) {
            this.commit = commit;
        }

        public CompletableFuture<Object> commit() {
            return isCommitted.getAndSet(true)
                    ? CompletableFuture.failedFuture(new IllegalStateException("The transaction is already committed"))
                    : commit.get().thenApply(marker -> marker);
        }

        public CompletableFuture<Object> commit(ProcessingContext context) {
            return commit();
        }

        public void rollback() {
            // Nothing is sent before the commit.
        }

        public void rollback(ProcessingContext context) {
            rollback();
        }

        public CompletableFuture<ConsistencyMarker> afterCommit(Object marker) {
            return CompletableFuture.completedFuture((ConsistencyMarker) marker);
        }

        public CompletableFuture<ConsistencyMarker> afterCommit(Object marker, ProcessingContext context) {
            return afterCommit(marker);
        }
    }
}

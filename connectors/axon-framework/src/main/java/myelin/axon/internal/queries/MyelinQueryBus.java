package myelin.axon.internal.queries;

import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import java.util.function.Supplier;
import myelin.axon.TargetContextResolver;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.HandlerPool;
import myelin.axon.internal.messages.HandlerRegistry;
import myelin.axon.internal.messages.PolledStream;
import myelin.axon.internal.wire.ProcessingKey;
import myelin.axon.internal.wire.query.QueryRequest;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.common.infra.ComponentDescriptor;
import org.axonframework.conversion.ConversionException;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.queryhandling.QueryBus;
import org.axonframework.messaging.queryhandling.QueryHandler;
import org.axonframework.messaging.queryhandling.QueryMessage;
import org.axonframework.messaging.queryhandling.QueryPriorityCalculator;
import org.axonframework.messaging.queryhandling.QueryResponseMessage;
import org.axonframework.messaging.queryhandling.SubscriptionQueryUpdateMessage;

/** Sends queries through Myelin, and passes those that it delivers to the local bus, which also takes the updates. */
public final class MyelinQueryBus implements QueryBus {
    private final QueryBus local;
    private final Connections connections;
    private final Codec codec;
    private final TargetContextResolver contexts;
    private final QueryPriorityCalculator priorities;
    private final HandlerPool pool;
    private final HandlerRegistry handlers;

    public MyelinQueryBus(QueryBus local, Configuration configuration) {
        this.local = local;
        connections = configuration.getComponent(Connections.class);
        codec = new Codec(configuration.getComponent(MessageConverter.class));
        contexts =
                configuration.getOptionalComponent(TargetContextResolver.class).orElse(message -> null);
        priorities = configuration.getComponent(QueryPriorityCalculator.class);
        Settings settings = connections.settings();
        pool = new HandlerPool(settings.queryThreads(), connections.threads().named("query"));
        var subscribers = new Subscribers(local, connections, codec);
        handlers = new HandlerRegistry(
                connections, "query", () -> new QueryHandlerStream(local, connections, codec, pool, subscribers));
    }

    public HandlerRegistry handlers() {
        return handlers;
    }

    @Override
    public QueryBus subscribe(QualifiedName name, QueryHandler handler) {
        local.subscribe(name, handler);
        handlers.add(name.name());
        return this;
    }

    @Override
    public MessageStream<QueryResponseMessage> query(QueryMessage query, ProcessingContext context) {
        return open(query, QueryCall.Kind.RESULTS);
    }

    /** The updates that wait for the subscriber are bounded in bytes, so {@code updateBufferSize} has no effect. */
    @Override
    public MessageStream<QueryResponseMessage> subscriptionQuery(
            QueryMessage query, ProcessingContext context, int updateBufferSize) {
        return open(query, QueryCall.Kind.RESULTS_THEN_UPDATES);
    }

    @Override
    public MessageStream<SubscriptionQueryUpdateMessage> subscribeToUpdates(QueryMessage query, int updateBufferSize) {
        return open(query, QueryCall.Kind.UPDATES).cast();
    }

    @Override
    public CompletableFuture<Void> emitUpdate(
            Predicate<QueryMessage> filter,
            Supplier<SubscriptionQueryUpdateMessage> updateSupplier,
            ProcessingContext context) {
        return local.emitUpdate(guarded(filter), updateSupplier, context);
    }

    @Override
    public CompletableFuture<Void> completeSubscriptions(Predicate<QueryMessage> filter, ProcessingContext context) {
        return local.completeSubscriptions(guarded(filter), context);
    }

    @Override
    public CompletableFuture<Void> completeSubscriptionsExceptionally(
            Predicate<QueryMessage> filter, Throwable cause, ProcessingContext context) {
        return local.completeSubscriptionsExceptionally(guarded(filter), cause, context);
    }

    @Override
    public void describeTo(ComponentDescriptor descriptor) {
        descriptor.describeWrapperOf(local);
        descriptor.describeProperty("context", connections.settings().context());
    }

    /** Any client can subscribe with a payload that we cannot read. That must end its subscription, not the emitter. */
    private Predicate<QueryMessage> guarded(Predicate<QueryMessage> filter) {
        return query -> {
            try {
                return filter.test(query);
            } catch (ConversionException e) {
                local.completeSubscriptionsExceptionally(other -> other == query, e, null);
                return false;
            }
        };
    }

    private MessageStream<QueryResponseMessage> open(QueryMessage query, QueryCall.Kind kind) {
        try {
            Connection connection = connections.get(contexts.resolve(query));
            QueryRequest request = encode(query);
            return new PolledStream<>(connection.threads().callbacks(), signal -> {
                var call = new QueryCall(connection, codec, request, kind, signal);
                if (kind == QueryCall.Kind.RESULTS) {
                    pool.growDuring(call.closed());
                }
                return call;
            });
        } catch (RuntimeException e) {
            return MessageStream.failed(e);
        }
    }

    private QueryRequest encode(QueryMessage query) {
        Settings settings = connections.settings();
        int priority = query.priority().orElseGet(() -> priorities.determinePriority(query));
        return QueryRequest.newBuilder()
                .setMessageIdentifier(query.identifier())
                .setQuery(query.type().name())
                .setTimestamp(System.currentTimeMillis())
                .setPayload(codec.encode(query))
                .putAllMetaData(Codec.encodeMetadata(query.metadata()))
                .addProcessingInstructions(Codec.instruction(ProcessingKey.PRIORITY, Codec.number(priority)))
                .addProcessingInstructions(Codec.instruction(ProcessingKey.NR_OF_RESULTS, Codec.number(1)))
                // How long it may wait for a handler that has no permits.
                .addProcessingInstructions(Codec.instruction(
                        ProcessingKey.TIMEOUT,
                        Codec.number(settings.retryTimeout().toMillis())))
                .setClientId(settings.clientId())
                .setComponentName(settings.componentName())
                .build();
    }
}

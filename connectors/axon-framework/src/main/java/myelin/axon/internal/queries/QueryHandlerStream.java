package myelin.axon.internal.queries;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Call;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.messages.HandlerPool;
import myelin.axon.internal.messages.HandlerStream;
import myelin.axon.internal.wire.FlowControl;
import myelin.axon.internal.wire.query.QueryComplete;
import myelin.axon.internal.wire.query.QueryFlowControl;
import myelin.axon.internal.wire.query.QueryProviderInbound;
import myelin.axon.internal.wire.query.QueryProviderOutbound;
import myelin.axon.internal.wire.query.QueryReference;
import myelin.axon.internal.wire.query.QueryRequest;
import myelin.axon.internal.wire.query.QueryServiceGrpc;
import myelin.axon.internal.wire.query.QuerySubscription;
import myelin.axon.internal.wire.query.SubscriptionQuery;
import myelin.axon.internal.wire.query.SubscriptionQueryRequest;
import myelin.axon.internal.wire.query.SubscriptionQueryResponse;
import org.axonframework.common.ExceptionUtils;
import org.axonframework.common.IdentifierFactory;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.queryhandling.GenericQueryMessage;
import org.axonframework.messaging.queryhandling.QueryBus;
import org.axonframework.messaging.queryhandling.QueryMessage;

/**
 * Receives queries and subscription queries (QueryService.OpenStream). A subscription must be registered with the local
 * bus before the query that follows it runs, so the messages are taken in order, and not on a network thread.
 */
final class QueryHandlerStream extends HandlerStream<QueryProviderOutbound, QueryProviderInbound> {
    /** The server also limits the queries in progress to about three quarters of this. */
    private static final int PERMITS = 4096;

    private final QueryBus local;
    private final Connections connections;
    private final Settings settings;
    private final Codec codec;
    private final HandlerPool pool;
    private final Subscribers subscribers;
    private final Map<String, RunningQuery> running = new ConcurrentHashMap<>();
    private final Set<RunningQuery> initialResults = ConcurrentHashMap.newKeySet();

    QueryHandlerStream(
            QueryBus local, Connections connections, Codec codec, HandlerPool pool, Subscribers subscribers) {
        super(PERMITS);
        this.local = local;
        this.connections = connections;
        this.codec = codec;
        this.pool = pool;
        this.subscribers = subscribers;
        settings = connections.settings();
        ended().thenRun(() -> {
            running.values().forEach(RunningQuery::cancel);
            initialResults.forEach(RunningQuery::cancel);
            subscribers.streamEnded(this);
        });
    }

    @Override
    public void onMessage(QueryProviderInbound message) {
        switch (message.getRequestCase()) {
            case ACK -> acknowledged(message.getAck());
            case QUERY -> accept(message.getQuery());
            case QUERY_CANCEL -> withQuery(message.getQueryCancel(), RunningQuery::cancel);
            case QUERY_FLOW_CONTROL -> {
                QueryFlowControl grant = message.getQueryFlowControl();
                withQuery(grant.getQueryReference(), query -> query.grant(grant.getPermits()));
            }
            case SUBSCRIPTION_QUERY_REQUEST -> accept(message.getSubscriptionQueryRequest());
            default -> {}
        }
    }

    void send(SubscriptionQueryResponse.Builder response) {
        response.setMessageIdentifier(IdentifierFactory.getInstance().generateIdentifier());
        send(QueryProviderOutbound.newBuilder()
                .setSubscriptionQueryResponse(Failure.checkSize(response.build(), settings))
                .build());
    }

    static QueryMessage decode(QueryRequest request, Codec codec) {
        Message message = codec.decode(
                request.getMessageIdentifier(), request.getQuery(), request.getPayload(), request.getMetaDataMap());
        return new GenericQueryMessage(message, Codec.priorityIn(request.getProcessingInstructionsList()));
    }

    static Failure toFailure(Throwable error, Settings settings, Codec codec) {
        Throwable cause = Errors.unwrap(error);
        String code = cause instanceof MyelinException infrastructure
                ? infrastructure.code()
                : ExceptionUtils.isExplicitlyNonTransient(cause) ? Errors.QUERY_FAILED_FOR_GOOD : Errors.QUERY_FAILED;
        return Failure.of(code, cause, settings.clientId(), codec);
    }

    @Override
    protected Call<QueryProviderOutbound, QueryProviderInbound> openCall(Link link) {
        return link.open(
                QueryServiceGrpc.getOpenStreamMethod(),
                this,
                connections.threads().callbacks());
    }

    @Override
    protected QueryProviderOutbound subscription(String instructionId, String name, boolean isWanted) {
        var subscription = QuerySubscription.newBuilder()
                .setMessageId(instructionId)
                .setQuery(name)
                .setClientId(settings.clientId())
                .setComponentName(settings.componentName());
        var message = QueryProviderOutbound.newBuilder().setInstructionId(instructionId);
        return (isWanted ? message.setSubscribe(subscription) : message.setUnsubscribe(subscription)).build();
    }

    @Override
    protected QueryProviderOutbound grant(int permits) {
        return QueryProviderOutbound.newBuilder()
                .setFlowControl(FlowControl.newBuilder()
                        .setClientId(settings.clientId())
                        .setPermits(permits))
                .build();
    }

    private void accept(QueryRequest request) {
        String id = request.getMessageIdentifier();
        var query = new RunningQuery(
                request,
                false,
                settings,
                codec,
                pool.continuations(),
                response -> send(QueryProviderOutbound.newBuilder()
                        .setQueryResponse(Failure.checkSize(response, settings))
                        .build()));
        running.put(id, query);
        submit(request, query, wasCancelled -> {
            running.remove(id, query);
            if (!wasCancelled) {
                send(QueryProviderOutbound.newBuilder()
                        .setQueryComplete(QueryComplete.newBuilder().setRequestId(id))
                        .build());
            }
        });
    }

    @SuppressWarnings("deprecation")
    private void accept(SubscriptionQueryRequest request) {
        if (request.hasGetInitialResult()) {
            sendInitialResult(request.getGetInitialResult());
            return;
        }
        consumed();
        if (request.hasSubscribe()) {
            subscribers.add(this, request.getSubscribe());
        } else if (request.hasUnsubscribe()) {
            subscribers.remove(request.getUnsubscribe().getSubscriptionIdentifier());
        }
    }

    /** Axon Framework 4 and {@code myelin-client} ask for it within the subscription. */
    private void sendInitialResult(SubscriptionQuery subscription) {
        QueryRequest request = subscription.getQueryRequest();
        var query = new RunningQuery(
                request,
                true,
                settings,
                codec,
                pool.continuations(),
                response -> send(SubscriptionQueryResponse.newBuilder()
                        .setSubscriptionIdentifier(subscription.getSubscriptionIdentifier())
                        .setInitialResult(response)));
        initialResults.add(query);
        submit(request, query, wasCancelled -> initialResults.remove(query));
    }

    private void submit(QueryRequest request, RunningQuery query, Consumer<Boolean> onEnd) {
        work().begin();
        query.ended().thenAccept(onEnd).thenRun(work()::end);
        try {
            pool.submit(Codec.priorityIn(request.getProcessingInstructionsList()), request.getSerializedSize(), () -> {
                consumed();
                query.start(() -> local.query(decode(request, codec), null));
            });
        } catch (MyelinException e) {
            consumed();
            query.start(() -> MessageStream.failed(e));
        }
    }

    private void withQuery(QueryReference reference, Consumer<RunningQuery> action) {
        consumed();
        RunningQuery query = running.get(reference.getRequestId());
        if (query != null) {
            action.accept(query);
        }
    }
}

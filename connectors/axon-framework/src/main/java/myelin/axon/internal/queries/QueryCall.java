package myelin.axon.internal.queries;

import java.util.ArrayDeque;
import java.util.Objects;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.messages.PolledStream;
import myelin.axon.internal.wire.SerializedObject;
import myelin.axon.internal.wire.query.QueryRequest;
import myelin.axon.internal.wire.query.QueryResponse;
import myelin.axon.internal.wire.query.QueryServiceGrpc;
import myelin.axon.internal.wire.query.QueryUpdate;
import myelin.axon.internal.wire.query.QueryUpdateCompleteExceptionally;
import myelin.axon.internal.wire.query.SubscriptionQuery;
import myelin.axon.internal.wire.query.SubscriptionQueryRequest;
import myelin.axon.internal.wire.query.SubscriptionQueryResponse;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.SimpleEntry;
import org.axonframework.messaging.queryhandling.GenericQueryResponseMessage;
import org.axonframework.messaging.queryhandling.GenericSubscriptionQueryUpdateMessage;
import org.axonframework.messaging.queryhandling.NoHandlerForQueryException;
import org.axonframework.messaging.queryhandling.QueryExecutionException;
import org.axonframework.messaging.queryhandling.QueryResponseMessage;

/** The caller's side of a query: its results (QueryService.Query), its updates (QueryService.Subscription), or both. */
final class QueryCall implements PolledStream.Source<QueryResponseMessage> {
    enum Kind {
        RESULTS,
        UPDATES,
        RESULTS_THEN_UPDATES
    }

    /** What a handler of version 4 sends instead of its error if the query streams. */
    private static final String HIDDEN_ERROR = "Error starting stream";

    private final Connection connection;
    private final Codec codec;
    private final QueryRequest request;
    private final Runnable signal;
    private final Queue<QueryResponseMessage> decoded = new ArrayDeque<>();
    private final CompletableFuture<Void> closed = new CompletableFuture<>();
    /** Null if the caller wants none. */
    private final Inbox<SubscriptionQueryResponse> updates;
    /** Null if the caller wants none, and once they have ended. */
    private volatile Inbox<QueryResponse> results;

    private boolean isRepeated;
    private boolean hasCompleted;
    private String lastResponseId;

    QueryCall(Connection connection, Codec codec, QueryRequest request, Kind kind, Runnable signal) {
        this.connection = connection;
        this.codec = codec;
        this.request = request;
        this.signal = signal;
        updates = kind == Kind.RESULTS ? null : new Inbox<>(signal);
        Inbox<QueryResponse> initial = kind == Kind.UPDATES ? null : new Inbox<>(signal);
        results = initial;
        // The subscription goes first on the same link, so that no update falls between it and the results.
        (initial != null ? initial : updates).whenConnected(connection, link -> {
            if (updates != null) {
                subscribe(link);
            }
            if (initial != null) {
                initial.call(link, QueryServiceGrpc.getQueryMethod(), ResponseShape.ask(request, true));
            }
        });
    }

    @Override
    public MessageStream.Entry<QueryResponseMessage> poll() {
        boolean hasProgressed = true;
        while (decoded.isEmpty() && hasProgressed && !isExhausted()) {
            hasProgressed = results != null ? pollResults() : pollUpdates();
        }
        return decoded.isEmpty() ? null : new SimpleEntry<>(decoded.remove());
    }

    @Override
    public boolean isExhausted() {
        return decoded.isEmpty() && results == null && (updates == null || hasCompleted);
    }

    @Override
    public void close() {
        closed.complete(null);
        Stream.of(results, updates).filter(Objects::nonNull).forEach(Inbox::close);
    }

    /** Completes once the call has ended, or the caller has lost interest. */
    CompletableFuture<Void> closed() {
        return closed;
    }

    private void subscribe(Link link) {
        var call = updates.open(link, QueryServiceGrpc.getSubscriptionMethod());
        // The server ends a subscription that runs out of permits, so HTTP/2 controls the flow instead.
        call.send(SubscriptionQueryRequest.newBuilder()
                .setFlowControl(SubscriptionQuery.newBuilder().setNumberOfPermits(Long.MAX_VALUE))
                .build());
        call.send(SubscriptionQueryRequest.newBuilder()
                .setSubscribe(SubscriptionQuery.newBuilder()
                        .setSubscriptionIdentifier(request.getMessageIdentifier())
                        .setQueryRequest(ResponseShape.ask(request, true)))
                .build());
        call.failOnLeave();
    }

    private boolean pollResults() {
        QueryResponse response = results.poll();
        if (response == null) {
            if (!results.isExhausted()) {
                return false;
            }
            results = null;
        } else if (!response.getErrorCode().isEmpty()) {
            failOrRepeat(Failure.received(response.getErrorCode(), response.getErrorMessage(), response.getPayload()));
        } else if (!isRepeated || !response.getMessageIdentifier().equals(lastResponseId)) {
            // A handler of version 4 often sends the response to a query that does not stream twice.
            lastResponseId = response.getMessageIdentifier();
            for (SerializedObject payload : ResponseShape.split(response.getPayload())) {
                if (Codec.hasValue(payload)) {
                    decoded.add(new GenericQueryResponseMessage(
                            codec.decodeResult(lastResponseId, payload, response.getMetaDataMap())));
                }
            }
        }
        return true;
    }

    /** Asks a handler of version 4 again without streaming, to get the message and the details of its error. */
    private void failOrRepeat(Failure failure) {
        if (isRepeated
                || lastResponseId != null
                || !failure.error().getMessage().equals(HIDDEN_ERROR)) {
            throw toException(failure);
        }
        isRepeated = true;
        results.close();
        var again = new Inbox<QueryResponse>(signal);
        results = again;
        if (closed.isDone()) {
            again.close();
        }
        QueryRequest plain = ResponseShape.ask(request, false).toBuilder()
                .setMessageIdentifier(UUID.randomUUID().toString())
                .build();
        again.whenConnected(connection, link -> again.call(link, QueryServiceGrpc.getQueryMethod(), plain));
    }

    private boolean pollUpdates() {
        SubscriptionQueryResponse response = updates.poll();
        if (response == null) {
            if (updates.isExhausted()) {
                throw Errors.connectionFailed("The node has ended the subscription query. Send it again");
            }
            return false;
        }
        switch (response.getResponseCase()) {
            case UPDATE -> addUpdate(response.getUpdate());
            case COMPLETE -> hasCompleted = true;
            case COMPLETE_EXCEPTIONALLY -> {
                QueryUpdateCompleteExceptionally end = response.getCompleteExceptionally();
                throw toException(Failure.received(
                        end.getErrorCode(), end.getErrorMessage(), SerializedObject.getDefaultInstance()));
            }
            default -> {}
        }
        return true;
    }

    private void addUpdate(QueryUpdate update) {
        if (!update.getErrorCode().isEmpty()) {
            throw toException(Failure.received(update.getErrorCode(), update.getErrorMessage(), update.getPayload()));
        }
        decoded.add(new GenericSubscriptionQueryUpdateMessage(
                codec.decodeResult(update.getMessageIdentifier(), update.getPayload(), update.getMetaDataMap())));
    }

    private RuntimeException toException(Failure failure) {
        return switch (failure.code()) {
            case Errors.NO_QUERY_HANDLER ->
                new NoHandlerForQueryException(failure.error().getMessage());
            case Errors.QUERY_FAILED, Errors.QUERY_FAILED_FOR_GOOD ->
                failure.toException(QueryExecutionException.class, codec);
            default -> Errors.of(failure.error());
        };
    }
}

package myelin.axon.internal.queries;

import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.SerialTask;
import myelin.axon.internal.connection.Threads;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.wire.query.QueryRequest;
import myelin.axon.internal.wire.query.QueryUpdate;
import myelin.axon.internal.wire.query.QueryUpdateComplete;
import myelin.axon.internal.wire.query.QueryUpdateCompleteExceptionally;
import myelin.axon.internal.wire.query.SubscriptionQuery;
import myelin.axon.internal.wire.query.SubscriptionQueryResponse;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.queryhandling.QueryBus;
import org.axonframework.messaging.queryhandling.SubscriptionQueryUpdateMessage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The subscription queries that the server has announced to this instance, and whose updates it forwards. When the
 * client moves to another node, the server announces them again, and they get what was emitted in between.
 */
final class Subscribers {
    private static final Logger logger = LoggerFactory.getLogger(Subscribers.class);

    /** How many updates of one subscription can wait. The local bus ends it with an error beyond that. */
    private static final int UPDATES_MAX = 1024;
    /** How long a subscription outlives its stream. The server waits 3 s for a handler that moves. */
    private static final long ORPHAN_TIMEOUT_MS = 10_000;

    private final QueryBus local;
    private final Connections connections;
    private final Codec codec;
    private final Map<String, Subscriber> byId = new ConcurrentHashMap<>();

    Subscribers(QueryBus local, Connections connections, Codec codec) {
        this.local = local;
        this.connections = connections;
        this.codec = codec;
    }

    void add(QueryHandlerStream stream, SubscriptionQuery subscription) {
        String id = subscription.getSubscriptionIdentifier();
        Subscriber earlier = byId.get(id);
        if (earlier != null && earlier.stream != stream) {
            earlier.moveTo(stream);
            return;
        }
        remove(id);
        // The local bus wants distinct message ids, which only the subscriptions are sure to have.
        QueryRequest request = subscription.getQueryRequest().toBuilder()
                .setMessageIdentifier(id)
                .build();
        MessageStream<SubscriptionQueryUpdateMessage> updates;
        try {
            updates = local.subscribeToUpdates(QueryHandlerStream.decode(request, codec), UPDATES_MAX);
        } catch (RuntimeException e) {
            updates = MessageStream.failed(e);
        }
        var subscriber = new Subscriber(id, ResponseShape.of(request, false).hasBareStrings(), updates, stream);
        byId.put(id, subscriber);
        // On the emitting thread, which slows down an emitter that would otherwise overflow the buffer.
        updates.setCallback(subscriber.pump::run);
    }

    void remove(String id) {
        Subscriber subscriber = byId.get(id);
        if (subscriber != null) {
            subscriber.close();
        }
    }

    void streamEnded(QueryHandlerStream stream) {
        Runnable dropOrphans = () -> byId.values().stream()
                .filter(subscriber -> subscriber.stream == stream)
                .forEach(Subscriber::close);
        Threads threads = connections.threads();
        threads.timer()
                .schedule(() -> threads.callbacks().execute(dropOrphans), ORPHAN_TIMEOUT_MS, TimeUnit.MILLISECONDS);
    }

    private final class Subscriber {
        private final String id;
        private final boolean hasBareStrings;
        private final MessageStream<SubscriptionQueryUpdateMessage> updates;
        private final SerialTask pump = new SerialTask(connections.threads().callbacks(), this::pump);
        private volatile QueryHandlerStream stream;
        private volatile boolean hasSentUpdates;
        private volatile boolean mayHaveLostUpdates;
        private volatile boolean isClosed;

        Subscriber(
                String id,
                boolean hasBareStrings,
                MessageStream<SubscriptionQueryUpdateMessage> updates,
                QueryHandlerStream stream) {
            this.id = id;
            this.hasBareStrings = hasBareStrings;
            this.updates = updates;
            this.stream = stream;
        }

        /** Waits until the server has everything from the old stream, so that no update overtakes another. */
        void moveTo(QueryHandlerStream next) {
            stream.unsubscribed().whenComplete((_, lost) -> {
                mayHaveLostUpdates |= lost != null && hasSentUpdates;
                stream = next;
                pump.schedule();
            });
        }

        void close() {
            isClosed = true;
            byId.remove(id, this);
            updates.close();
        }

        private void pump() {
            try {
                while (!isClosed && stream.whileActive(this::forwardOne)) {
                    // Each update is a step of its own, so that a drain can come between two.
                }
            } catch (RuntimeException e) {
                logger.warn("Cannot send an update to a subscription query", e);
                fail(e);
            }
        }

        /** Returns whether more may be available. */
        private boolean forwardOne() {
            if (mayHaveLostUpdates) {
                fail(new MyelinException(
                        Errors.HANDLER_LOST, "The handler has reconnected, so updates may have been lost", null));
                return false;
            }
            Optional<MessageStream.Entry<SubscriptionQueryUpdateMessage>> entry = updates.next();
            if (entry.isPresent()) {
                hasSentUpdates = true;
                sendUpdate(entry.get().message());
            } else if (updates.isCompleted()) {
                updates.error().ifPresentOrElse(this::fail, this::complete);
            }
            return entry.isPresent();
        }

        private void sendUpdate(SubscriptionQueryUpdateMessage message) {
            stream.send(response()
                    .setUpdate(update().setMessageIdentifier(message.identifier())
                            .setPayload(
                                    message.payload() == null
                                            ? ResponseShape.NULL
                                            : codec.encodeResult(message, hasBareStrings))
                            .putAllMetaData(Codec.encodeMetadata(message.metadata()))));
        }

        private void complete() {
            close();
            stream.send(response().setComplete(QueryUpdateComplete.getDefaultInstance()));
        }

        /** Only an update can carry the details of an error. */
        private void fail(Throwable error) {
            close();
            Failure failure = QueryHandlerStream.toFailure(error, connections.settings(), codec);
            if (failure.hasDetails()) {
                stream.send(response()
                        .setUpdate(update().setErrorCode(failure.code())
                                .setErrorMessage(failure.error())
                                .setPayload(failure.details())));
            }
            stream.send(response()
                    .setCompleteExceptionally(QueryUpdateCompleteExceptionally.newBuilder()
                            .setClientId(connections.settings().clientId())
                            .setErrorCode(failure.code())
                            .setErrorMessage(failure.error())));
        }

        private QueryUpdate.Builder update() {
            return QueryUpdate.newBuilder()
                    .setClientId(connections.settings().clientId())
                    .setComponentName(connections.settings().componentName());
        }

        private SubscriptionQueryResponse.Builder response() {
            return SubscriptionQueryResponse.newBuilder().setSubscriptionIdentifier(id);
        }
    }
}

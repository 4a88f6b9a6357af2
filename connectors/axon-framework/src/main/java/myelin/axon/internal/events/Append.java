package myelin.axon.internal.events;

import com.google.common.util.concurrent.RateLimiter;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.UUID;
import java.util.function.BiFunction;
import myelin.axon.MyelinException;
import myelin.axon.OutcomeUnknownException;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.connection.Retry;
import myelin.axon.internal.wire.KeyedAppendRequest;
import myelin.axon.internal.wire.Receipt;
import myelin.axon.internal.wire.ReceiptsGrpc;
import myelin.axon.internal.wire.event.ConfirmationWithConsistencyMarker;
import myelin.axon.internal.wire.event.Event;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.EventWithToken;
import myelin.axon.internal.wire.event.GetEventsRequest;
import myelin.axon.internal.wire.event.ReadHighestSequenceNrRequest;
import myelin.axon.internal.wire.event.dcb.AppendEventsRequest;
import myelin.axon.internal.wire.event.dcb.AppendEventsResponse;
import myelin.axon.internal.wire.event.dcb.ConsistencyCondition;
import myelin.axon.internal.wire.event.dcb.DcbEventStoreGrpc;
import myelin.axon.internal.wire.event.dcb.TaggedEvent;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores one transaction. Every attempt carries the same idempotency key (ADR 61), so one whose outcome is unknown is
 * simply repeated: the server either stores the events, or returns the receipt of the attempt that has.
 */
final class Append {
    private static final Logger logger = LoggerFactory.getLogger(Append.class);

    /** Another attempt of the command has stored its events. */
    private static final String COMMAND_DUPLICATED = "AXONIQ-4005";
    /** Half of what the server accepts, because the clocks may differ. */
    private static final long KEY_LIFETIME_MS_MAX = 1_800_000;

    private static final RateLimiter KEYLESS_WARNINGS = RateLimiter.create(1.0 / 60);

    /** gRPC sends a unary call with one write, and the server cannot tell the difference. */
    private static final MethodDescriptor<KeyedAppendRequest, Receipt> APPEND_ONE =
            ReceiptsGrpc.getAppendMethod().toBuilder()
                    .setType(MethodDescriptor.MethodType.UNARY)
                    .build();

    /** No attempt has been stored, and none ever will be, because another append came first. */
    static final class Conflict extends RuntimeException {
        private static final long serialVersionUID = 1;

        Conflict(MyelinException cause) {
            super(null, cause, false, false);
        }
    }

    private final Connection connection;
    /** One for each event. The first also has the condition. */
    private final List<KeyedAppendRequest> requests;

    private final String firstEventId;
    private boolean mayBeStored;
    private boolean isSequenceTaken;

    private Append(Connection connection, List<KeyedAppendRequest> requests, String firstEventId) {
        this.connection = connection;
        this.requests = requests;
        this.firstEventId = firstEventId;
    }

    /** {@code condition} is null for an unconditional append. */
    static Append tagged(Connection connection, ConsistencyCondition condition, List<TaggedEvent> events) {
        var requests = new ArrayList<KeyedAppendRequest>();
        for (TaggedEvent event : events) {
            var request = KeyedAppendRequest.newBuilder().setTaggedEvent(event);
            requests.add((condition != null && requests.isEmpty() ? request.setCondition(condition) : request).build());
        }
        return new Append(connection, requests, events.getFirst().getEvent().getIdentifier());
    }

    static Append classic(Connection connection, List<Event> events) {
        var requests = events.stream()
                .map(event -> KeyedAppendRequest.newBuilder().setEvent(event).build())
                .toList();
        return new Append(connection, requests, events.getFirst().getMessageIdentifier());
    }

    /**
     * Returns where the events are stored. The receipt is a repeat only if another append has used {@code key}.
     *
     * @param key the application's idempotency key, or null for an automatic one
     * @param commandId the id under which the causing command was delivered, or the empty string
     * @throws Conflict if the condition or a sequence number has failed
     * @throws OutcomeUnknownException if the events may have been stored
     * @throws MyelinException if they have not
     */
    Receipt run(String key, String commandId) {
        Retry retry = connection.retry();
        KeyedAppendRequest first = withKey(key).setCommandId(commandId).build();
        while (true) {
            try {
                Receipt receipt = attempt(retry, (link, timeout) -> send(link, first, timeout));
                boolean isOwn = receipt.getIsRepeat() && (key == null || mayBeStored && hasOwnEvents(receipt));
                return isOwn ? receipt.toBuilder().setIsRepeat(false).build() : receipt;
            } catch (MyelinException e) {
                if (key == null && !mayBeStored && Errors.hasCode(e, Errors.RECEIPT_REFUSED, Errors.UNSUPPORTED)) {
                    return runWithoutKey(retry, e);
                }
                throwIfFinal(e);
                pause(retry, e);
            }
        }
    }

    /** A wrong clock or a full table of receipts should not stop all appends. They only cannot be settled then. */
    private Receipt runWithoutKey(Retry retry, MyelinException refusal) {
        // A new context refuses keys for a moment, which is not worth a warning.
        if (!refusal.getMessage().contains("keeps no receipts yet") && KEYLESS_WARNINGS.tryAcquire()) {
            logger.warn("Appending without an idempotency key, which the server has refused: {}", refusal.getMessage());
        }
        while (true) {
            try {
                return attempt(retry, this::sendWithoutKey);
            } catch (MyelinException e) {
                if (mayBeStored) {
                    throw new OutcomeUnknownException(firstEventId, e);
                }
                throwIfFinal(e);
                pause(retry, e);
            }
        }
    }

    private Receipt attempt(Retry retry, BiFunction<Link, Duration, Receipt> send) {
        Link link = connection.link(retry);
        try {
            return send.apply(link, retry.timeLeft());
        } catch (MyelinException e) {
            mayBeStored |= Errors.isInconclusive(e);
            throw e;
        }
    }

    /**
     * Throws if the failure proves that no attempt is or will be stored. The server looks for a receipt before it
     * checks anything else, and a condition or a generation that has failed once fails for good.
     */
    private void throwIfFinal(MyelinException failure) {
        if (Errors.isConditionFailure(failure)) {
            throw new Conflict(failure);
        }
        if (Errors.hasCode(failure, Errors.INVALID_SEQUENCE)) {
            // The other append may not be committed yet. Once it is, one more attempt finds any receipt.
            if (!mayBeStored || isSequenceTaken) {
                throw new Conflict(failure);
            }
            isSequenceTaken = isSequenceTaken();
        } else if (Errors.hasCode(failure, Errors.GENERATION_ENDED, COMMAND_DUPLICATED)) {
            throw failure;
        }
    }

    private void pause(Retry retry, MyelinException failure) {
        if (!mayBeStored) {
            retry.after(failure);
            return;
        }
        try {
            if (Errors.isInconclusive(failure) || Errors.hasCode(failure, Errors.OVERLOADED, Errors.INVALID_SEQUENCE)) {
                retry.pauseOrThrow(failure);
            } else {
                retry.after(failure);
            }
        } catch (MyelinException e) {
            throw new OutcomeUnknownException(firstEventId, e);
        }
    }

    private KeyedAppendRequest.Builder withKey(String key) {
        // Another run of a command handler may decide other events.
        var request = requests.getFirst().toBuilder().setEventsMayDiffer(true);
        if (key != null) {
            return request.setKey(key);
        }
        long lifetimeMs = Math.clamp(2 * connection.settings().retryTimeout().toMillis(), 10_000, KEY_LIFETIME_MS_MAX);
        return request.setKey(UUID.randomUUID().toString()).setExpiresAt(System.currentTimeMillis() + lifetimeMs);
    }

    private Receipt send(Link link, KeyedAppendRequest first, Duration timeout) {
        var inbox = new Inbox<Receipt>();
        var call = inbox.open(link, requests.size() == 1 ? APPEND_ONE : ReceiptsGrpc.getAppendMethod());
        call.send(first);
        requests.subList(1, requests.size()).forEach(call::send);
        call.halfClose();
        return inbox.takeOnly(timeout);
    }

    private Receipt sendWithoutKey(Link link, Duration timeout) {
        if (requests.getFirst().hasEvent()) {
            var inbox = new Inbox<ConfirmationWithConsistencyMarker>();
            var call = inbox.open(link, EventStoreGrpc.getAppendEventMethod());
            requests.forEach(request -> call.send(request.getEvent()));
            call.halfClose();
            inbox.takeOnly(timeout);
            return Receipt.getDefaultInstance();
        }
        var inbox = new Inbox<AppendEventsResponse>();
        var call = inbox.open(link, DcbEventStoreGrpc.getAppendMethod());
        for (KeyedAppendRequest request : requests) {
            var plain = AppendEventsRequest.newBuilder().addEvent(request.getTaggedEvent());
            call.send((request.hasCondition() ? plain.setCondition(request.getCondition()) : plain).build());
        }
        call.halfClose();
        return Receipt.newBuilder()
                .setFirstToken(inbox.takeOnly(timeout).getSequenceOfTheFirstEvent())
                .setCount(requests.size())
                .build();
    }

    /** Returns whether a stored event has the first sequence number of one of the aggregates, or false if in doubt. */
    private boolean isSequenceTaken() {
        var firstNumbers = new HashMap<String, Long>();
        requests.forEach(request -> firstNumbers.putIfAbsent(
                request.getEvent().getAggregateIdentifier(), request.getEvent().getAggregateSequenceNumber()));
        firstNumbers.remove("");
        try {
            return firstNumbers.entrySet().stream()
                    .anyMatch(first -> highestNumber(first.getKey()) >= first.getValue());
        } catch (MyelinException _) {
            return false;
        }
    }

    private long highestNumber(String aggregateId) {
        var request = ReadHighestSequenceNrRequest.newBuilder().setAggregateId(aggregateId);
        return connection
                .call(EventStoreGrpc.getReadHighestSequenceNrMethod(), request.build())
                .getToSequenceNr();
    }

    /** Tells an attempt of this append from another run of the command. Both kinds of context serve this rpc. */
    private boolean hasOwnEvents(Receipt receipt) {
        var read = new ResumingRead<EventWithToken>(connection) {
            @Override
            Inbox<EventWithToken> open(Link link) {
                var inbox = new Inbox<EventWithToken>();
                inbox.open(link, EventStoreGrpc.getListEventsMethod())
                        .send(GetEventsRequest.newBuilder()
                                .setTrackingToken(receipt.getFirstToken())
                                .setNumberOfPermits(1)
                                .build());
                return inbox;
            }
        };
        try {
            EventWithToken first = read.take();
            return first != null && first.getEvent().getMessageIdentifier().equals(firstEventId);
        } catch (MyelinException _) {
            // The request has taken effect in any case, which is all that a repeat claims.
            return false;
        } finally {
            read.close();
        }
    }
}

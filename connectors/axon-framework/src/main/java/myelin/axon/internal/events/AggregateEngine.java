package myelin.axon.internal.events;

import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import myelin.axon.internal.connection.Call;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.PolledStream;
import myelin.axon.internal.wire.ScheduledEvent;
import myelin.axon.internal.wire.SerializedObject;
import myelin.axon.internal.wire.event.Event;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.EventWithToken;
import myelin.axon.internal.wire.event.GetAggregateEventsRequest;
import myelin.axon.internal.wire.event.GetAggregateSnapshotsRequest;
import myelin.axon.internal.wire.event.GetEventsRequest;
import org.axonframework.eventsourcing.eventstore.AggregateBasedConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.AggregateBasedEventStorageEngineUtils;
import org.axonframework.eventsourcing.eventstore.AggregateSequenceNumberPosition;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.AppendEventsTransactionRejectedException;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.Context;
import org.axonframework.messaging.core.LegacyResources;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.SimpleEntry;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.Tag;

/**
 * Stores events by aggregate and sequence number (EventStore), as Axon Framework 4 does. An event's only tag is its
 * aggregate: the key is the type, and the value the identifier. A token is the position of the last event.
 */
final class AggregateEngine extends Engine {
    AggregateEngine(Connections connections, String context, Codec codec) {
        super(connections, context, codec);
    }

    @Override
    public MessageStream<EventMessage> source(SourcingCondition condition) {
        try {
            long from = AggregateSequenceNumberPosition.toSequenceNumber(Framework.startOf(condition));
            var source = new AggregateSource(connection(), condition.criteria(), from);
            var hasEnded = new AtomicBoolean();
            return PolledStream.blocking(
                    () -> {
                        if (hasEnded.get()) {
                            return null;
                        }
                        Event event = source.next();
                        hasEnded.set(event == null);
                        return event == null ? terminalEntry(source.marker()) : toEntry(event, Context.empty());
                    },
                    source::close);
        } catch (RuntimeException e) {
            return MessageStream.failed(e);
        }
    }

    /** A snapshot of version 4 has no revision unless its class has one, so the framework ignores it. */
    @Override
    public StoredSnapshot loadSnapshot(QualifiedName name, String id) {
        var request = GetAggregateSnapshotsRequest.newBuilder()
                .setAggregateId(id)
                .setMaxSequence(Long.MAX_VALUE)
                .setMaxResults(1);
        List<Event> newest = connection().list(EventStoreGrpc.getListAggregateSnapshotsMethod(), request.build());
        Event snapshot = newest.isEmpty() ? null : newest.getFirst();
        if (snapshot == null || !snapshot.getPayload().getType().equals(name.name())) {
            return null;
        }
        return new StoredSnapshot(
                new AggregateBasedConsistencyMarker(id, snapshot.getAggregateSequenceNumber()).position(),
                snapshot.getPayload().getRevision(),
                snapshot.getPayload().getData().toByteArray(),
                Instant.ofEpochMilli(snapshot.getTimestamp()),
                Codec.decodeMetadata(snapshot.getMetaDataMap()));
    }

    /** Version 4 rejects the snapshot for its revision, but only if it has the aggregate type of the events. */
    @Override
    public void storeSnapshot(QualifiedName name, String id, StoredSnapshot snapshot) {
        long sequence = AggregateSequenceNumberPosition.toSequenceNumber(snapshot.position()) - 1;
        var event = Event.newBuilder()
                .setMessageIdentifier(UUID.randomUUID().toString())
                .setAggregateType(findAggregateType(id, sequence).orElse(name.localName()))
                .setAggregateIdentifier(id)
                .setAggregateSequenceNumber(sequence)
                .setTimestamp(snapshot.timestamp().toEpochMilli())
                .setPayload(Codec.serialized(name.name(), snapshot.version(), ByteString.copyFrom(snapshot.data())))
                .putAllMetaData(Codec.encodeMetadata(snapshot.metadata()))
                .setSnapshot(true);
        connection().call(EventStoreGrpc.getAppendSnapshotMethod(), event.build());
    }

    @Override
    Supplier<ConsistencyMarker> prepare(
            AppendCondition condition, List<TaggedEventMessage<?>> events, Decision decision) {
        AggregateBasedEventStorageEngineUtils.assertValidTags(events);
        var sequencer = AggregateBasedConsistencyMarker.from(condition).createSequencer();
        var encoded = new ArrayList<Event>();
        for (TaggedEventMessage<?> tagged : events) {
            Event.Builder event = encode(tagged.event());
            for (Tag tag : tagged.tags()) {
                event.setAggregateType(tag.key())
                        .setAggregateIdentifier(tag.value())
                        .setAggregateSequenceNumber(sequencer.incrementAndGetSequenceOf(tag.value()));
            }
            encoded.add(event.build());
        }
        var append = Append.classic(connection(), encoded);
        if (decision != null) {
            decision.willAppend(condition);
        }
        return () -> {
            try {
                if (decision == null) {
                    append.run(null, "");
                } else {
                    decision.commit(append);
                }
            } catch (Append.Conflict e) {
                throw new AppendEventsTransactionRejectedException(e.getCause().getMessage());
            }
            return sequencer.toMarker();
        };
    }

    /** It belongs to no aggregate, because its sequence number cannot be known in advance. */
    @Override
    ScheduledEvent.Builder toScheduled(TaggedEventMessage<?> event) {
        if (!event.tags().isEmpty()) {
            throw new IllegalArgumentException(
                    ("The deadline %s has a tag, but cannot join its aggregate with axon.myelin.event-storage=aggregates."
                                    + " Remove its @EventTag, and let an event handler send the aggregate a command")
                            .formatted(event.event().type().name()));
        }
        return ScheduledEvent.newBuilder()
                .setEvent(encode(event.event()).build().toByteString());
    }

    /** The rpc has no criteria, so the client applies them. HTTP/2 controls the flow, instead of permits. */
    @Override
    EventFeed.Protocol<EventWithToken> protocol(EventCriteria criteria) {
        return new EventFeed.Protocol<>(criteria) {
            @Override
            Call<?, EventWithToken> open(Inbox<EventWithToken> inbox, Link link, long from) {
                var call = inbox.open(link, EventStoreGrpc.getListEventsMethod());
                call.send(GetEventsRequest.newBuilder()
                        .setTrackingToken(from)
                        .setNumberOfPermits(Long.MAX_VALUE)
                        .setClientId(connection().settings().clientId())
                        .setComponentName(connection().settings().componentName())
                        .build());
                return call;
            }

            @Override
            long positionAfter(EventWithToken response) {
                return response.getToken() + 1;
            }

            @Override
            boolean isMatch(EventWithToken response) {
                Event event = response.getEvent();
                boolean hasTag = !event.getAggregateType().isEmpty()
                        && !event.getAggregateIdentifier().isEmpty();
                return criteria.matches(
                        Codec.nameOf(event.getPayload().getType()),
                        hasTag ? Set.of(new Tag(event.getAggregateType(), event.getAggregateIdentifier())) : Set.of());
            }

            @Override
            MessageStream.Entry<EventMessage> toEntry(EventWithToken response) {
                var token = tokenBefore(response.getToken() + 1);
                return AggregateEngine.this.toEntry(
                        response.getEvent(), Context.with(TrackingToken.RESOURCE_KEY, token));
            }
        };
    }

    @Override
    int tokenOffset() {
        return 0;
    }

    private Optional<String> findAggregateType(String id, long sequence) {
        // A maximum of 0 would mean that there is none.
        var request = GetAggregateEventsRequest.newBuilder()
                .setAggregateId(id)
                .setInitialSequence(sequence)
                .setMaxSequence(sequence + 1);
        return connection().list(EventStoreGrpc.getListAggregateEventsMethod(), request.build()).stream()
                .map(Event::getAggregateType)
                .findFirst();
    }

    private MessageStream.Entry<EventMessage> toEntry(Event event, Context context) {
        SerializedObject payload = event.getPayload();
        Message message =
                codec.decode(event.getMessageIdentifier(), payload.getType(), payload, event.getMetaDataMap());
        return new SimpleEntry<>(
                toEvent(message, event.getTimestamp()),
                event.getAggregateIdentifier().isEmpty()
                        ? context
                        : context.withResource(LegacyResources.AGGREGATE_TYPE_KEY, event.getAggregateType())
                                .withResource(LegacyResources.AGGREGATE_IDENTIFIER_KEY, event.getAggregateIdentifier())
                                .withResource(
                                        LegacyResources.AGGREGATE_SEQUENCE_NUMBER_KEY,
                                        event.getAggregateSequenceNumber()));
    }

    private Event.Builder encode(EventMessage event) {
        return Event.newBuilder()
                .setMessageIdentifier(event.identifier())
                .setTimestamp(event.timestamp().toEpochMilli())
                .setPayload(codec.encode(event))
                .putAllMetaData(Codec.encodeMetadata(event.metadata()));
    }
}

package myelin.axon.internal.events;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.time.Instant;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Call;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.framework.SourcingScope;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.PolledStream;
import myelin.axon.internal.wire.Receipt;
import myelin.axon.internal.wire.ScheduledEvent;
import myelin.axon.internal.wire.event.dcb.AddSnapshotRequest;
import myelin.axon.internal.wire.event.dcb.ConsistencyCondition;
import myelin.axon.internal.wire.event.dcb.Criterion;
import myelin.axon.internal.wire.event.dcb.DcbEventStoreGrpc;
import myelin.axon.internal.wire.event.dcb.DcbSnapshotStoreGrpc;
import myelin.axon.internal.wire.event.dcb.Event;
import myelin.axon.internal.wire.event.dcb.GetLastSnapshotRequest;
import myelin.axon.internal.wire.event.dcb.GetLastSnapshotResponse;
import myelin.axon.internal.wire.event.dcb.GetTailRequest;
import myelin.axon.internal.wire.event.dcb.SequencedEvent;
import myelin.axon.internal.wire.event.dcb.Snapshot;
import myelin.axon.internal.wire.event.dcb.StreamEventsRequest;
import myelin.axon.internal.wire.event.dcb.StreamEventsResponse;
import myelin.axon.internal.wire.event.dcb.TaggedEvent;
import myelin.axon.internal.wire.event.dcb.TagsAndNamesCriterion;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.AppendEventsTransactionRejectedException;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.GlobalIndexConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.GlobalIndexPosition;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.Context;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.SimpleEntry;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.EventCriterion;
import org.axonframework.messaging.eventstreaming.Tag;

/** Stores events by tag (DcbEventStore). A token is the position of the next event. */
final class DcbEngine extends Engine {
    /** Marks the snapshots of the framework's commercial connector, whose positions we cannot be sure of. */
    private static final String FOREIGN_SNAPSHOT = "__AxonFramework__:Position-Type";

    DcbEngine(Connections connections, String context, Codec codec) {
        super(connections, context, codec);
    }

    @Override
    public void start() {
        try {
            connection().call(DcbEventStoreGrpc.getGetTailMethod(), GetTailRequest.getDefaultInstance());
        } catch (MyelinException e) {
            if (Errors.hasCode(e, Errors.INVALID_VALUE)) {
                String advice = ". Or keep the context as it is, and set axon.myelin.event-storage=aggregates";
                throw new MyelinException(e.code(), e.getMessage() + advice, e);
            }
            // An application that only sends commands needs no right to read.
            if (!Errors.hasCode(e, Errors.TOKEN_INVALID)) {
                throw e;
            }
        }
    }

    @Override
    public MessageStream<EventMessage> source(SourcingCondition condition) {
        try {
            long from = Math.max(0, GlobalIndexPosition.toIndex(Framework.startOf(condition)));
            Decision decision = SourcingScope.current();
            EntityCache.Entity cached = decision == null || from > 0 ? null : decision.load(condition.criteria());
            if (cached != null) {
                Iterator<SequencedEvent> events = cached.events().iterator();
                return toStream(() -> events.hasNext() ? events.next() : null, cached::marker, () -> {});
            }
            var read = new DcbRead(connection(), condition.criteria(), from, null);
            return toStream(read::next, read::marker, read::close);
        } catch (RuntimeException e) {
            return MessageStream.failed(e);
        }
    }

    @Override
    public StoredSnapshot loadSnapshot(QualifiedName name, String id) {
        var request = GetLastSnapshotRequest.newBuilder().setKey(snapshotKey(name, id));
        GetLastSnapshotResponse last;
        try {
            last = connection().call(DcbSnapshotStoreGrpc.getGetLastMethod(), request.build());
        } catch (MyelinException e) {
            if (Status.fromThrowable(e).getCode() == Status.Code.NOT_FOUND) {
                return null;
            }
            throw e;
        }
        Snapshot snapshot = last.getSnapshot();
        if (snapshot.containsMetadata(FOREIGN_SNAPSHOT)) {
            return null;
        }
        return new StoredSnapshot(
                new GlobalIndexConsistencyMarker(last.getSequence() + 1).position(),
                snapshot.getVersion(),
                snapshot.getPayload().toByteArray(),
                Instant.ofEpochMilli(snapshot.getTimestamp()),
                snapshot.getMetadataMap());
    }

    /** The sequence of a snapshot is the last position that it covers. */
    @Override
    public void storeSnapshot(QualifiedName name, String id, StoredSnapshot snapshot) {
        var request = AddSnapshotRequest.newBuilder()
                .setKey(snapshotKey(name, id))
                .setSequence(GlobalIndexPosition.toIndex(snapshot.position()) - 1)
                .setPrune(true)
                .setSnapshot(Snapshot.newBuilder()
                        .setName(name.name())
                        .setVersion(snapshot.version())
                        .setPayload(ByteString.copyFrom(snapshot.data()))
                        .setTimestamp(snapshot.timestamp().toEpochMilli())
                        .putAllMetadata(Codec.textMetadata(snapshot.metadata())));
        connection().call(DcbSnapshotStoreGrpc.getAddMethod(), request.build());
    }

    @Override
    Supplier<ConsistencyMarker> prepare(
            AppendCondition condition, List<TaggedEventMessage<?>> events, Decision decision) {
        List<TaggedEvent> encoded = events.stream().map(this::encode).toList();
        String generation = decision == null ? "" : decision.willAppend(condition);
        var append = Append.tagged(connection(), encodeCondition(condition, generation), encoded);
        return () -> {
            Receipt receipt;
            try {
                receipt = decision == null ? append.run(null, "") : decision.commit(append);
            } catch (Append.Conflict _) {
                throw AppendEventsTransactionRejectedException.conflictingEventsDetected(condition.consistencyMarker());
            }
            if (decision != null) {
                decision.cacheAppended(events, encoded, receipt);
            }
            return new GlobalIndexConsistencyMarker(receipt.getFirstToken() + receipt.getCount());
        };
    }

    @Override
    ScheduledEvent.Builder toScheduled(TaggedEventMessage<?> event) {
        return ScheduledEvent.newBuilder().setTaggedEvent(encode(event).toByteString());
    }

    @Override
    EventFeed.Protocol<StreamEventsResponse> protocol(EventCriteria criteria) {
        return new EventFeed.Protocol<>(criteria) {
            @Override
            Call<?, StreamEventsResponse> open(Inbox<StreamEventsResponse> inbox, Link link, long from) {
                var call = inbox.open(link, DcbEventStoreGrpc.getStreamMethod());
                call.send(StreamEventsRequest.newBuilder()
                        .setFromSequence(from)
                        .addAllCriterion(encodeCriteria(criteria))
                        .setReportsPosition(true)
                        .build());
                call.halfClose();
                return call;
            }

            @Override
            long positionAfter(StreamEventsResponse response) {
                return response.hasEvent() ? response.getEvent().getSequence() + 1 : response.getPosition();
            }

            @Override
            boolean isMatch(StreamEventsResponse response) {
                return response.hasEvent();
            }

            @Override
            MessageStream.Entry<EventMessage> toEntry(StreamEventsResponse response) {
                return DcbEngine.this.toEntry(response.getEvent());
            }
        };
    }

    @Override
    int tokenOffset() {
        return 1;
    }

    /** An empty list matches every event. */
    static List<Criterion> encodeCriteria(EventCriteria criteria) {
        return flatten(criteria).stream()
                .map(criterion -> Criterion.newBuilder()
                        .setTagsAndNames(TagsAndNamesCriterion.newBuilder()
                                .addAllName(criterion.types().stream()
                                        .map(QualifiedName::name)
                                        .toList())
                                .addAllTag(encodeTags(criterion.tags())))
                        .build())
                .toList();
    }

    /** Returns the alternatives of {@code criteria}, or none if it matches every event. */
    static Set<EventCriterion> flatten(EventCriteria criteria) {
        // The framework drops an alternative that matches everything when it flattens. No other one matches this name.
        return criteria.matches(new QualifiedName("\0"), Set.of()) ? Set.of() : criteria.flatten();
    }

    private MessageStream<EventMessage> toStream(Supplier<SequencedEvent> next, LongSupplier marker, Runnable close) {
        var hasEnded = new AtomicBoolean();
        return PolledStream.blocking(
                () -> {
                    if (hasEnded.get()) {
                        return null;
                    }
                    SequencedEvent event = next.get();
                    hasEnded.set(event == null);
                    return event == null
                            ? terminalEntry(new GlobalIndexConsistencyMarker(marker.getAsLong()))
                            : toEntry(event);
                },
                close);
    }

    private MessageStream.Entry<EventMessage> toEntry(SequencedEvent sequenced) {
        Event event = sequenced.getEvent();
        Message message = codec.decode(
                event.getIdentifier(), event.getName(), event.getVersion(), event.getPayload(), event.getMetadataMap());
        return new SimpleEntry<>(
                toEvent(message, event.getTimestamp()),
                Context.with(TrackingToken.RESOURCE_KEY, tokenBefore(sequenced.getSequence() + 1)));
    }

    private TaggedEvent encode(TaggedEventMessage<?> tagged) {
        EventMessage event = tagged.event();
        return TaggedEvent.newBuilder()
                .setEvent(Event.newBuilder()
                        .setIdentifier(event.identifier())
                        .setTimestamp(event.timestamp().toEpochMilli())
                        .setName(event.type().name())
                        .setVersion(event.type().version())
                        .setPayload(codec.data(event))
                        .putAllMetadata(Codec.textMetadata(event.metadata())))
                .addAllTag(encodeTags(tagged.tags()))
                .build();
    }

    /** Returns null for an unconditional append. */
    private static ConsistencyCondition encodeCondition(AppendCondition condition, String generation) {
        if (condition.consistencyMarker() == ConsistencyMarker.INFINITY) {
            return null;
        }
        var encoded = ConsistencyCondition.newBuilder()
                .setConsistencyMarker(Math.max(0, GlobalIndexConsistencyMarker.position(condition.consistencyMarker())))
                .addAllCriterion(encodeCriteria(condition.criteria()));
        return (generation.isEmpty() ? encoded : encoded.setGeneration(generation)).build();
    }

    private static List<myelin.axon.internal.wire.event.dcb.Tag> encodeTags(Set<Tag> tags) {
        return tags.stream()
                .map(tag -> myelin.axon.internal.wire.event.dcb.Tag.newBuilder()
                        .setKey(ByteString.copyFromUtf8(tag.key()))
                        .setValue(ByteString.copyFromUtf8(tag.value()))
                        .build())
                .toList();
    }

    /** {@code myelin erase} recognizes a person's snapshots by a key of this form. */
    private static ByteString snapshotKey(QualifiedName name, String id) {
        return ByteString.copyFromUtf8(name.name() + "\0" + id);
    }
}

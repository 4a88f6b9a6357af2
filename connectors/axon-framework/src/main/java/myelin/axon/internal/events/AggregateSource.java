package myelin.axon.internal.events;

import java.util.List;
import java.util.Set;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.wire.event.Event;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.GetAggregateEventsRequest;
import org.axonframework.eventsourcing.eventstore.AggregateBasedConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.EventCriterion;

/** Reads the aggregates that some criteria name, one after the other (EventStore.ListAggregateEvents). */
final class AggregateSource {
    private final EventCriteria criteria;
    private final List<Read> reads;
    private int index;

    /** Throws IllegalArgumentException unless each criterion has exactly one tag. */
    AggregateSource(Connection connection, EventCriteria criteria, long from) {
        Set<EventCriterion> alternatives = DcbEngine.flatten(criteria);
        if (alternatives.isEmpty()
                || alternatives.stream().anyMatch(one -> one.tags().size() != 1)) {
            throw new IllegalArgumentException(
                    "An entity that is stored by aggregate needs exactly one tag in each criterion, but has " + criteria
                            + ". Use a DCB context for it");
        }
        this.criteria = criteria;
        reads = alternatives.stream()
                .map(one -> one.tags().iterator().next().value())
                .distinct()
                .map(id -> new Read(connection, id, from))
                .toList();
    }

    /** Returns the next event, or null at the end. */
    Event next() {
        while (index < reads.size()) {
            Read read = reads.get(index);
            Event event = read.take();
            if (event == null) {
                index++;
                continue;
            }
            read.nextSequence = event.getAggregateSequenceNumber() + 1;
            if (isWanted(event, read.id)) {
                return event;
            }
        }
        return null;
    }

    /** Returns the marker, which also covers the events whose names the criteria have left out. */
    ConsistencyMarker marker() {
        return reads.stream()
                .<ConsistencyMarker>map(read -> new AggregateBasedConsistencyMarker(read.id, read.nextSequence - 1))
                .reduce(ConsistencyMarker::upperBound)
                .orElseThrow();
    }

    void close() {
        reads.forEach(Read::close);
    }

    /** Ignores the aggregate type, because the identifier alone defines an aggregate. */
    private boolean isWanted(Event event, String id) {
        QualifiedName name = Codec.nameOf(event.getPayload().getType());
        return criteria.flatten().stream()
                .filter(one -> one.tags().iterator().next().value().equals(id))
                .anyMatch(one -> one.types().isEmpty() || one.types().contains(name));
    }

    private static final class Read extends ResumingRead<Event> {
        private final String id;
        private long nextSequence;

        Read(Connection connection, String id, long from) {
            super(connection);
            this.id = id;
            nextSequence = from;
        }

        @Override
        Inbox<Event> open(Link link) {
            var request =
                    GetAggregateEventsRequest.newBuilder().setAggregateId(id).setInitialSequence(nextSequence);
            return new Inbox<Event>().call(link, EventStoreGrpc.getListAggregateEventsMethod(), request.build());
        }
    }
}

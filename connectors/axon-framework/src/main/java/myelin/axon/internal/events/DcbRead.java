package myelin.axon.internal.events;

import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.wire.event.dcb.DcbEventStoreGrpc;
import myelin.axon.internal.wire.event.dcb.SequencedEvent;
import myelin.axon.internal.wire.event.dcb.SourceEventsRequest;
import myelin.axon.internal.wire.event.dcb.SourceEventsResponse;
import org.axonframework.messaging.eventstreaming.EventCriteria;

/** Reads the events that match some criteria, and then the marker (DcbEventStore.Source). */
final class DcbRead extends ResumingRead<SourceEventsResponse> {
    private final SourceEventsRequest.Builder request = SourceEventsRequest.newBuilder();
    private SourceEventsResponse last;

    /** A read with a {@code generation} fails with AXONIQ-2021 if it has ended. An empty one only asks for one. */
    DcbRead(Connection connection, EventCriteria criteria, long from, String generation) {
        super(connection);
        request.setFromSequence(from).addAllCriterion(DcbEngine.encodeCriteria(criteria));
        if (generation != null) {
            request.setGeneration(generation);
        }
    }

    /** Returns the next event, or null once the marker has arrived. */
    SequencedEvent next() {
        last = take();
        if (last == null) {
            throw Errors.responseMissing();
        }
        if (!last.hasEvent()) {
            finish();
            return null;
        }
        request.setFromSequence(last.getEvent().getSequence() + 1);
        return last.getEvent();
    }

    long marker() {
        return last.getConsistencyMarker();
    }

    /** Returns the generation that came with the marker. It is empty if the events must not be cached. */
    String generation() {
        return last.getGeneration();
    }

    @Override
    Inbox<SourceEventsResponse> open(Link link) {
        return new Inbox<SourceEventsResponse>().call(link, DcbEventStoreGrpc.getSourceMethod(), request.build());
    }
}

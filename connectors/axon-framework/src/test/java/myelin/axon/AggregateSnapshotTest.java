package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.Map;
import myelin.axon.internal.events.Engine;
import myelin.axon.internal.events.StoredSnapshot;
import myelin.axon.internal.wire.event.Event;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.GetAggregateSnapshotsRequest;
import myelin.axon.support.Courses;
import myelin.axon.support.Instance;
import myelin.axon.support.NodeTest;
import org.axonframework.eventsourcing.eventstore.AggregateBasedConsistencyMarker;
import org.axonframework.messaging.core.QualifiedName;
import org.junit.jupiter.api.Test;

class AggregateSnapshotTest extends NodeTest {
    AggregateSnapshotTest() {
        super(EventStorage.AGGREGATES);
    }

    /** Version 4 would otherwise load its aggregate from that snapshot. */
    @Test
    void aSnapshotHasTheAggregateTypeOfItsEventsWhateverTheEntityIsCalled() {
        Instance instance = startCaller(myelin.settings());
        instance.publish(new Courses.Renamed("logic"), new Courses.Renamed("logic"));
        var position = new AggregateBasedConsistencyMarker("logic", 1).position();
        var snapshot = new StoredSnapshot(position, "1", new byte[1], Instant.now(), Map.of());

        instance.get(Engine.class).storeSnapshot(new QualifiedName("school.Lecture"), "logic", snapshot);

        var request = GetAggregateSnapshotsRequest.newBuilder()
                .setAggregateId("logic")
                .setMaxSequence(Long.MAX_VALUE)
                .setMaxResults(1);
        assertThat(list(EventStoreGrpc.getListAggregateSnapshotsMethod(), request.build()))
                .extracting(Event::getAggregateType)
                .containsExactly("course");
    }
}

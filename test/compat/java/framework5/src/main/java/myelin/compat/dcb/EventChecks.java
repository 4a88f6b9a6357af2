package myelin.compat.dcb;

import static myelin.compat.dcb.Messages.*;
import static org.junit.jupiter.api.Assertions.*;

import io.axoniq.axonserver.connector.ResultStream;
import io.axoniq.axonserver.connector.event.DcbEventChannel;
import io.axoniq.axonserver.grpc.event.dcb.*;
import io.grpc.Status;
import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Tests DcbEventStore and DcbEventScheduler through the connector. Each test starts with an empty context. */
class EventChecks {

    private final DcbEventChannel store = Suites.newContext().dcbEventChannel();

    @Test
    void anEmptyContextIsAtZero() throws Exception {
        assertEquals(0, head());
        assertEquals(0, store.tail().join().getSequence());
        assertEquals(0, sequenceAt(5));
        assertEquals("marker 0", sourced(0));
    }

    @Test
    void anAppendReturnsFirstSequenceSizeAndMarker() {
        store.append(event("A")).join();
        var answer = store.append(event("A"), event("B")).join();
        assertEquals(1, answer.getSequenceOfTheFirstEvent());
        assertEquals(2, answer.getTransactionSize());
        assertEquals(3, answer.getConsistencyMarker());
        assertEquals(3, head());
        assertEquals(0, store.tail().join().getSequence());
    }

    @Test
    void eventsComeBackAsAppendedAndTheirTagsAreASet() throws Exception {
        var event = event("A", "a=1", "a=2", "a=1");
        store.append(event).join();
        assertEquals(event.getEvent(), source(0).getFirst().getEvent().getEvent());
        assertEquals(tags("a=1", "a=2"), store.tagsFor(0).join().getTagList());
        assertEquals("0, marker 1", sourced(0, having("a=1")));
    }

    @Test
    void aTransactionIsStoredOnlyOnCommit() throws Exception {
        store.startTransaction().append(event("A")).rollback();
        var open = store.startTransaction(unless(0)).append(event("B")).append(event("B"));
        assertEquals(0, head());
        open.commit().join();
        assertEquals("0, 1, marker 2", sourced(0, named(List.of("B"))));
    }

    @Test
    void criteriaSelectByAllTagsAndAnyName() throws Exception {
        store.append(event("A", "a=1"), event("B", "a=1", "b=1"), event("C", "b=1"), event("a")).join();
        assertEquals("0, 1, marker 4", sourced(0, having("a=1")));
        assertEquals("1, marker 4", sourced(0, having("a=1", "b=1")));
        assertEquals("0, 2, marker 4", sourced(0, named(List.of("A", "C"))));
        assertEquals("2, marker 4", sourced(0, named(List.of("A", "C"), "b=1")));
        assertEquals("0, 1, 2, marker 4", sourced(0, having("a=1"), having("b=1")));
        assertEquals("marker 4", sourced(0, having("a=2")));
        assertEquals("0, 1, 2, 3, marker 4", sourced(0));
    }

    @Test
    void sourceStartsAtAnySequence() throws Exception {
        store.append(event("A"), event("A")).join();
        assertEquals("0, 1, marker 2", sourced(Long.MIN_VALUE));
        assertEquals("1, marker 2", sourced(1));
        assertEquals("marker 2", sourced(2));
        assertEquals("marker 2", sourced(Long.MAX_VALUE));
    }

    @Test
    void aMatchAtOrAfterTheMarkerViolatesTheCondition() {
        var event = event("A", "a=1");
        store.append(unless(0, having("a=1")), event).join();
        for (var condition : List.of(unless(0, having("a=1")), unless(-1, having("a=1")), unless(Long.MIN_VALUE))) {
            Status status = failureOf(store.append(condition, event));
            assertEquals(Status.Code.CANCELLED, status.getCode());
            assertEquals("io.axoniq.axonserver.eventstore.api.ConsistencyConditionException: Consistency condition is not met.",
                    status.getDescription());
        }
        for (var condition : List.of(unless(1, having("a=1")), unless(-1, having("a=2")), unless(Long.MAX_VALUE))) {
            store.append(condition, event).join();
        }
        assertEquals(4, head());
    }

    @Test
    void exactlyTheAcceptedConcurrentAppendsAreStored() throws Exception {
        Set<Event> accepted = ConcurrentHashMap.newKeySet();
        try (var threads = Executors.newFixedThreadPool(16)) {
            for (int i = 0; i < 1000; i++) {
                String tag = "seat=" + i / 10;
                var event = event("A", tag);
                threads.submit(() -> store.append(unless(0, having(tag)), event).thenRun(() -> accepted.add(event.getEvent())).join());
            }
        }
        assertEquals(100, head());
        assertEquals(accepted, source(0).stream().filter(SourceEventsResponse::hasEvent)
                .map(found -> found.getEvent().getEvent()).collect(Collectors.toSet()));
    }

    @Test
    void streamsDeliverStoredAndThenNewMatches() throws Exception {
        var early = stream(-1);
        store.append(event("A", "a=1"), event("A"), event("A", "a=1")).join();
        var filtered = stream(1, having("a=1"));
        var atHead = stream(3);
        assertEquals(2, next(filtered).getSequence());
        store.append(event("A"), event("A", "a=1")).join();
        assertEquals(4, next(filtered).getSequence());
        assertEquals(3, next(atHead).getSequence());
        for (int i = 0; i < 5; i++) {
            assertEquals(i, next(early).getSequence());
        }
        assertFalse(early.isClosed());
    }

    @Test
    void anInstantBetweenTwoEventsResolvesToTheEarlierOne() {
        for (long at : List.of(10L, 20L, 20L, 30L)) {
            store.append(TaggedEvent.newBuilder().setEvent(Event.newBuilder().setTimestamp(at)).build()).join();
        }
        Map.of(5, 0, 10, 0, 15, 0, 20, 1, 25, 2, 30, 3, 31, 4).forEach((at, sequence) -> assertEquals((long) sequence, sequenceAt(at)));
    }

    @Test
    void anAddedTagTakesEffectImmediately() throws Exception {
        store.append(event("A", "a=1")).join();
        store.addTags(0, tags("a=1", "b=1")).join();
        assertEquals(tags("a=1", "b=1"), store.tagsFor(0).join().getTagList());
        assertEquals("0, marker 1", sourced(0, having("a=1", "b=1")));
        assertEquals(0, next(stream(0, having("b=1"))).getSequence());
        failureOf(store.append(unless(0, having("b=1")), event("A")));
    }

    @Test
    void aRemovedTagNoLongerMatches() throws Exception {
        store.append(event("A", "a=1", "b=1")).join();
        store.removeTags(0, tags("a=1", "absent=1")).join();
        assertEquals(tags("b=1"), store.tagsFor(0).join().getTagList());
        assertEquals("marker 1", sourced(0, having("a=1")));
        store.append(unless(0, having("a=1")), event("A")).join();
    }

    @Test
    void eventsThatDoNotExistHaveNoTags() {
        for (long sequence : List.of(Long.MIN_VALUE, -1L, 0L, Long.MAX_VALUE)) {
            for (var call : List.of(store.tagsFor(sequence), store.addTags(sequence, tags("a=1")), store.removeTags(sequence, tags("a=1")))) {
                assertEquals(Status.Code.NOT_FOUND, failureOf(call).getCode());
            }
        }
    }

    @Test
    void scheduledEventsCanBeRescheduledReplacedAndCancelled() throws Exception {
        var published = stream(0, named(List.of("Kept", "New", "Old")));
        Event kept = event("Kept").getEvent();
        String cancelled = store.scheduleEvent(Duration.ofDays(1), kept).join();
        assertTrue(store.cancelSchedule(cancelled).join().getSuccess());
        assertEquals(Status.Code.INVALID_ARGUMENT, failureOf(store.reschedule(cancelled, Duration.ZERO, null)).getCode());
        store.reschedule(store.scheduleEvent(Duration.ofDays(1), kept).join(), Duration.ZERO, null).join();
        Event first = next(published).getEvent();
        assertTrue(first.getTimestamp() > 0);
        assertEquals(kept, first.toBuilder().clearTimestamp().build());
        String old = store.scheduleEvent(Duration.ofDays(1), event("Old").getEvent()).join();
        store.reschedule(old, Duration.ZERO, event("New").getEvent()).join();
        assertEquals("New", next(published).getEvent().getName());
        assertEquals(2, head());
    }

    private long head() {
        return store.head().join().getSequence();
    }

    private long sequenceAt(long instantMs) {
        return store.getSequenceAt(Instant.ofEpochMilli(instantMs)).join().getSequence();
    }

    private List<SourceEventsResponse> source(long from, Criterion... criteria) throws InterruptedException {
        return all(store.source(SourceEventsRequest.newBuilder().setFromSequence(from).addAllCriterion(List.of(criteria)).build()));
    }

    private String sourced(long from, Criterion... criteria) throws InterruptedException {
        return source(from, criteria).stream()
                .map(found -> found.hasEvent() ? "" + found.getEvent().getSequence() : "marker " + found.getConsistencyMarker())
                .collect(Collectors.joining(", "));
    }

    private ResultStream<StreamEventsResponse> stream(long from, Criterion... criteria) {
        return store.stream(StreamEventsRequest.newBuilder().setFromSequence(from).addAllCriterion(List.of(criteria)).build());
    }

    private static SequencedEvent next(ResultStream<StreamEventsResponse> stream) throws InterruptedException {
        return stream.nextIfAvailable(30, TimeUnit.SECONDS).getEvent();
    }
}

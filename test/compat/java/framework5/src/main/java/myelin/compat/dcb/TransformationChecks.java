package myelin.compat.dcb;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.*;

import com.google.protobuf.ByteString;
import io.axoniq.axonserver.connector.AxonServerConnection;
import io.axoniq.axonserver.connector.event.transformation.*;
import io.axoniq.axonserver.connector.event.transformation.EventTransformation.State;
import io.axoniq.axonserver.grpc.MetaDataValue;
import io.axoniq.axonserver.grpc.SerializedObject;
import io.axoniq.axonserver.grpc.event.Event;
import io.axoniq.axonserver.grpc.event.dcb.Criterion;
import io.axoniq.axonserver.grpc.event.dcb.SourceEventsRequest;
import io.axoniq.axonserver.grpc.event.dcb.Tag;
import io.axoniq.axonserver.grpc.event.dcb.TaggedEvent;
import io.axoniq.axonserver.grpc.event.dcb.TagsAndNamesCriterion;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.junit.jupiter.api.*;

/** Tests EventTransformationService through the connector. Each test has its own classic context. */
class TransformationChecks {

    /** More than the server reads from a stream at once. */
    private static final int COUNT = 600;
    private final AxonServerConnection connection = Suites.newContext(false);
    private final EventTransformationChannel channel = connection.eventTransformationChannel();
    private final List<Event> events = IntStream.range(0, COUNT).mapToObj(n -> event(n, "old")).collect(Collectors.toList());

    @BeforeEach
    void append() {
        connection.eventChannel().appendEvents(events.toArray(Event[]::new)).join();
    }

    @Test
    void aDeletedEventKeepsItsTokenAndHasThePayloadTypeEmpty() throws Exception {
        channel.transform("delete", appender -> appender.deleteEvent(0)).join();
        events.set(0, events.get(0).toBuilder().clearMetaData().setPayload(SerializedObject.newBuilder().setType("empty")).build());
        awaitApplied();
        channel.startCompacting().join();
        assertStored();
    }

    @Test
    void replacedEventsHaveTheNewContentAtTheSameTokens() throws Exception {
        events.replaceAll(old -> event(old.getAggregateSequenceNumber(), "new and longer"));
        channel.transform("replace", appender -> IntStream.range(0, COUNT).forEach(n -> appender.replaceEvent(n, events.get(n)))).join();
        awaitApplied();
        assertEquals(COUNT - 1, list().get(0).lastSequence());
        assertStored();
    }

    @Test
    void theActiveTransformationIsFoundAndContinuedAfterARejectedRequest() throws Exception {
        events.set(1, event(1, "first"));
        events.set(2, event(2, "second"));
        var active = channel.newTransformation("twice").join().transform(appender -> appender.replaceEvent(1, events.get(1))).join();
        assertThrows(CompletionException.class, () -> active.transform(appender -> appender.replaceEvent(3, events.get(4))).join());
        channel.activeTransformation().join().transform(appender -> appender.replaceEvent(2, events.get(2))).join().startApplying().join();
        awaitApplied();
        assertStored();
    }

    @Test
    void aCancelledTransformationChangesNothingAndTheNewestIsListedFirst() throws Exception {
        assertEquals(List.of(), list());
        var first = channel.newTransformation("first").join().transform(appender -> appender.deleteEvent(5)).join();
        assertThrows(CompletionException.class, () -> channel.newTransformation("too early").join());
        assertThrows(CompletionException.class, () -> channel.startCompacting().join());
        assertEquals(State.CANCELLED, first.cancel().join().state());
        channel.newTransformation("second").join();
        assertEquals(
                List.of("second ACTIVE -1", "first CANCELLED 0"),
                list().stream().map(each -> each.description() + " " + each.state() + " " + each.lastSequence()).toList());
        assertStored();
    }

    @Test
    void aTaggedEventIsReplacedAndKeepsItsTags() throws Exception {
        var tagged = Suites.newContext();
        var tag = Tag.newBuilder().setKey(ByteString.copyFromUtf8("customer")).setValue(ByteString.copyFromUtf8("7"));
        var joined = io.axoniq.axonserver.grpc.event.dcb.Event.newBuilder().setIdentifier("joined").setTimestamp(1000).setName("Joined");
        tagged.dcbEventChannel().append(List.of(TaggedEvent.newBuilder().setEvent(joined).addTag(tag).build())).join();
        var masked = ByteString.copyFromUtf8("masked");
        var transformations = tagged.eventTransformationChannel();
        try (var stream = tagged.eventChannel().openStream(-1, 1)) {
            var stored = stream.next().getEvent();
            var replacement = stored.toBuilder().setPayload(stored.getPayload().toBuilder().setData(masked)).build();
            transformations.transform("mask", appender -> appender.replaceEvent(0, replacement)).join();
        }
        await().atMost(60, TimeUnit.SECONDS).until(() -> transformations.transformations().join().iterator().next().state() == State.APPLIED);
        var criterion = Criterion.newBuilder().setTagsAndNames(TagsAndNamesCriterion.newBuilder().addName("Joined").addTag(tag));
        var found = Messages.all(tagged.dcbEventChannel().source(SourceEventsRequest.newBuilder().addCriterion(criterion).build()));
        assertEquals(joined.setPayload(masked).build(), found.get(0).getEvent().getEvent());
    }

    private List<EventTransformation> list() {
        return StreamSupport.stream(channel.transformations().join().spliterator(), false).toList();
    }

    private void awaitApplied() {
        await().atMost(60, TimeUnit.SECONDS).until(() -> list().get(0).state() == State.APPLIED);
    }

    private void assertStored() throws InterruptedException {
        assertEquals(events, connection.eventChannel().openAggregateStream("order").asStream().toList());
        try (var stream = connection.eventChannel().openStream(-1, COUNT)) {
            for (int token = 0; token < COUNT; token++) {
                var next = stream.nextIfAvailable(60, TimeUnit.SECONDS);
                assertEquals(token, next.getToken());
                assertEquals(events.get(token), next.getEvent());
            }
        }
    }

    private static Event event(long sequence, String text) {
        return Event.newBuilder()
                .setMessageIdentifier("event-" + sequence)
                .setAggregateIdentifier("order")
                .setAggregateType("Order")
                .setAggregateSequenceNumber(sequence)
                .setTimestamp(1000)
                .setPayload(SerializedObject.newBuilder().setType("Noted").setRevision("1").setData(ByteString.copyFromUtf8(text)))
                .putMetaData("by", MetaDataValue.newBuilder().setTextValue(text).build())
                .build();
    }
}

package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.IntStream;
import myelin.axon.internal.events.EntityCache;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.wire.ListSchedulesRequest;
import myelin.axon.internal.wire.SchedulesGrpc;
import myelin.axon.internal.wire.event.ApplyTransformationRequest;
import myelin.axon.internal.wire.event.Event;
import myelin.axon.internal.wire.event.EventTransformationServiceGrpc;
import myelin.axon.internal.wire.event.StartTransformationRequest;
import myelin.axon.internal.wire.event.TransformRequest;
import myelin.axon.internal.wire.event.TransformationId;
import myelin.axon.internal.wire.event.TransformationState;
import myelin.axon.internal.wire.event.TransformedEvent;
import myelin.axon.internal.wire.event.dcb.AddTagsRequest;
import myelin.axon.internal.wire.event.dcb.DcbEventStoreGrpc;
import myelin.axon.internal.wire.event.dcb.SourceEventsRequest;
import myelin.axon.internal.wire.event.dcb.Tag;
import myelin.axon.junit.MyelinExtension;
import myelin.axon.support.Courses.Enrol;
import myelin.axon.support.Courses.Enrolled;
import myelin.axon.support.Courses.Renamed;
import myelin.axon.support.Instance;
import myelin.axon.support.NetworkProxy;
import myelin.axon.support.NodeTest;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.modelling.ConcurrencyException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EntityCacheTest extends NodeTest {
    @RegisterExtension
    final MyelinExtension second = new MyelinExtension();

    private NetworkProxy proxy;
    private Instance other;

    @BeforeEach
    void startOtherInstance() {
        proxy = startProxy();
        other = startCaller(myelin.settings());
        // A new context issues no generation for a moment.
        var request = SourceEventsRequest.newBuilder().setGeneration("").build();
        eventually()
                .until(() -> list(DcbEventStoreGrpc.getSourceMethod(), request)
                        .getLast()
                        .hasGeneration());
    }

    @Test
    void aCommandOnACachedEntityMakesOneCall() {
        Instance instance = startCaching(proxy.settings());
        instance.enrol("maths", "ada");
        other.publish(new Enrolled("art", "bob"));
        assertThat(proxy.callsDuring(
                        () -> assertThat(instance.enrol("maths", "bob")).isEqualTo(2)))
                .isEqualTo(1);
        assertThat(proxy.callsDuring(
                        () -> assertThat(instance.enrol("maths", "cat")).isEqualTo(3)))
                .isEqualTo(1);
        assertThat(instance.courses().threads)
                .containsExactly(Thread.currentThread().getName());
    }

    @Test
    void aStaleDecisionIsMadeAgainAfterAConflict() {
        Instance instance = startCaching(proxy.settings());
        instance.enrol("maths", "ada");
        other.publish(new Enrolled("maths", "bob"));
        assertThat(instance.enrol("maths", "cat")).isEqualTo(3);
        other.publish(new Renamed("maths"));
        assertThatThrownBy(() -> instance.enrol("maths", "dan")).hasMessage("The course is full");
        assertThat(storedEvents()).isEqualTo(4);
    }

    @Test
    void aConflictOfAFreshDecisionReachesTheCaller() {
        Instance instance = startCaching(proxy.settings());
        instance.enrol("maths", "ada");
        instance.courses().whileDeciding = (command, context) -> other.publish(new Renamed("maths"));
        assertThatThrownBy(() -> instance.enrol("maths", "bob")).isInstanceOf(ConcurrencyException.class);
        assertThat(instance.courses().runs).hasValue(3);
    }

    @Test
    void aRejectionOrADecisionWithoutEventsIsCheckedAgainstTheStore() {
        Instance instance = startCaching(proxy.settings());
        List.of("ada", "bob", "cat").forEach(student -> instance.enrol("maths", student));
        assertThat(proxy.callsDuring(() -> instance.enrol("maths", "ada"))).isEqualTo(1);
        assertThat(instance.courses().runs).as("nothing new, so no second run").hasValue(4);

        other.publish(new Enrolled("maths", "dan"));
        assertThat(instance.enrol("maths", "dan"))
                .as("not the rejection from the cache")
                .isEqualTo(4);

        other.publish(new Renamed("maths"));
        instance.courses().runs.set(0);
        instance.enrol("maths", "ada");
        assertThat(instance.courses().runs).hasValue(2);
    }

    @Test
    void aChangeOfTagsEndsTheCache() {
        Instance instance = startCaching(proxy.settings());
        other.publish(new Enrolled("art", "bob"));
        instance.enrol("maths", "ada");
        var tag = Tag.newBuilder().setKey(ByteString.copyFromUtf8("course")).setValue(ByteString.copyFromUtf8("maths"));
        operator()
                .call(
                        DcbEventStoreGrpc.getAddTagsMethod(),
                        AddTagsRequest.newBuilder().addTag(tag).build());
        assertThat(instance.enrol("maths", "cat")).isEqualTo(3);
    }

    @ParameterizedTest(name = "{0} students")
    @ValueSource(ints = {2, 3})
    void anErasureEndsTheCacheWhetherTheDecisionAppendsOrRejects(int students) {
        Instance instance = startCaching(proxy.settings());
        IntStream.range(0, students).forEach(i -> instance.enrol("maths", "student-" + i));
        replaceFirstEvent(new Enrolled("maths", "erased"));
        assertThat(instance.enrol("maths", "erased")).isEqualTo(1);
        assertThat(storedEvents()).isEqualTo(students);
    }

    @Test
    void aStaleDecisionSchedulesNoDeadline() {
        Instance instance = startCaching(proxy.settings());
        instance.enrol("maths", "ada");
        other.publish(new Enrolled("maths", "bob"), new Enrolled("maths", "cat"));
        instance.courses().whileDeciding = (command, context) ->
                instance.get(Deadlines.class).schedule("pay", Duration.ofHours(1), new Renamed("maths"), context);
        assertThatThrownBy(() -> instance.enrol("maths", "dan")).hasMessage("The course is full");
        assertThat(list(SchedulesGrpc.getListMethod(), ListSchedulesRequest.getDefaultInstance()))
                .isEmpty();
    }

    @Test
    void aRunThatIsRolledBackPublishesNothingToAnotherContext() {
        Instance instance = startCaching(proxy.settings());
        EventStore audit = instance.get(Myelin.class)
                .eventStore(second.settings().get("axon.axonserver.context"), EventStorage.DCB);
        instance.enrol("maths", "ada");
        other.publish(new Renamed("maths"));
        instance.courses().whileDeciding = (command, context) -> audit.publish(context, Instance.messages("audited"));
        for (String student : List.of("bob", "cat")) {
            outcomeOf(instance.send(new Enrol("maths", student), Idempotency.key("k"))
                    .getResultMessage());
        }
        assertThat(instance.courses().runs)
                .as("one was stale, and one a duplicate")
                .hasValue(4);
        assertThat(outcomeOf(audit.latestToken(null)).position()).hasValue(1);
    }

    @Test
    void aDuplicateIsRecognizedOnACachedEntity() {
        Instance instance = startCaching(proxy.settings());
        for (String student : List.of("ada", "bob")) {
            outcomeOf(instance.send(new Enrol("maths", student), Idempotency.key("k"))
                    .getResultMessage());
        }
        assertThat(instance.enrol("maths", "cat")).isEqualTo(2);
    }

    @Test
    void concurrentInstancesNeverOverbook() {
        List<Instance> instances = List.of(startCaching(myelin.settings()), startCaching(myelin.settings()));
        var seats = new ConcurrentLinkedQueue<String>();
        IntStream.range(0, 8)
                .mapToObj(thread -> inBackground(() -> {
                    for (int course = 0; course < 40; course++) {
                        try {
                            seats.add(course + "/" + instances.get(thread % 2).enrol("c" + course, "s" + thread));
                        } catch (ConcurrencyException e) {
                            course--;
                        } catch (CommandExecutionException e) {
                            assertThat(e).hasMessage("The course is full");
                        }
                    }
                    return null;
                }))
                .toList()
                .forEach(CompletableFuture::join);
        assertThat(seats).hasSize(120).doesNotHaveDuplicates();
        assertThat(storedEvents()).isEqualTo(120);
    }

    @Test
    void theCacheIsBoundedInBytes() {
        Instance instance = startCaching(proxy.settings().with("axon.myelin.entity-cache.size", "32KB"));
        IntStream.range(0, 100).forEach(i -> instance.enrol("course-" + i, "ada"));
        assertThat(instance.get(EntityCache.class).bytes()).isBetween(16L << 10, 32L << 10);
        assertThat(proxy.callsDuring(() -> instance.enrol("course-0", "bob"))).isEqualTo(2);

        instance.enrol("large", "x".repeat(5000));
        assertThat(proxy.callsDuring(
                        () -> assertThat(instance.enrol("large", "bob")).isEqualTo(2)))
                .isEqualTo(2);
    }

    @Test
    void anIdleApplicationForgetsItsEntities() {
        Instance instance = startCaching(proxy.settings().with("axon.myelin.entity-cache.max-age", "1s"));
        instance.enrol("maths", "ada");
        eventually().until(() -> instance.get(EntityCache.class).bytes() == 0);
        assertThat(proxy.callsDuring(() -> instance.enrol("maths", "bob"))).isEqualTo(2);
    }

    private Instance startCaching(MyelinSettings settings) {
        String size = "axon.myelin.entity-cache.size";
        return startHandler(settings.with("axon.myelin.local-commands", true)
                .with(size, Objects.requireNonNullElse(settings.get(size), "1MB")));
    }

    private void replaceFirstEvent(Enrolled replacement) {
        var original = list(DcbEventStoreGrpc.getSourceMethod(), SourceEventsRequest.getDefaultInstance())
                .getFirst()
                .getEvent()
                .getEvent();
        var event = Event.newBuilder()
                .setMessageIdentifier(original.getIdentifier())
                .setTimestamp(original.getTimestamp())
                .setPayload(new Codec(other.get(EventConverter.class))
                        .encode(Instance.messages(replacement).getFirst()));
        TransformationId id = operator()
                .call(
                        EventTransformationServiceGrpc.getStartTransformationMethod(),
                        StartTransformationRequest.getDefaultInstance());
        list(
                EventTransformationServiceGrpc.getTransformEventsMethod(),
                TransformRequest.newBuilder()
                        .setTransformationId(id)
                        .setReplaceEvent(TransformedEvent.newBuilder().setEvent(event))
                        .build());
        list(
                EventTransformationServiceGrpc.getApplyTransformationMethod(),
                ApplyTransformationRequest.newBuilder().setTransformationId(id).build());
        eventually()
                .until(() -> list(
                                        EventTransformationServiceGrpc.getTransformationsMethod(),
                                        com.google.protobuf.Empty.getDefaultInstance())
                                .getLast()
                                .getState()
                        == TransformationState.APPLIED);
    }
}

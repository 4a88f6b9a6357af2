package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import myelin.axon.internal.wire.ListSchedulesRequest;
import myelin.axon.internal.wire.ScheduledEvent;
import myelin.axon.internal.wire.SchedulesGrpc;
import myelin.axon.support.Courses.Enrolled;
import myelin.axon.support.Instance;
import myelin.axon.support.NodeTest;
import org.axonframework.messaging.commandhandling.CommandDispatchException;
import org.axonframework.messaging.core.MessageTypeResolver;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.EnumSource;

@ParameterizedClass
@EnumSource(EventStorage.class)
class DeadlineTest extends NodeTest {
    private final EventStorage storage;
    private Instance instance;
    private Deadlines deadlines;

    DeadlineTest(EventStorage storage) {
        super(storage);
        this.storage = storage;
    }

    @BeforeEach
    void startApplication() {
        instance = start(myelin.settings(), (configurer, courses) -> {
            addCommandHandlers(configurer, courses);
            addProjection(configurer, courses);
            configurer.componentRegistry(registry -> registry.registerComponent(Clock.class, any -> myelin.clock()));
        });
        deadlines = instance.get(Deadlines.class);
    }

    @Test
    void deadlinesFireInOrderAsTheClockAdvances() {
        deadlines.schedule("b", Duration.ofHours(2), enrolled("maths", "bob"), null);
        deadlines.schedule("a", Duration.ofHours(1), enrolled("maths", "ada"), null);
        deadlines.schedule("c", Duration.ofHours(4), enrolled("maths", "cat"), null);
        myelin.advance(Duration.ofMinutes(59));
        assertThat(storedEvents()).isZero();
        myelin.advance(Duration.ofMinutes(61));
        assertThat(storedEvents()).isEqualTo(2);
        eventually().until(() -> instance.students("maths").equals(List.of("ada", "bob")));
        assertThat(instance.enrol("maths", "dan"))
                .as("the course has the events with its tag")
                .isEqualTo(storage == EventStorage.DCB ? 3 : 1);
    }

    @Test
    void aKeyReplacesAndCancelsItsDeadline() {
        deadlines.schedule("a", Duration.ofHours(1), enrolled("maths", "old"), null);
        deadlines.schedule("a", Duration.ofHours(2), enrolled("maths", "new"), null);
        deadlines.schedule("b", Duration.ofHours(1), enrolled("maths", "cancelled"), null);
        deadlines.cancel("b", null);
        deadlines.cancel("unknown", null);
        myelin.advance(Duration.ofDays(1));
        assertThat(storedEvents()).isEqualTo(1);
        eventually().until(() -> instance.students("maths").equals(List.of("new")));
        assertThatThrownBy(() -> deadlines.cancel("", null)).isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void anInstantCountsByTheApplicationsClock() {
        myelin.advance(Duration.ofDays(10));
        deadlines.schedule("a", myelin.clock().instant().plus(Duration.ofHours(1)), enrolled("maths", "ada"), null);
        myelin.advance(Duration.ofMinutes(59));
        assertThat(storedEvents()).isZero();
        myelin.advance(Duration.ofMinutes(1));
        assertThat(storedEvents()).isEqualTo(1);
    }

    @Test
    void aCommandThatFailsNeitherSchedulesNorCancels() {
        deadlines.schedule("kept", Duration.ofHours(1), enrolled("art", "kept"), null);
        instance.courses().whileDeciding = (command, context) -> {
            deadlines.cancel("kept", context);
            deadlines.schedule("added", Duration.ofHours(1), enrolled("art", "added"), context);
            if (command.student().equals("bob")) {
                throw new IllegalStateException("boom");
            }
        };
        assertThatThrownBy(() -> instance.enrol("maths", "bob")).hasMessage("boom");
        assertThat(pendingTokens()).containsExactly("key:kept");
        instance.enrol("maths", "ada");
        assertThat(pendingTokens()).containsExactly("key:added");
    }

    @Test
    void noEventIsStoredIfItsDeadlineCannotBe() {
        instance.courses().whileDeciding = (command, context) ->
                deadlines.schedule("a", Duration.ofHours(1), enrolled("art", "x".repeat(5 << 20)), context);
        assertThatThrownBy(() -> instance.enrol("maths", "ada")).isInstanceOf(CommandDispatchException.class);
        assertThat(storedEvents()).isZero();
    }

    @Test
    void aTagThatWouldNotReachItsAggregateIsRefused() {
        Throwable error =
                catchThrowable(() -> deadlines.schedule("a", Duration.ZERO, new Enrolled("maths", "ada"), null));
        assertThat(error instanceof IllegalArgumentException).isEqualTo(storage == EventStorage.AGGREGATES);
    }

    /** A map has no tags. */
    private Object enrolled(String course, String student) {
        return storage == EventStorage.DCB
                ? new Enrolled(course, student)
                : new GenericEventMessage(
                        instance.get(MessageTypeResolver.class).resolveOrThrow(Enrolled.class),
                        Map.of("course", course, "student", student));
    }

    private List<String> pendingTokens() {
        return list(SchedulesGrpc.getListMethod(), ListSchedulesRequest.getDefaultInstance()).stream()
                .map(ScheduledEvent::getToken)
                .toList();
    }
}

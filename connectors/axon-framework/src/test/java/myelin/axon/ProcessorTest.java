package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.Empty;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import myelin.axon.internal.wire.admin.AdminActionResult;
import myelin.axon.internal.wire.admin.EventProcessor;
import myelin.axon.internal.wire.admin.EventProcessorAdminServiceGrpc;
import myelin.axon.internal.wire.admin.EventProcessorIdentifier;
import myelin.axon.internal.wire.admin.EventProcessorSegment;
import myelin.axon.support.Courses.Enrolled;
import myelin.axon.support.Courses.Renamed;
import myelin.axon.support.Instance;
import myelin.axon.support.NodeTest;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.EnumSource;

@ParameterizedClass
@EnumSource(EventStorage.class)
class ProcessorTest extends NodeTest {
    private Instance instance;

    ProcessorTest(EventStorage storage) {
        super(storage);
    }

    @BeforeEach
    void startProjection() {
        instance = start(myelin.settings(), NodeTest::addProjection);
        eventually().until(() -> segments().size() == 1);
    }

    @Test
    void anOperatorPausesAndStartsAProcessor() {
        instruct(EventProcessorAdminServiceGrpc.getPauseEventProcessorMethod());
        assertThat(processor().getClientInstance(0).getIsRunning()).isFalse();
        instance.publish(new Enrolled("maths", "ada"));
        instruct(EventProcessorAdminServiceGrpc.getStartEventProcessorMethod());
        eventually().until(() -> instance.courses().projected.size() == 1);
    }

    @Test
    void anOperatorSplitsAndMergesSegments() {
        instruct(EventProcessorAdminServiceGrpc.getSplitEventProcessorMethod());
        eventually().until(() -> segments().size() == 2);
        assertThat(segments()).allMatch(segment -> segment.getOnePartOf() == 2);
        instruct(EventProcessorAdminServiceGrpc.getMergeEventProcessorMethod());
        eventually().until(() -> segments().size() == 1 && segments().getFirst().getOnePartOf() == 1);
        instance.publish(new Enrolled("maths", "ada"));
        eventually().until(() -> instance.courses().projected.size() == 1);
    }

    @Test
    void aConsistentQueryNeedsNoListOfEvents() {
        requireConsistency("10s");
        instance.courses().whileProjecting = event -> Uninterruptibles.sleepUninterruptibly(Duration.ofMillis(20));
        instance.publish(new Renamed("first"), new Renamed("second"));
        for (int i = 0; i < 10; i++) {
            instance.publish(new Enrolled("course-" + i, "ada"), new Renamed("other-" + i));
            assertThat(instance.students("course-" + i)).containsExactly("ada");
        }
    }

    @Test
    void unmatchedEventsDoNotCountWhileAnEarlierOneIsBeingHandled() {
        requireConsistency("300ms");
        var release = new CountDownLatch(1);
        instance.courses().whileProjecting = event -> Uninterruptibles.awaitUninterruptibly(release);
        instance.publish(new Renamed("first"), new Enrolled("maths", "ada"), new Renamed("second"));
        try {
            assertThatThrownBy(() -> instance.students("maths")).hasMessageContaining("AXONIQ-5006");
        } finally {
            release.countDown();
        }
    }

    private void requireConsistency(String timeout) {
        setContextProperties(Map.of(
                "consistency.a.queries", "*FindStudents",
                "consistency.a.processor", "students",
                "consistency.a.timeout", timeout));
    }

    private void instruct(MethodDescriptor<EventProcessorIdentifier, AdminActionResult> method) {
        assertThat(operator()
                        .call(method, processor().getIdentifier())
                        .getResult()
                        .name())
                .isEqualTo("SUCCESS");
    }

    private List<EventProcessorSegment> segments() {
        return processor().getClientInstanceList().stream()
                .flatMap(client -> client.getClaimedSegmentList().stream())
                .toList();
    }

    private EventProcessor processor() {
        return list(EventProcessorAdminServiceGrpc.getGetAllEventProcessorsMethod(), Empty.getDefaultInstance())
                .stream()
                .filter(processor -> processor.getIdentifier().getContextName().equals(contextName()))
                .findAny()
                .orElse(EventProcessor.getDefaultInstance());
    }
}

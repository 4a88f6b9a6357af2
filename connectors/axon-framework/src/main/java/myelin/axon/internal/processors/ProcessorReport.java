package myelin.axon.internal.processors;

import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import myelin.axon.internal.events.Engine;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.wire.control.EventProcessorInfo;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.eventhandling.EventHandlingComponent;
import org.axonframework.messaging.eventhandling.processing.EventProcessor;
import org.axonframework.messaging.eventhandling.processing.streaming.StreamingEventProcessor;
import org.axonframework.messaging.eventhandling.processing.streaming.pooled.PooledStreamingEventProcessorConfiguration;
import org.axonframework.messaging.eventhandling.processing.streaming.segmenting.EventTrackerStatus;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.StreamableEventSource;

/**
 * Describes a processor to the server, which derives lag, stalls and consistent queries from that (ADR 60).
 *
 * @param engine the engine that the processor reads, or null if that is unknown
 * @param criteria the events that it reads, if there is an engine
 */
record ProcessorReport(EventProcessor processor, Engine engine, EventCriteria criteria) {
    /** {@code module} is the configuration that has built the processor. */
    static ProcessorReport of(
            EventProcessor processor, Configuration module, Function<StreamableEventSource, Engine> engineOf) {
        var pooled = module.getOptionalComponent(PooledStreamingEventProcessorConfiguration.class);
        if (pooled.isEmpty() || !(processor instanceof StreamingEventProcessor)) {
            return new ProcessorReport(processor, null, null);
        }
        Set<QualifiedName> handled = module.getComponents(EventHandlingComponent.class).values().stream()
                .flatMap(component -> component.supportedEvents().stream())
                .collect(Collectors.toSet());
        return new ProcessorReport(
                processor,
                engineOf.apply(pooled.get().eventSource()),
                pooled.get().eventCriteriaProvider().apply(handled));
    }

    /** The first call for a streaming processor reads its token store. */
    EventProcessorInfo create() {
        var info = EventProcessorInfo.newBuilder()
                .setProcessorName(processor.name())
                .setRunning(processor.isRunning())
                .setError(processor.isError());
        if (!(processor instanceof StreamingEventProcessor streaming)) {
            return info.setMode("Subscribing").build();
        }
        info.setTokenStoreIdentifier(streaming.getTokenStoreIdentifier());
        streaming.processingStatus().values().forEach(status -> info.addSegmentStatus(describe(status)));
        return info.setMode("Pooled Streaming")
                .setIsStreamingProcessor(true)
                .setActiveThreads(info.getSegmentStatusCount())
                .setAvailableThreads(Math.max(0, streaming.maxCapacity() - info.getSegmentStatusCount()))
                .build();
    }

    private EventProcessorInfo.SegmentStatus.Builder describe(EventTrackerStatus status) {
        return EventProcessorInfo.SegmentStatus.newBuilder()
                .setSegmentId(status.getSegment().getSegmentId())
                .setOnePartOf(status.getSegment().getMask() + 1)
                .setCaughtUp(status.isCaughtUp())
                .setReplaying(status.isReplaying())
                .setTokenPosition(
                        engine == null
                                ? status.getCurrentPosition().orElse(0)
                                : engine.progressOf(status.getTrackingToken(), criteria))
                .setErrorState(status.isErrorState() ? Failure.messageOf(status.getError()) : "");
    }
}

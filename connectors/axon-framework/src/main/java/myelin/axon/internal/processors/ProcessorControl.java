package myelin.axon.internal.processors;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.PlatformStream;
import myelin.axon.internal.connection.SerialTask;
import myelin.axon.internal.events.Engine;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.wire.ErrorMessage;
import myelin.axon.internal.wire.InstructionAck;
import myelin.axon.internal.wire.InstructionResult;
import myelin.axon.internal.wire.control.PlatformInboundInstruction;
import myelin.axon.internal.wire.control.PlatformOutboundInstruction;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.messaging.eventhandling.processing.EventProcessor;
import org.axonframework.messaging.eventhandling.processing.streaming.StreamingEventProcessor;
import org.axonframework.messaging.eventstreaming.StreamableEventSource;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reports the application's event processors to Myelin, and carries out what operators ask of them. */
public final class ProcessorControl {
    private static final Logger logger = LoggerFactory.getLogger(ProcessorControl.class);
    private static final long REPORT_INTERVAL_MS = 500;

    private final Connections connections;
    private final Function<StreamableEventSource, Engine> engineOf;
    private final List<Future<?>> timers = new CopyOnWriteArrayList<>();
    private volatile boolean isStopped;

    /** {@code engineOf} returns the engine behind an event source, or null if Myelin is not. */
    public ProcessorControl(Connections connections, Function<StreamableEventSource, Engine> engineOf) {
        this.connections = connections;
        this.engineOf = engineOf;
    }

    /** Each processor is reported to the context whose events it reads. */
    public void start(Configuration configuration) {
        var found = new LinkedHashMap<EventProcessor, ProcessorReport>();
        find(configuration, found);
        var byConnection = new HashMap<Connection, Map<String, Controlled>>();
        found.forEach((processor, report) -> {
            Connection connection = report.engine() == null
                    ? connections.own()
                    : report.engine().connection();
            var controlled = new Controlled(report, connection);
            var reporter = new SerialTask(connections.threads().callbacks(), () -> send(controlled));
            byConnection.computeIfAbsent(connection, _ -> new HashMap<>()).put(processor.name(), controlled);
            timers.add(connections
                    .threads()
                    .timer()
                    .scheduleWithFixedDelay(reporter::schedule, 0, REPORT_INTERVAL_MS, TimeUnit.MILLISECONDS));
        });
        byConnection.forEach((connection, processors) ->
                connection.onInstruction((stream, instruction) -> receive(stream, instruction, processors)));
    }

    public void stop() {
        isStopped = true;
        timers.forEach(timer -> timer.cancel(false));
    }

    private record Controlled(ProcessorReport report, Connection connection) {}

    /** Visits the innermost modules first, so that each processor is found with the configuration that has built it. */
    private void find(Configuration configuration, Map<EventProcessor, ProcessorReport> found) {
        configuration.getModuleConfigurations().forEach(module -> find(module, found));
        for (EventProcessor processor :
                configuration.getComponents(EventProcessor.class).values()) {
            found.computeIfAbsent(processor, _ -> ProcessorReport.of(processor, configuration, engineOf));
        }
    }

    /** Creating and sending a report is one step, so that an older one never follows a newer one. */
    private void send(Controlled controlled) {
        PlatformStream stream = controlled.connection().currentStream();
        if (stream == null || isStopped) {
            return;
        }
        ProcessorReport report = controlled.report();
        try {
            synchronized (controlled) {
                stream.send(PlatformInboundInstruction.newBuilder().setEventProcessorInfo(report.create()));
            }
        } catch (RuntimeException e) {
            // The processor logs by itself that its token store is unavailable.
            logger.debug("Cannot report processor {}", report.processor().name(), e);
        }
    }

    private void receive(PlatformStream stream, PlatformOutboundInstruction instruction, Map<String, Controlled> all) {
        String id = instruction.getInstructionId();
        if (!id.isEmpty()) {
            stream.send(PlatformInboundInstruction.newBuilder()
                    .setAck(InstructionAck.newBuilder().setInstructionId(id).setSuccess(true)));
        }
        Controlled controlled = all.get(nameIn(instruction));
        Executor executor = connections.threads().callbacks();
        CompletableFuture.supplyAsync(() -> execute(instruction, controlled), executor)
                .thenCompose(outcome -> outcome)
                .whenCompleteAsync(
                        (outcome, error) -> {
                            // The report goes first, so that whoever gets the result also sees its effect.
                            if (controlled != null) {
                                send(controlled);
                            }
                            sendResult(stream, id, outcome, error);
                        },
                        executor);
    }

    /** The outcome is {@code Boolean.FALSE} if the processor has declined. */
    private CompletableFuture<?> execute(PlatformOutboundInstruction instruction, Controlled controlled) {
        if (controlled == null || isStopped) {
            throw new IllegalStateException("This instance has no processor " + nameIn(instruction));
        }
        EventProcessor processor = controlled.report().processor();
        return switch (instruction.getRequestCase()) {
            case PAUSE_EVENT_PROCESSOR -> processor.shutdown();
            case START_EVENT_PROCESSOR -> processor.start();
            case RELEASE_SEGMENT ->
                streaming(processor)
                        .releaseSegment(instruction.getReleaseSegment().getSegmentIdentifier());
            case SPLIT_EVENT_PROCESSOR_SEGMENT ->
                streaming(processor)
                        .splitSegment(
                                instruction.getSplitEventProcessorSegment().getSegmentIdentifier());
            case MERGE_EVENT_PROCESSOR_SEGMENT ->
                streaming(processor)
                        .mergeSegment(
                                instruction.getMergeEventProcessorSegment().getSegmentIdentifier());
            default -> CompletableFuture.completedFuture(null);
        };
    }

    private void sendResult(PlatformStream stream, String id, Object outcome, Throwable error) {
        if (id.isEmpty()) {
            return;
        }
        var result = InstructionResult.newBuilder()
                .setInstructionId(id)
                .setSuccess(error == null && !Boolean.FALSE.equals(outcome));
        if (!result.getSuccess()) {
            result.setError(ErrorMessage.newBuilder()
                    .setErrorCode(Errors.INSTRUCTION_FAILED)
                    .setLocation(connections.settings().clientId())
                    .setMessage(
                            error == null
                                    ? "The processor has declined. See the application's log"
                                    : Failure.messageOf(Errors.unwrap(error))));
        }
        stream.send(PlatformInboundInstruction.newBuilder().setResult(result));
    }

    private static StreamingEventProcessor streaming(EventProcessor processor) {
        if (processor instanceof StreamingEventProcessor streaming) {
            return streaming;
        }
        throw new IllegalStateException("Processor " + processor.name() + " has no segments");
    }

    private static String nameIn(PlatformOutboundInstruction instruction) {
        return switch (instruction.getRequestCase()) {
            case PAUSE_EVENT_PROCESSOR -> instruction.getPauseEventProcessor().getProcessorName();
            case START_EVENT_PROCESSOR -> instruction.getStartEventProcessor().getProcessorName();
            case RELEASE_SEGMENT -> instruction.getReleaseSegment().getProcessorName();
            case SPLIT_EVENT_PROCESSOR_SEGMENT ->
                instruction.getSplitEventProcessorSegment().getProcessorName();
            case MERGE_EVENT_PROCESSOR_SEGMENT ->
                instruction.getMergeEventProcessorSegment().getProcessorName();
            default -> instruction.getRequestEventProcessorInfo().getProcessorName();
        };
    }
}

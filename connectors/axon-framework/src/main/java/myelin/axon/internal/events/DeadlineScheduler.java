package myelin.axon.internal.events;

import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import myelin.axon.Deadlines;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Inbox;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.connection.Retry;
import myelin.axon.internal.wire.InstructionAck;
import myelin.axon.internal.wire.ScheduledEvent;
import myelin.axon.internal.wire.SchedulesGrpc;
import myelin.axon.internal.wire.event.CancelScheduledEventRequest;
import myelin.axon.internal.wire.event.EventSchedulerGrpc;
import myelin.axon.internal.wire.event.ScheduleToken;
import org.axonframework.eventsourcing.eventstore.GenericTaggedEventMessage;
import org.axonframework.eventsourcing.eventstore.TagResolver;
import org.axonframework.messaging.core.Context;
import org.axonframework.messaging.core.MessageTypeResolver;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps deadlines as scheduled events with keys (ADR 62). */
public final class DeadlineScheduler implements Deadlines {
    private static final Logger logger = LoggerFactory.getLogger(DeadlineScheduler.class);

    private static final String TOKEN_PREFIX = "key:";
    private static final int KEY_CHARACTERS_MAX = 250;
    private static final String NOT_FOUND = "AXONIQ-2610";

    /** {@code delay} is asked again for each attempt. Both members are null for a cancellation. */
    private record Change(ScheduledEvent event, Supplier<Duration> delay) {
        static final Change CANCEL = new Change(null, null);
    }

    private final Context.ResourceKey<Map<String, Change>> changesKey =
            Context.ResourceKey.withLabel("myelinDeadlines");
    private final Engine engine;
    private final MessageTypeResolver types;
    private final TagResolver tags;
    private final Clock clock;

    public DeadlineScheduler(Engine engine, MessageTypeResolver types, TagResolver tags, Clock clock) {
        this.engine = engine;
        this.types = types;
        this.tags = tags;
        this.clock = clock;
    }

    @Override
    public void schedule(String key, Duration delay, Object event, ProcessingContext context) {
        Objects.requireNonNull(delay, "delay");
        change(key, new Change(encode(key, event), () -> delay), context);
    }

    /** The server gets a delay, so that the instant counts by a clock that a test has advanced. */
    @Override
    public void schedule(String key, Instant due, Object event, ProcessingContext context) {
        Objects.requireNonNull(due, "due");
        change(key, new Change(encode(key, event), () -> Duration.between(clock.instant(), due)), context);
    }

    @Override
    public void cancel(String key, ProcessingContext context) {
        change(key, Change.CANCEL, context);
    }

    /** Within a unit of work, only the last change of each key counts. */
    private void change(String key, Change change, ProcessingContext context) {
        if (key.isEmpty() || key.length() > KEY_CHARACTERS_MAX) {
            throw new IllegalArgumentException("The key of a deadline must have 1 to %d characters, not %d"
                    .formatted(KEY_CHARACTERS_MAX, key.length()));
        }
        if (context == null) {
            apply(key, change);
            return;
        }
        context.computeResourceIfAbsent(changesKey, () -> attach(context)).put(key, change);
        Decision decision = Decision.of(context);
        if (decision != null && change != Change.CANCEL) {
            decision.willSchedule();
        }
    }

    private Map<String, Change> attach(ProcessingContext context) {
        Map<String, Change> changes = Collections.synchronizedMap(new LinkedHashMap<>());
        context.runOn(
                CommitPhase.SCHEDULE_DEADLINES,
                _ -> changes.forEach((key, change) -> {
                    if (change != Change.CANCEL) {
                        apply(key, change);
                    }
                }));
        context.runOnAfterCommit(_ -> changes.forEach((key, change) -> {
            if (change == Change.CANCEL) {
                cancelAfterCommit(key);
            }
        }));
        return changes;
    }

    /** The work is committed, so it must not be reported as failed. The key may be personal, and is not logged. */
    private void cancelAfterCommit(String key) {
        try {
            apply(key, Change.CANCEL);
        } catch (MyelinException e) {
            logger.warn("A deadline could not be cancelled, and will fire: {}", e.getMessage());
        }
    }

    /** Both requests are idempotent by key, so they are repeated even if their outcome is unknown. */
    private void apply(String key, Change change) {
        Connection connection = engine.connection();
        for (Retry retry = connection.retry(); ; ) {
            try {
                send(connection.link(retry), key, change, retry.timeLeft());
                return;
            } catch (MyelinException e) {
                if (Errors.isInconclusive(e)) {
                    retry.pauseOrThrow(e);
                } else {
                    retry.after(e);
                }
            }
        }
    }

    private static void send(Link link, String key, Change change, Duration timeout) {
        if (change != Change.CANCEL) {
            long delayMs =
                    Math.max(0, TimeUnit.MILLISECONDS.convert(change.delay().get()));
            var request = change.event().toBuilder().setDueMs(delayMs).build();
            new Inbox<ScheduleToken>()
                    .call(link, SchedulesGrpc.getScheduleMethod(), request)
                    .takeOnly(timeout);
            return;
        }
        var request = CancelScheduledEventRequest.newBuilder().setToken(TOKEN_PREFIX + key);
        InstructionAck ack = new Inbox<InstructionAck>()
                .call(link, EventSchedulerGrpc.getCancelScheduledEventMethod(), request.build())
                .takeOnly(timeout);
        if (!ack.getSuccess() && !ack.getError().getErrorCode().equals(NOT_FOUND)) {
            throw Errors.of(ack.getError());
        }
    }

    private ScheduledEvent encode(String key, Object event) {
        EventMessage message = Objects.requireNonNull(event, "event") instanceof EventMessage given
                ? given
                : new GenericEventMessage(types.resolveOrThrow(event), event);
        return engine.toScheduled(new GenericTaggedEventMessage<>(message, tags.resolve(message)))
                .setToken(TOKEN_PREFIX + key)
                .setIsRelative(true)
                .build();
    }
}

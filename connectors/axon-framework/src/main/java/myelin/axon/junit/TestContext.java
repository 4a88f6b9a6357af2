package myelin.axon.junit;

import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import myelin.axon.EventStorage;
import myelin.axon.MyelinException;
import myelin.axon.MyelinSettings;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Retry;
import myelin.axon.internal.wire.ListSchedulesRequest;
import myelin.axon.internal.wire.ScheduledEvent;
import myelin.axon.internal.wire.SchedulesGrpc;
import myelin.axon.internal.wire.admin.ContextAdminServiceGrpc;
import myelin.axon.internal.wire.admin.ContextOverview;
import myelin.axon.internal.wire.admin.CreateContextRequest;
import myelin.axon.internal.wire.admin.DeleteContextRequest;
import myelin.axon.internal.wire.admin.GetContextRequest;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.GetLastTokenRequest;
import org.junit.jupiter.api.extension.ExtensionContext;

/** The context of one test. JUnit closes it, by either interface, depending on its version. */
@SuppressWarnings("deprecation")
final class TestContext implements AutoCloseable, ExtensionContext.Store.CloseableResource {
    /** A deadline this close may fire between the listing and the rescheduling, and would then fire twice. */
    private static final long IMMINENT_MS = 1000;

    private final String name = "test-" + UUID.randomUUID().toString().substring(0, 13);
    private final MyelinSettings node;
    private final MyelinSettings settings;
    private volatile Duration advanced = Duration.ZERO;

    /** {@code node} names an existing context, through which this one is created, in the same replication group. */
    TestContext(MyelinSettings node, EventStorage storage) {
        this.node = node;
        settings = node.withContext(name).with("axon.myelin.event-storage", storage);
        using(node, connection -> create(connection, storage));
        using(settings, TestContext::awaitCreation);
    }

    MyelinSettings settings() {
        return settings;
    }

    Clock clock() {
        InstantSource source = () -> Instant.now().plus(advanced);
        return source.withZone(ZoneOffset.UTC);
    }

    /** Nothing can change a node's clock (ADR 62), so this moves the deadlines instead, earliest first. */
    synchronized void advance(Duration duration) {
        advanced = advanced.plus(duration);
        using(settings, connection -> {
            long nowMs = System.currentTimeMillis();
            for (ScheduledEvent pending : list(connection)) {
                if (pending.getDueMs() > nowMs + IMMINENT_MS) {
                    double dueMs = Math.max(0, pending.getDueMs() - duration.toMillis());
                    connection.call(
                            SchedulesGrpc.getScheduleMethod(),
                            pending.toBuilder().setDueMs(dueMs).build());
                }
            }
            double awaitedMs = nowMs + Math.min(duration.toMillis(), IMMINENT_MS);
            Retry retry = connection.retry();
            while (list(connection).stream().anyMatch(pending -> pending.getDueMs() <= awaitedMs)) {
                retry.pauseOrThrow(Errors.connectionFailed(
                        "A deadline is due, but has not been stored. See \"myelin schedules -c " + name + "\""));
            }
        });
    }

    @Override
    public void close() {
        var request = DeleteContextRequest.newBuilder().setName(name);
        using(node, connection -> connection.list(ContextAdminServiceGrpc.getDeleteContextMethod(), request.build()));
    }

    private void create(Connection connection, EventStorage storage) {
        ContextOverview existing = connection.call(
                ContextAdminServiceGrpc.getGetContextMethod(),
                GetContextRequest.newBuilder().setName(connection.context()).build());
        var request = CreateContextRequest.newBuilder()
                .setName(name)
                .setReplicationGroupName(existing.getReplicationGroup().getName())
                .setDcbContext(storage == EventStorage.DCB);
        connection.list(ContextAdminServiceGrpc.getCreateContextMethod(), request.build());
    }

    /** The nodes learn of a new context a moment after its creation has been accepted. */
    private static void awaitCreation(Connection connection) {
        for (Retry retry = connection.retry(); ; ) {
            try {
                connection.call(EventStoreGrpc.getGetLastTokenMethod(), GetLastTokenRequest.getDefaultInstance());
                return;
            } catch (MyelinException e) {
                if (!Errors.hasCode(e, Errors.CONTEXT_NOT_FOUND)) {
                    throw e;
                }
                retry.pauseOrThrow(e);
            }
        }
    }

    private static void using(MyelinSettings settings, Consumer<Connection> work) {
        try (var connections = new Connections(Settings.parse(settings.withComponentName("junit")::get))) {
            work.accept(connections.own());
        }
    }

    private static List<ScheduledEvent> list(Connection connection) {
        return connection.list(SchedulesGrpc.getListMethod(), ListSchedulesRequest.getDefaultInstance());
    }
}

package myelin.axon.internal.connection;

import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import myelin.axon.Myelin;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Opens a connection to each context when it is first needed, and closes all of them at shutdown. */
public final class Connections implements AutoCloseable {
    private static final Logger logger = LoggerFactory.getLogger(Connections.class);

    /** A resolver that derives names from messages must not open connections without end. */
    private static final int CONTEXTS_MAX = 256;

    private final Settings settings;
    private final Threads threads = new Threads();
    private final PendingWork outbound = new PendingWork();
    private final Map<String, Connection> byContext = new ConcurrentHashMap<>();
    private boolean isClosed;
    private Long shutdownStartNanos;

    public Connections(Settings settings) {
        this.settings = settings;
    }

    public Settings settings() {
        return settings;
    }

    public Threads threads() {
        return threads;
    }

    /** Returns the commands and publications that the application's own threads have started. */
    public PendingWork outbound() {
        return outbound;
    }

    /** Returns the connection to the application's own context. */
    public Connection own() {
        return get(settings.context());
    }

    /** Returns the connection to a context, or to the application's own if {@code context} is null. */
    public Connection get(String context) {
        Connection connection = byContext.get(context == null ? settings.context() : context);
        return connection != null ? connection : open(context == null ? settings.context() : context);
    }

    public Map<String, Myelin.ConnectionState> states() {
        var states = new TreeMap<String, Myelin.ConnectionState>();
        byContext.forEach((context, connection) -> states.put(context, connection.state()));
        return states;
    }

    /** Connects to the own context. Throws at once if it is refused, and at the retry timeout if no node responds. */
    public void start() {
        for (Retry retry = own().retry(); ; ) {
            try {
                own().link(retry);
                return;
            } catch (MyelinException e) {
                retry.after(e);
            }
        }
    }

    /** Waits for {@link #outbound()}. */
    public void finishOutbound() {
        awaitDuringShutdown(outbound.whenIdle(), "the application's commands");
    }

    /** Waits for one step of the shutdown. All steps share the shutdown timeout. */
    public void awaitDuringShutdown(CompletableFuture<?> step, String description) {
        try {
            Futures.await(step, shutdownTimeLeft(), description);
        } catch (MyelinException _) {
            logger.warn("Shutting down before {} have finished. See axon.myelin.shutdown-timeout", description);
        }
    }

    @Override
    public void close() {
        synchronized (this) {
            if (isClosed) {
                return;
            }
            isClosed = true;
        }
        var leaving = byContext.values().stream().map(Connection::leave).toArray(CompletableFuture[]::new);
        awaitDuringShutdown(CompletableFuture.allOf(leaving), "the open calls");
        byContext.values().forEach(Connection::close);
        threads.close();
    }

    private synchronized Duration shutdownTimeLeft() {
        if (shutdownStartNanos == null) {
            shutdownStartNanos = System.nanoTime();
        }
        return settings.shutdownTimeout().minusNanos(System.nanoTime() - shutdownStartNanos);
    }

    private synchronized Connection open(String context) {
        if (isClosed) {
            throw Connection.closedError();
        }
        if (!byContext.containsKey(context) && byContext.size() == CONTEXTS_MAX) {
            throw new MyelinException(
                    Errors.OVERLOADED,
                    "Cannot connect to context %s, because an application may use at most %d"
                            .formatted(context, CONTEXTS_MAX),
                    null);
        }
        return byContext.computeIfAbsent(context, name -> {
            var connection = new Connection(settings, name, threads);
            connection.start();
            return connection;
        });
    }
}

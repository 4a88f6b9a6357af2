package myelin.axon.internal.messages;

import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Futures;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.connection.Retry;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the names of an application's command or query handlers subscribed, on whichever link is current. */
public final class HandlerRegistry {
    private static final Logger logger = LoggerFactory.getLogger(HandlerRegistry.class);
    private static final long REOPEN_DELAY_MS = 1000;

    private final Connections connections;
    private final String kind;
    private final Supplier<HandlerStream<?, ?>> newStream;
    private final Set<String> names = ConcurrentHashMap.newKeySet();
    /** Includes the streams that are draining. */
    private final Set<HandlerStream<?, ?>> streams = ConcurrentHashMap.newKeySet();

    private volatile boolean isStopped;
    private boolean isRunning;
    private Link link;
    private HandlerStream<?, ?> current;
    private CompletableFuture<Void> subscribed;

    /** {@code kind} is "command" or "query". */
    public HandlerRegistry(Connections connections, String kind, Supplier<HandlerStream<?, ?>> newStream) {
        this.connections = connections;
        this.kind = kind;
        this.newStream = newStream;
    }

    public boolean contains(String name) {
        return names.contains(name);
    }

    /** Returns whether the shutdown has begun, after which the server routes nothing more to this instance. */
    public boolean isStopped() {
        return isStopped;
    }

    /** After the start, it waits until the server routes the name to this instance. */
    public void add(String name) {
        synchronized (this) {
            if (!names.add(name) || !isRunning) {
                return;
            }
            if (current != null) {
                subscribed = CompletableFuture.allOf(subscribed, current.subscribe(name));
            }
        }
        awaitSubscriptions();
    }

    /** Returns once the server routes all names to this instance. Throws if it refuses, as it does without the role. */
    public void start() {
        synchronized (this) {
            isRunning = true;
        }
        connections.own().onLink(_ -> refresh());
        awaitSubscriptions();
    }

    /** Unsubscribes, and waits for the handlers that are running. */
    public void stop() {
        synchronized (this) {
            isRunning = false;
            isStopped = true;
        }
        streams.forEach(HandlerStream::drain);
        var ended = streams.stream().map(HandlerStream::ended).toArray(CompletableFuture[]::new);
        connections.awaitDuringShutdown(CompletableFuture.allOf(ended), "the " + kind + " handlers");
    }

    private void awaitSubscriptions() {
        Connection connection = connections.own();
        for (Retry retry = connection.retry(); !names.isEmpty(); ) {
            try {
                Link awaited = connection.link(retry);
                Futures.await(refresh(), retry.timeLeft(), awaited.address());
                return;
            } catch (MyelinException e) {
                retry.after(e);
            }
        }
    }

    /** Opens a stream on the current link unless it has one, and returns the outcome of its subscriptions. */
    private synchronized CompletableFuture<Void> refresh() {
        if (!isRunning || names.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        Link latest = connections.own().currentLink();
        if (latest == null) {
            return CompletableFuture.failedFuture(Errors.connectionFailed("The connection was lost"));
        }
        if (latest != link || !current.isActive()) {
            open(latest);
        }
        return subscribed;
    }

    private void open(Link latest) {
        HandlerStream<?, ?> stream = newStream.get();
        link = latest;
        current = stream;
        stream.open(latest);
        streams.add(stream);
        subscribed =
                CompletableFuture.allOf(names.stream().map(stream::subscribe).toArray(CompletableFuture[]::new));
        // The server can end a stream and keep the connection, for example when a role is withdrawn.
        stream.ended().thenAccept(reason -> {
            streams.remove(stream);
            if (!Errors.isTransient(reason)) {
                logger.warn("The {} handlers receive nothing: {}", kind, reason.getMessage());
            }
            connections.threads().timer().schedule(this::refresh, REOPEN_DELAY_MS, TimeUnit.MILLISECONDS);
        });
    }
}

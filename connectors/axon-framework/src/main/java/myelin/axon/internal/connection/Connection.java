package myelin.axon.internal.connection;

import com.google.protobuf.MessageLite;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import myelin.axon.Myelin;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.wire.control.PlatformOutboundInstruction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The client's connection to one context. A thread of its own keeps it on a working node. When a node asks the client
 * to leave, the old link serves until the new one is ready.
 */
public final class Connection {
    private static final Logger logger = LoggerFactory.getLogger(Connection.class);

    /** A search that fails for the same reason is logged again after this time. */
    private static final long LOG_INTERVAL_NANOS = TimeUnit.MINUTES.toNanos(1);
    /** A link that is lost sooner counts as a failed search, so that the next one backs off. */
    private static final long WORKING_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Settings settings;
    private final String context;
    private final Threads threads;
    private final Dialer dialer;
    private final List<Consumer<Link>> linkListeners = new CopyOnWriteArrayList<>();
    /** Includes those of the nodes that the client is still leaving. */
    private final Set<PlatformStream> streams = ConcurrentHashMap.newKeySet();

    private final Thread thread;
    private volatile BiConsumer<PlatformStream, PlatformOutboundInstruction> instructionListener = (stream, _) -> {};
    private volatile PlatformStream current;
    /** The outcome of the search that is in progress or comes next. */
    private volatile CompletableFuture<Link> search = new CompletableFuture<>();

    private volatile MyelinException lastFailure;
    private volatile boolean isClosed;
    private long loggedNanos;

    Connection(Settings settings, String context, Threads threads) {
        this.settings = settings;
        this.context = context;
        this.threads = threads;
        dialer = new Dialer(
                settings, context, threads, (stream, instruction) -> instructionListener.accept(stream, instruction));
        thread = threads.named("connection-" + context).newThread(this::run);
        // An application that only handles messages has no other thread that keeps it alive.
        thread.setDaemon(false);
    }

    public Settings settings() {
        return settings;
    }

    public String context() {
        return context;
    }

    public Threads threads() {
        return threads;
    }

    /** Starts the retry timeout of an operation. */
    public Retry retry() {
        return new Retry(settings.retryTimeout());
    }

    /** Returns the current link, or waits for one search. Use it within a retry loop. */
    public Link link(Retry retry) {
        try {
            return Futures.await(nextLink(), retry.timeLeft(), "Myelin at " + settings.servers());
        } catch (MyelinException e) {
            // An earlier search says more than the timeout of this one.
            MyelinException earlier = lastFailure;
            throw Errors.isTransient(e) && earlier != null ? earlier : e;
        }
    }

    /** Like {@link #link}, but does not block, and waits for further searches until the retry timeout. */
    public CompletableFuture<Link> whenConnected() {
        Link link = currentLink();
        return link != null ? CompletableFuture.completedFuture(link) : whenConnected(retry());
    }

    /** Returns null while there is no link. */
    public Link currentLink() {
        PlatformStream stream = currentStream();
        return stream == null ? null : stream.link();
    }

    /** Returns null while there is no link. */
    public PlatformStream currentStream() {
        PlatformStream stream = current;
        return stream == null || stream.ended().isDone() ? null : stream;
    }

    /** Makes a call that is safe to repeat, and returns its only response. */
    public <Q, R extends MessageLite> R call(MethodDescriptor<Q, R> method, Q request) {
        return retrying(method, request, inbox -> inbox.takeOnly(settings.retryTimeout()));
    }

    /** Makes a call that is safe to repeat and has few responses, and returns all of them. */
    public <Q, R extends MessageLite> List<R> list(MethodDescriptor<Q, R> method, Q request) {
        return retrying(
                method,
                request,
                inbox -> Stream.generate(() -> inbox.take(settings.retryTimeout()))
                        .takeWhile(Objects::nonNull)
                        .toList());
    }

    private <Q, R extends MessageLite, T> T retrying(
            MethodDescriptor<Q, R> method, Q request, Function<Inbox<R>, T> reader) {
        for (Retry retry = retry(); ; ) {
            try {
                return reader.apply(new Inbox<R>().call(link(retry), method, request));
            } catch (MyelinException e) {
                retry.after(e);
            }
        }
    }

    /** Calls {@code listener} with each new link, before the client leaves the previous one. It must not block. */
    public void onLink(Consumer<Link> listener) {
        linkListeners.add(listener);
    }

    /** Sets the receiver of the instructions for processors. It runs on a network thread. */
    public void onInstruction(BiConsumer<PlatformStream, PlatformOutboundInstruction> listener) {
        instructionListener = listener;
    }

    public Myelin.ConnectionState state() {
        Link link = currentLink();
        MyelinException failure = lastFailure;
        return link != null
                ? new Myelin.ConnectionState(true, link.address())
                : new Myelin.ConnectionState(false, failure == null ? "Connecting" : failure.getMessage());
    }

    void start() {
        thread.start();
    }

    /** Ends the endless calls, and completes once the others have finished. New calls fail. */
    CompletableFuture<Void> leave() {
        isClosed = true;
        thread.interrupt();
        try {
            thread.join(settings.connectTimeout());
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        current = null;
        lastFailure = closedError();
        search.completeExceptionally(lastFailure);
        streams.forEach(stream -> stream.leave(threads.timer()));
        return CompletableFuture.allOf(
                streams.stream().map(PlatformStream::ended).toArray(CompletableFuture[]::new));
    }

    /** Fails the calls that are still open. */
    void close() {
        streams.forEach(stream -> stream.close("the application has shut down"));
    }

    private CompletableFuture<Link> whenConnected(Retry retry) {
        return nextLink()
                .exceptionallyCompose(error -> Errors.unwrap(error) instanceof MyelinException failure
                                && Errors.isTransient(failure)
                                && !retry.hasExpired()
                        ? whenConnected(retry)
                        : CompletableFuture.failedFuture(error));
    }

    private CompletableFuture<Link> nextLink() {
        // In this order, a search that succeeds in between is not missed.
        CompletableFuture<Link> pending = search;
        Link link = currentLink();
        return link == null ? pending : CompletableFuture.completedFuture(link);
    }

    private void run() {
        Retry backoff = retry();
        try {
            while (!isClosed) {
                PlatformStream stream = dial();
                if (stream != null) {
                    long joinedNanos = System.nanoTime();
                    adopt(stream);
                    logger.info(
                            "Looking for a node for context {}: {}",
                            context,
                            stream.unwanted().get());
                    if (System.nanoTime() - joinedNanos > WORKING_NANOS) {
                        backoff.progressed();
                    }
                }
                Thread.sleep(backoff.nextPauseMs());
            }
        } catch (InterruptedException | ExecutionException _) {
            logger.debug("Stopped connecting to context {}", context);
        }
    }

    /** Returns null if the search has failed. */
    private PlatformStream dial() {
        try {
            return dialer.dial();
        } catch (RuntimeException e) {
            searchFailed(Errors.from(e));
            return null;
        }
    }

    private void adopt(PlatformStream stream) {
        streams.add(stream);
        stream.ended().thenRun(() -> streams.remove(stream));
        PlatformStream previous = current;
        current = stream;
        lastFailure = null;
        logger.info("Connected to context {} on {}", context, stream.link().address());
        linkListeners.forEach(listener -> listener.accept(stream.link()));
        endSearch().complete(stream.link());
        if (previous != null) {
            previous.leave(threads.timer());
        }
    }

    private void searchFailed(MyelinException failure) {
        if (isClosed) {
            return;
        }
        boolean isNew = lastFailure == null || !lastFailure.code().equals(failure.code());
        if (isNew || System.nanoTime() - loggedNanos > LOG_INTERVAL_NANOS) {
            loggedNanos = System.nanoTime();
            logger.warn("{}", failure.getMessage());
        }
        lastFailure = failure;
        endSearch().completeExceptionally(failure);
    }

    private CompletableFuture<Link> endSearch() {
        CompletableFuture<Link> ended = search;
        search = new CompletableFuture<>();
        return ended;
    }

    static MyelinException closedError() {
        return new MyelinException(Errors.INTERRUPTED, "The application has shut down", null);
    }
}

package myelin.axon.internal.messages;

import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BooleanSupplier;
import myelin.axon.MyelinException;
import myelin.axon.internal.connection.Call;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.connection.PendingWork;
import myelin.axon.internal.wire.InstructionAck;

/** One {@code OpenStream} call, on which handlers subscribe, receive their messages and respond. */
public abstract class HandlerStream<Q, R> implements Call.Listener<R> {
    private final int permitsMax;
    private final AtomicLong consumed = new AtomicLong();
    private final AtomicLong instructionIds = new AtomicLong();
    private final Map<String, CompletableFuture<Void>> acks = new ConcurrentHashMap<>();
    private final Set<String> names = ConcurrentHashMap.newKeySet();
    private final PendingWork work = new PendingWork();
    private final ReadWriteLock drainLock = new ReentrantReadWriteLock();
    private final CompletableFuture<Void> unsubscribed = new CompletableFuture<>();
    private final CompletableFuture<MyelinException> ended = new CompletableFuture<>();
    private volatile Call<Q, R> call;
    private volatile boolean isDraining;

    /** {@code permitsMax} bounds the messages that have been delivered, and that no thread has taken up. */
    protected HandlerStream(int permitsMax) {
        this.permitsMax = permitsMax;
    }

    protected abstract Call<Q, R> openCall(Link link);

    protected abstract Q subscription(String instructionId, String name, boolean isWanted);

    protected abstract Q grant(int permits);

    public final void send(Q message) {
        call.send(message);
    }

    /** Returns the work for which the stream stays open while it drains. */
    public final PendingWork work() {
        return work;
    }

    /** Completes once the server has processed all that was sent before the drain. Fails if the call ends first. */
    public final CompletableFuture<Void> unsubscribed() {
        return unsubscribed;
    }

    /** Completes when the call has ended, with the reason. */
    public final CompletableFuture<MyelinException> ended() {
        return ended;
    }

    /** Returns whether the stream takes new work. */
    public final boolean isActive() {
        return !isDraining && !ended.isDone();
    }

    /** Runs {@code step} if the stream is active, so that {@link #unsubscribed()} covers what it sends. Else returns false. */
    public final boolean whileActive(BooleanSupplier step) {
        drainLock.readLock().lock();
        try {
            return isActive() && step.getAsBoolean();
        } finally {
            drainLock.readLock().unlock();
        }
    }

    /** Returns the permit of one message. */
    protected final void consumed() {
        int batch = permitsMax / 4;
        if (consumed.incrementAndGet() % batch == 0) {
            send(grant(batch));
        }
    }

    protected final void acknowledged(InstructionAck ack) {
        CompletableFuture<Void> waiting = acks.remove(ack.getInstructionId());
        if (waiting != null && ack.getSuccess()) {
            waiting.complete(null);
        } else if (waiting != null) {
            waiting.completeExceptionally(Errors.of(ack.getError()));
        }
    }

    @Override
    public final void onEnd(MyelinException failure) {
        var reason = Objects.requireNonNullElse(failure, Errors.connectionFailed("The handlers' stream has ended"));
        ended.complete(reason);
        unsubscribed.completeExceptionally(reason);
        acks.values().forEach(ack -> ack.completeExceptionally(reason));
    }

    final void open(Link link) {
        call = openCall(link);
        call.request(Integer.MAX_VALUE);
        send(grant(permitsMax));
        link.onLeave(call, this::drain);
    }

    /** Completes once the server routes messages of this name to the stream. */
    final CompletableFuture<Void> subscribe(String name) {
        names.add(name);
        return instruct(name, true);
    }

    /** Unsubscribes, and ends the call once the messages that were delivered have their responses. */
    final void drain() {
        drainLock.writeLock().lock();
        boolean wasDraining = isDraining;
        isDraining = true;
        drainLock.writeLock().unlock();
        if (wasDraining) {
            return;
        }
        CompletableFuture.allOf(
                        names.stream().map(name -> instruct(name, false)).toArray(CompletableFuture[]::new))
                .thenRun(() -> unsubscribed.complete(null))
                .handle((_, error) -> work.whenIdle().thenRun(call::halfClose));
    }

    private CompletableFuture<Void> instruct(String name, boolean isWanted) {
        String id = String.valueOf(instructionIds.incrementAndGet());
        var ack = new CompletableFuture<Void>();
        acks.put(id, ack);
        if (ended.isDone()) {
            ack.completeExceptionally(ended.join());
        }
        send(subscription(id, name, isWanted));
        return ack;
    }
}

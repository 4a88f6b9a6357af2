package myelin.axon.internal.connection;

import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.wire.InstructionAck;
import myelin.axon.internal.wire.control.ClientIdentification;
import myelin.axon.internal.wire.control.Heartbeat;
import myelin.axon.internal.wire.control.PlatformInboundInstruction;
import myelin.axon.internal.wire.control.PlatformOutboundInstruction;
import myelin.axon.internal.wire.control.PlatformServiceGrpc;

/** Registers the client with a node (PlatformService.OpenStream), and closes the link when the node fails. */
public final class PlatformStream implements Call.Listener<PlatformOutboundInstruction> {
    private static final String REGISTER_ID = "register";
    /** How long the node may take to end the stream after the client has. */
    private static final long GOODBYE_TIMEOUT_MS = 1000;

    private final Link link;
    private final BiConsumer<PlatformStream, PlatformOutboundInstruction> instructions;
    private final CompletableFuture<Void> registered = new CompletableFuture<>();
    private final CompletableFuture<String> unwanted = new CompletableFuture<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();
    private final AtomicInteger missedHeartbeats = new AtomicInteger();
    private final Call<PlatformInboundInstruction, PlatformOutboundInstruction> call;

    /** {@code instructions} gets those that concern processors, on a network thread. */
    PlatformStream(
            Link link,
            ClientIdentification identification,
            BiConsumer<PlatformStream, PlatformOutboundInstruction> instructions) {
        this.link = link;
        this.instructions = instructions;
        call = link.open(PlatformServiceGrpc.getOpenStreamMethod(), this);
        call.request(Integer.MAX_VALUE);
        send(PlatformInboundInstruction.newBuilder()
                .setInstructionId(REGISTER_ID)
                .setRegister(identification));
    }

    public void send(PlatformInboundInstruction.Builder instruction) {
        call.send(instruction.build());
    }

    Link link() {
        return link;
    }

    /** Completes once the node has accepted the client. */
    CompletableFuture<Void> registered() {
        return registered;
    }

    /** Completes with the reason once the client should find another node. */
    CompletableFuture<String> unwanted() {
        return unwanted;
    }

    CompletableFuture<Void> ended() {
        return ended;
    }

    /** Counts heartbeats instead of measuring time, so that a pause of this process is not taken for a dead node. */
    void startHeartbeats(Settings.Heartbeat settings, ScheduledExecutorService timer) {
        long intervalMs = settings.interval().toMillis();
        long missedMax = Math.ceilDiv(settings.timeout().toMillis(), intervalMs);
        Runnable beat = () -> {
            if (missedHeartbeats.getAndIncrement() < missedMax) {
                // The node acknowledges an instruction only if it has an id.
                sendHeartbeat("heartbeat");
            } else {
                close("the node does not respond to heartbeats");
            }
        };
        var task = timer.scheduleWithFixedDelay(beat, intervalMs, intervalMs, TimeUnit.MILLISECONDS);
        ended.thenRun(() -> task.cancel(false));
    }

    /** Closes the link once its calls have finished. This stream ends last, because a stopping node waits for it. */
    void leave(ScheduledExecutorService timer) {
        link.leave().thenRun(() -> {
            call.halfClose();
            timer.schedule(() -> close("the client has left the node"), GOODBYE_TIMEOUT_MS, TimeUnit.MILLISECONDS);
        });
    }

    void close(String reason) {
        // In this order, the failing calls cannot be retried on the same link.
        if (ended.complete(null)) {
            unwanted.complete(reason);
            link.close(reason);
        }
    }

    @Override
    public void onMessage(PlatformOutboundInstruction instruction) {
        missedHeartbeats.set(0);
        switch (instruction.getRequestCase()) {
            case ACK -> acknowledged(instruction.getAck());
            case HEARTBEAT -> sendHeartbeat("");
            case REQUEST_RECONNECT -> {
                registered.completeExceptionally(Errors.connectionFailed(link.address() + " accepts no clients"));
                unwanted.complete("the node has asked the client to reconnect");
            }
            default -> instructions.accept(this, instruction);
        }
    }

    @Override
    public void onEnd(MyelinException failure) {
        var reason = Objects.requireNonNullElse(failure, Errors.connectionFailed("The node has ended the session"));
        registered.completeExceptionally(reason);
        close(reason.getMessage());
    }

    private void acknowledged(InstructionAck ack) {
        if (!ack.getInstructionId().equals(REGISTER_ID)) {
            return;
        }
        if (ack.getSuccess()) {
            registered.complete(null);
        } else {
            registered.completeExceptionally(Errors.of(ack.getError()));
        }
    }

    private void sendHeartbeat(String id) {
        send(PlatformInboundInstruction.newBuilder().setInstructionId(id).setHeartbeat(Heartbeat.getDefaultInstance()));
    }
}

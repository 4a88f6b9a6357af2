package myelin.axon.internal.connection;

import com.google.common.util.concurrent.MoreExecutors;
import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import myelin.axon.MyelinException;

/** One HTTP/2 connection to one node, for one context. It is never re-established; {@link Connection} replaces it. */
public final class Link {
    /** How long calls may take to finish on a node that the client is leaving. */
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(30);

    private static final Runnable NOTHING = () -> {};
    private static final CallOptions ON_NETWORK_THREAD =
            CallOptions.DEFAULT.withExecutor(MoreExecutors.directExecutor());

    private final ManagedChannel channel;
    private final String address;
    private final Supplier<io.grpc.Metadata> headers;
    private final Threads threads;
    /** The open calls, and what each does when the client starts to leave. */
    private final Map<Call<?, ?>, Runnable> calls = new ConcurrentHashMap<>();

    private final CompletableFuture<Void> drained = new CompletableFuture<>();
    private volatile boolean isLeaving;

    Link(ManagedChannel channel, String address, Supplier<io.grpc.Metadata> headers, Threads threads) {
        this.channel = channel;
        this.address = address;
        this.headers = headers;
        this.threads = threads;
    }

    public String address() {
        return address;
    }

    /** Starts a call whose listener runs on a network thread. It delivers no response until one is requested. */
    public <Q, R> Call<Q, R> open(MethodDescriptor<Q, R> method, Call.Listener<R> listener) {
        return open(method, listener, ON_NETWORK_THREAD);
    }

    /** Starts a call whose listener runs on {@code executor}, one message at a time. */
    public <Q, R> Call<Q, R> open(MethodDescriptor<Q, R> method, Call.Listener<R> listener, Executor executor) {
        return open(method, listener, CallOptions.DEFAULT.withExecutor(executor));
    }

    /** Makes a call with one request and one response. The result completes on a network thread. */
    public <Q, R> CompletableFuture<R> call(MethodDescriptor<Q, R> method, Q request) {
        var response = new CompletableFuture<R>();
        Call<Q, R> call = open(method, new Call.Listener<>() {
            @Override
            public void onMessage(R message) {
                response.complete(message);
            }

            @Override
            public void onEnd(MyelinException failure) {
                if (!response.isDone()) {
                    response.completeExceptionally(failure != null ? failure : Errors.responseMissing());
                }
            }
        });
        call.request(1);
        call.send(request);
        call.halfClose();
        return response;
    }

    /** Runs {@code action} when the client starts to leave the node, if {@code call} is still open. It may run twice. */
    public void onLeave(Call<?, ?> call, Runnable action) {
        if (calls.replace(call, action) != null && isLeaving) {
            action.run();
        }
    }

    /** Completes once only the platform stream is open, or at the timeout. */
    CompletableFuture<Void> leave() {
        isLeaving = true;
        calls.values().forEach(Runnable::run);
        checkDrained();
        var timeout =
                threads.timer().schedule(() -> drained.complete(null), DRAIN_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        return drained.thenRun(() -> timeout.cancel(false));
    }

    /** Closes the connection, which fails all calls with this reason. */
    void close(String reason) {
        var failure = Errors.connectionFailed("Lost the connection to %s: %s".formatted(address, reason));
        calls.keySet().forEach(call -> call.cancel(failure));
        channel.shutdownNow();
    }

    void callEnded(Call<?, ?> call) {
        calls.remove(call);
        checkDrained();
    }

    private void checkDrained() {
        if (isLeaving && calls.size() <= 1) {
            drained.complete(null);
        }
    }

    private <Q, R> Call<Q, R> open(MethodDescriptor<Q, R> method, Call.Listener<R> listener, CallOptions options) {
        var call = new Call<>(channel.newCall(method, options), this);
        calls.put(call, NOTHING);
        call.start(listener, headers.get());
        return call;
    }
}

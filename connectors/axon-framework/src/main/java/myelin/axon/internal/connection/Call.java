package myelin.axon.internal.connection;

import io.grpc.ClientCall;
import io.grpc.Status;
import myelin.axon.MyelinException;

/** One gRPC call on a {@link Link}. It is thread-safe, and ignores what is sent after its end. */
public final class Call<Q, R> {
    /** Its methods run on a network thread unless the call has an executor, and must not throw. */
    public interface Listener<R> {
        void onMessage(R message);

        /** Called once and last. {@code failure} is null if the server has ended the call normally. */
        void onEnd(MyelinException failure);
    }

    private final ClientCall<Q, R> call;
    private final Link link;
    private boolean isWritable = true;
    private volatile MyelinException cancellation;

    Call(ClientCall<Q, R> call, Link link) {
        this.call = call;
        this.link = link;
    }

    /** Allows this many more responses to be delivered. */
    public void request(int count) {
        call.request(count);
    }

    public synchronized void send(Q message) {
        if (isWritable) {
            call.sendMessage(message);
        }
    }

    /** Tells the server that there are no more requests. */
    public synchronized void halfClose() {
        if (isWritable) {
            isWritable = false;
            call.halfClose();
        }
    }

    /** Ends the call, and reports {@code reason} to the listener unless it has ended already. */
    public synchronized void cancel(MyelinException reason) {
        isWritable = false;
        cancellation = reason;
        call.cancel("Cancelled by the client", null);
    }

    /** Marks a call that never ends by itself, so that it fails as soon as the client starts to leave the node. */
    public void failOnLeave() {
        link.onLeave(this, () -> cancel(Errors.connectionFailed("The call was interrupted in order to reconnect")));
    }

    synchronized void start(Listener<R> listener, io.grpc.Metadata headers) {
        call.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onMessage(R message) {
                        listener.onMessage(message);
                    }

                    @Override
                    public void onClose(Status status, io.grpc.Metadata trailers) {
                        listener.onEnd(status.isOk() ? null : failure(status, trailers));
                        link.callEnded(Call.this);
                    }
                },
                headers);
    }

    private MyelinException failure(Status status, io.grpc.Metadata trailers) {
        return cancellation != null ? cancellation : Errors.of(status, trailers, link.address());
    }
}

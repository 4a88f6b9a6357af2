package myelin.compat.dcb;

import io.axoniq.axonserver.grpc.event.dcb.StreamEventsRequest;
import io.axoniq.axonserver.grpc.event.dcb.StreamEventsResponse;
import io.grpc.*;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Records what the server sends on the framework's event streams, to distinguish server bugs from framework bugs. */
final class StreamWatch implements ClientInterceptor {

    final Set<Long> delivered = ConcurrentHashMap.newKeySet();
    volatile boolean isInOrder = true;

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel channel) {
        ClientCall<Q, A> call = channel.newCall(method, options);
        if (!method.getFullMethodName().endsWith("DcbEventStore/Stream")) {
            return call;
        }
        return new ForwardingClientCall.SimpleForwardingClientCall<>(call) {
            private volatile long expected;

            @Override
            public void sendMessage(Q request) {
                expected = Math.max(0, ((StreamEventsRequest) request).getFromSequence());
                super.sendMessage(request);
            }

            @Override
            public void start(Listener<A> listener, Metadata headers) {
                super.start(new ForwardingClientCallListener.SimpleForwardingClientCallListener<>(listener) {
                    @Override
                    public void onMessage(A answer) {
                        long sequence = ((StreamEventsResponse) answer).getEvent().getSequence();
                        if (sequence != expected++) {
                            isInOrder = false;
                        }
                        delivered.add(sequence);
                        super.onMessage(answer);
                    }
                }, headers);
            }
        };
    }
}

package myelin.compat.tuning;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import java.util.Set;

/** Handles the responses of some calls on gRPC's network thread. Each of them only wakes another thread, and runs no application code. */
public class DirectCalls implements ClientInterceptor {
    private static final Set<String> METHODS = Set.of(
            "io.axoniq.axonserver.grpc.command.CommandService/OpenStream",
            "io.axoniq.axonserver.grpc.event.EventStore/AppendEvent",
            "io.axoniq.axonserver.grpc.event.EventStore/ListAggregateEvents",
            "io.axoniq.axonserver.grpc.event.EventStore/ListAggregateSnapshots");

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        boolean isDirect = METHODS.contains(method.getFullMethodName());
        return next.newCall(method, isDirect ? options.withExecutor(Runnable::run) : options);
    }
}

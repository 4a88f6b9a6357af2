package myelin.compat.framework;

import io.grpc.Status;
import java.util.concurrent.Executors;
import org.axonframework.commandhandling.gateway.IntervalRetryScheduler;
import org.axonframework.commandhandling.gateway.RetryScheduler;

/** Repeats commands that have not left the application, as docs/operations.md recommends. */
final class UnsentCommands {

    private UnsentCommands() {
    }

    static RetryScheduler retryScheduler() {
        return IntervalRetryScheduler.builder()
                .retryExecutor(Executors.newSingleThreadScheduledExecutor())
                .retryInterval(100)
                .maxRetryCount(60)
                // The scheduler asks for each cause of a failure. The innermost one decides.
                .nonTransientFailurePredicate(failure -> failure.getCause() == null && !isUnsent(failure))
                .build();
    }

    /** The connector fails calls with this status and no text while it has no connection. */
    static boolean isUnsent(Throwable failure) {
        Status status = Status.fromThrowable(failure);
        return status.getCode() == Status.Code.UNAVAILABLE && status.getDescription() == null;
    }
}

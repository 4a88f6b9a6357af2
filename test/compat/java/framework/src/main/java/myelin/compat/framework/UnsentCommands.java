package myelin.compat.framework;

import io.grpc.Status;
import java.util.concurrent.Executors;
import org.axonframework.commandhandling.gateway.IntervalRetryScheduler;
import org.axonframework.commandhandling.gateway.RetryScheduler;

/** Retries commands that never left the application, as docs/how-to/upgrade.md recommends. */
final class UnsentCommands {

    private UnsentCommands() {
    }

    static RetryScheduler retryScheduler() {
        return IntervalRetryScheduler.builder()
                .retryExecutor(Executors.newSingleThreadScheduledExecutor())
                .retryInterval(100)
                .maxRetryCount(60)
                // The retry scheduler checks each cause of a failure, and only the innermost one matters.
                .nonTransientFailurePredicate(failure -> failure.getCause() == null && !isUnsent(failure))
                .build();
    }

    /** The connector fails calls with this status and no description while it is disconnected. */
    static boolean isUnsent(Throwable failure) {
        Status status = Status.fromThrowable(failure);
        return status.getCode() == Status.Code.UNAVAILABLE && status.getDescription() == null;
    }
}

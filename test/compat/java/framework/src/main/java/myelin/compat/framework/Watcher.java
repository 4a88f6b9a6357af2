package myelin.compat.framework;

import java.time.Duration;
import myelin.compat.framework.LedgerView.CountWritten;
import org.axonframework.queryhandling.QueryGateway;

/** Follows a subscription query, and resubscribes whenever it ends. */
final class Watcher {

    private final QueryGateway queries;
    private volatile int last;

    Watcher(QueryGateway queries) {
        this.queries = queries;
    }

    int last() {
        return last;
    }

    void watch() {
        while (true) {
            try (var result = queries.subscriptionQuery(new CountWritten(), Integer.class, Integer.class)) {
                last = result.initialResult().block(Duration.ofSeconds(20));
                result.updates().doOnNext(count -> last = Math.max(last, count)).blockLast();
            } catch (RuntimeException ended) {
                System.out.println("# subscription query: " + ended);
            }
            try {
                Thread.sleep(100);
            } catch (InterruptedException interrupted) {
                return;
            }
        }
    }
}

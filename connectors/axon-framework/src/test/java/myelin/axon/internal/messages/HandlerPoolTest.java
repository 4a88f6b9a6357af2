package myelin.axon.internal.messages;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class HandlerPoolTest {
    @Test
    void itGrowsByAtMostAThousandThreadsAndShrinksAgain() {
        List<Thread> threads = new CopyOnWriteArrayList<>();
        var pool = new HandlerPool(2, worker -> {
            Thread thread = Thread.ofVirtual().unstarted(worker);
            threads.add(thread);
            return thread;
        });
        var response = new CompletableFuture<Void>();
        var waiting = new AtomicInteger();
        for (int i = 0; i < 1100; i++) {
            pool.submit(0, 0, () -> {
                pool.growDuring(response);
                waiting.incrementAndGet();
                response.join();
            });
        }
        await().until(() -> waiting.get() >= 1002);
        assertThat(threads).hasSize(1002);
        response.complete(null);
        await().until(() -> waiting.get() == 1100);
        await().until(() -> threads.stream().filter(Thread::isAlive).count() <= 2);
    }
}

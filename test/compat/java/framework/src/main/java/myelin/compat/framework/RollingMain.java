package myelin.compat.framework;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import myelin.compat.framework.Ledger.Open;
import myelin.compat.framework.Ledger.Write;
import myelin.compat.framework.LedgerView.CountWritten;
import myelin.compat.framework.LedgerView.Echo;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.config.TagsConfiguration;
import org.axonframework.eventhandling.GenericEventMessage;
import org.axonframework.serialization.json.JacksonSerializer;

/**
 * Clients under steady load that retry nothing, and print every failure as `failed CLIENT: ERROR`. Each has one kind of work, after
 * which it is named. The argument lists the servers. For each input line, the application prints `progressed` once every client
 * has done some more of its work.
 */
public final class RollingMain {

    private static final int STEPS = 100;
    private static final long REST_NS = TimeUnit.MILLISECONDS.toNanos(10);

    private final String servers;
    /** How often each task has succeeded. */
    private final List<AtomicInteger> progress = new ArrayList<>();

    private RollingMain(String servers) {
        this.servers = servers;
    }

    public static void main(String[] arguments) throws Exception {
        RollingMain application = new RollingMain(arguments[0]);
        application.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            application.awaitProgress();
            System.out.println("progressed");
        }
        Runtime.getRuntime().halt(0);
    }

    private void start() {
        keepReconnecting(client("aggregates", "handlers").configureAggregate(Ledger.class).start());
        Configurer views = client("views", "handlers").registerEventHandler(c -> new LedgerView(c.queryUpdateEmitter()))
                .registerQueryHandler(c -> new LedgerView(c.queryUpdateEmitter()));
        views.eventProcessing().usingPooledStreamingEventProcessors();
        views.start();

        Configuration commanding = client("commanding", "callers").start();
        AtomicInteger numbers = new AtomicInteger();
        repeat("commanding", () -> {
            String ledger = UUID.randomUUID().toString();
            commanding.commandGateway().sendAndWait(new Open(ledger));
            commanding.commandGateway().sendAndWait(new Write(ledger, numbers.incrementAndGet()));
        });
        Configuration querying = client("querying", "callers").start();
        repeat("querying", () -> querying.queryGateway().query(new Echo(1), Integer.class).join());
        Configuration appending = client("appending", "callers").start();
        repeat("appending", () -> appending.eventStore().publish(GenericEventMessage.asEventMessage("note")));
        Configuration reading = client("reading", "callers").start();
        repeat("reading", () -> reading.eventStore().readEvents("unknown").asStream().count());
        Configuration subscribing = client("subscribing", "callers").start();
        AtomicInteger updates = track();
        repeat("subscribing", new AtomicInteger(), () -> {
            try (var result = subscribing.queryGateway().subscriptionQuery(new CountWritten(), Integer.class, Integer.class)) {
                result.initialResult().block(Duration.ofSeconds(20));
                result.updates().doOnNext(count -> updates.incrementAndGet()).blockLast();
                throw new IllegalStateException("the subscription query has ended without an error");
            }
        });
    }

    /** The client prefers the nodes with the tag `side`. */
    private Configurer client(String name, String side) {
        AxonServerConfiguration axonServer = AxonServerConfiguration.builder().servers(servers).componentName(name)
                .clientId(name).build();
        JacksonSerializer serializer = JacksonSerializer.builder().lenientDeserialization().build();
        return DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> axonServer)
                .registerComponent(TagsConfiguration.class, c -> new TagsConfiguration(Map.of("side", side)))
                .configureSerializer(c -> serializer);
    }

    /** A client that makes no calls of its own may stay disconnected. See "A frozen node" in docs/concepts/network-partitions.md. */
    private static void keepReconnecting(Configuration client) {
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            try {
                client.eventStore().createHeadToken();
            } catch (RuntimeException disconnected) {
                // The call has started another attempt to connect.
            }
        }, 5, 5, TimeUnit.SECONDS);
    }

    private AtomicInteger track() {
        AtomicInteger steps = new AtomicInteger();
        progress.add(steps);
        return steps;
    }

    private void repeat(String client, Runnable task) {
        repeat(client, track(), task);
    }

    private static void repeat(String client, AtomicInteger steps, Runnable task) {
        Thread thread = new Thread(() -> {
            while (true) {
                try {
                    task.run();
                    steps.incrementAndGet();
                } catch (RuntimeException failure) {
                    System.out.println("failed " + client + ": " + Outcomes.describe(failure).replace('\n', ' '));
                }
                LockSupport.parkNanos(REST_NS);
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    private void awaitProgress() throws InterruptedException {
        progress.forEach(steps -> steps.set(0));
        while (progress.stream().anyMatch(steps -> steps.get() < STEPS)) {
            Thread.sleep(20);
        }
    }
}

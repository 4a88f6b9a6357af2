package myelin.compat.framework;

import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import myelin.compat.framework.Ledger.Open;
import myelin.compat.framework.Ledger.Write;
import myelin.compat.framework.LedgerView.Echo;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.StreamingEventProcessor;
import org.axonframework.eventhandling.tokenstore.TokenStore;
import org.axonframework.eventhandling.tokenstore.inmemory.InMemoryTokenStore;
import org.axonframework.queryhandling.QueryHandler;
import org.axonframework.serialization.json.JacksonSerializer;

/**
 * An application for testing operator actions: two instances share the processor "ledgers", and a caller sends a few commands and queries
 * each second. It prints the segments of both instances whenever they change. The argument lists the servers.
 */
public final class SteeredMain {

    private static final int LEDGERS = 5;
    private static final long RUN_MS_MAX = 600_000;
    private static final TokenStore TOKENS = new InMemoryTokenStore();
    private static final Map<Integer, String> OWNERS = new ConcurrentHashMap<>();

    record FindInvoice(int number) {
    }

    static final class Invoices {
        @QueryHandler
        public Integer handle(FindInvoice query) {
            throw new IllegalArgumentException("There is no invoice " + query.number());
        }
    }

    public static void main(String[] arguments) throws Exception {
        String servers = arguments[0];
        client(servers, "accounting", 1).configureAggregate(Ledger.class).start();
        StreamingEventProcessor first = reporting(servers, 1);
        StreamingEventProcessor second = reporting(servers, 2);
        Configuration caller = client(servers, "web-shop", 1).start();
        for (int i = 0; i < LEDGERS; i++) {
            caller.commandGateway().sendAndWait(new Open("ledger-" + i));
        }
        System.out.println("ready");
        String printed = "";
        long endMs = System.currentTimeMillis() + RUN_MS_MAX;
        for (int number = 1; System.currentTimeMillis() < endMs; number++) {
            caller.commandGateway().send(new Write("ledger-" + number % LEDGERS, number));
            caller.queryGateway().query(new Echo(number), Integer.class);
            if (System.in.available() > 0 && System.in.read() == '\n') {
                // Each line of input sends a command and a query that fail in their handlers.
                caller.commandGateway().send(new Write("unknown", number));
                caller.queryGateway().query(new FindInvoice(number), Integer.class);
            }
            String segments = segmentsOf(first) + " " + segmentsOf(second);
            if (!segments.equals(printed)) {
                System.out.println(printed = segments);
            }
            Thread.sleep(150);
        }
        Runtime.getRuntime().halt(0);
    }

    private static String segmentsOf(StreamingEventProcessor processor) {
        return processor.isRunning() ? new TreeSet<>(processor.processingStatus().keySet()).toString() : "paused";
    }

    private static StreamingEventProcessor reporting(String servers, int instance) throws InterruptedException {
        TokenStore tokens = ClaimingTokenStore.of(TOKENS, OWNERS, "reporting-" + instance);
        Configurer configurer = client(servers, "reporting", instance)
                .registerEventHandler(c -> new LedgerView(c.queryUpdateEmitter()))
                .registerQueryHandler(c -> new Invoices())
                .registerQueryHandler(c -> new LedgerView(c.queryUpdateEmitter()));
        configurer.eventProcessing().registerTokenStore(c -> tokens).usingPooledStreamingEventProcessors(
                (c, builder) -> builder.initialSegmentCount(1).tokenClaimInterval(500));
        Configuration started = configurer.start();
        // The first instance claims the only segment before the second one starts.
        for (int i = 0; i < 600 && OWNERS.isEmpty(); i++) {
            Thread.sleep(50);
        }
        return started.eventProcessingConfiguration().eventProcessor("ledgers", StreamingEventProcessor.class).orElseThrow();
    }

    private static Configurer client(String servers, String name, int instance) {
        AxonServerConfiguration axonServer = AxonServerConfiguration.builder().servers(servers).componentName(name)
                .clientId(name + "-" + instance).build();
        return DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> axonServer)
                .configureSerializer(c -> JacksonSerializer.builder().lenientDeserialization().build());
    }
}

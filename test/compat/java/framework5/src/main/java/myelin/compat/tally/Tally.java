package myelin.compat.tally;

import java.io.File;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.event.AggregateBasedAxonServerEventStorageEngine;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.messaging.queryhandling.configuration.QueryHandlingModule;

/** An in-memory projection that counts events. It prints "blocked", and does not commit, while the file {@code block} exists. */
public record Tally(String processor, File block, AtomicInteger count) {

    public record Added(String id) {}

    public record Count(String id) {}

    @EventHandler
    public void on(Added event, ProcessingContext context) {
        context.runOnCommit(ignored -> {
            if (block.exists()) System.out.println("blocked");
            while (block.exists()) LockSupport.parkNanos(5_000_000);
            count.incrementAndGet();
        });
    }

    @QueryHandler
    public String handle(Count query) {
        return processor + " " + count;
    }

    /** The arguments are SERVER CONTEXT PROCESSOR BLOCK_FILE dcb|aggregate. */
    public static void main(String[] arguments) throws Exception {
        var server = new AxonServerConfiguration();
        server.setServers(arguments[0]);
        server.setContext(arguments[1]);
        server.setComponentName("tally");
        var tally = new Tally(arguments[2], new File(arguments[3]), new AtomicInteger());
        var configurer = EventSourcingConfigurer.create()
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server))
                .registerQueryHandlingModule(QueryHandlingModule.named("counts").queryHandlers().annotatedQueryHandlingComponent(c -> tally))
                .messaging(messaging -> messaging.eventProcessing(processing -> processing.pooledStreaming(pooled -> pooled
                        .defaults(processor -> processor.initialSegmentCount(2))
                        .defaultProcessor(tally.processor, handlers -> handlers.autodetected(c -> tally)))));
        if (arguments[4].equals("aggregate")) {
            configurer.registerEventStorageEngine(c -> new AggregateBasedAxonServerEventStorageEngine(
                    c.getComponent(AxonServerConnectionManager.class).getConnection(), c.getComponent(EventConverter.class)));
        }
        configurer.start();
        System.out.println("ready");
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }
}

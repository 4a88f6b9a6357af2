package myelin.compat.tally;

import java.io.File;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.ResetHandler;
import org.axonframework.eventhandling.StreamingEventProcessor;
import org.axonframework.eventhandling.TrackingEventProcessorConfiguration;
import org.axonframework.eventhandling.tokenstore.inmemory.InMemoryTokenStore;
import org.axonframework.messaging.unitofwork.UnitOfWork;
import org.axonframework.queryhandling.QueryHandler;
import org.axonframework.serialization.json.JacksonSerializer;

/** An in-memory projection that counts events. It prints "blocked", and does not commit, while the file {@code block} exists. */
public record Tally(String processor, File block, AtomicInteger count) {

    public record Added(String id) {}

    public record Count(String id) {}

    @EventHandler
    public void on(Added event, UnitOfWork<?> work) {
        work.onCommit(ignored -> {
            if (block.exists()) System.out.println("blocked");
            while (block.exists()) LockSupport.parkNanos(5_000_000);
            count.incrementAndGet();
        });
    }

    @ResetHandler
    public void reset() {
        count.set(0);
    }

    @QueryHandler
    public String handle(Count query) {
        return processor + " " + count;
    }

    /** The arguments are SERVER CONTEXT PROCESSOR BLOCK_FILE tracking|pooled. Each line of input resets the processor. */
    public static void main(String[] arguments) {
        var server = AxonServerConfiguration.builder().servers(arguments[0]).context(arguments[1]).componentName("tally").build();
        var tally = new Tally(arguments[2], new File(arguments[3]), new AtomicInteger());
        Configurer configurer = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .registerQueryHandler(c -> tally);
        configurer.eventProcessing()
                .byDefaultAssignTo(tally.processor)
                .registerTokenStore(c -> new InMemoryTokenStore())
                .registerTrackingEventProcessorConfiguration(c -> TrackingEventProcessorConfiguration.forParallelProcessing(2))
                .registerEventHandler(c -> tally);
        if (arguments[4].equals("pooled")) {
            configurer.eventProcessing().usingPooledStreamingEventProcessors((c, builder) -> builder.initialSegmentCount(2));
        }
        Configuration application = configurer.start();
        var processor = application.eventProcessingConfiguration().eventProcessor(tally.processor, StreamingEventProcessor.class).get();
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
            processor.shutDown();
            processor.resetTokens();
            processor.start();
        }
        Runtime.getRuntime().halt(0);
    }
}

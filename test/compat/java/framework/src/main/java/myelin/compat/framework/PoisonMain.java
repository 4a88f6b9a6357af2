package myelin.compat.framework;

import io.axoniq.axonserver.connector.event.PersistentStreamProperties;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Executors;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.event.axon.PersistentStreamMessageSource;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.PropagatingErrorHandler;
import org.axonframework.messaging.unitofwork.UnitOfWork;
import org.axonframework.serialization.json.JacksonSerializer;

/**
 * A transactional projection of numbers, which appends those of each committed batch to a file. It fails on 37 until FILE.fixed exists, and
 * is slow on 100. The arguments are the servers, the stream and FILE.
 */
public final class PoisonMain {

    private final PrintStream rows;
    private final Path fixed;

    private PoisonMain(String file) throws IOException {
        rows = new PrintStream(new FileOutputStream(file, true));
        fixed = Path.of(file + ".fixed");
    }

    @EventHandler
    public void on(Integer number, UnitOfWork<?> batch) throws InterruptedException {
        if (number == 37 && !Files.exists(fixed)) {
            System.out.println("poisoned");
            throw new IllegalStateException("no total");
        }
        if (number == 100) {
            Thread.sleep(6000);
        }
        // One write per batch, so that a reader never sees a part of it. The framework runs afterCommit handlers in reverse order.
        batch.getOrComputeResource("rows", key -> {
            StringBuilder pending = new StringBuilder();
            batch.afterCommit(committed -> rows.print(pending));
            return pending;
        }).append(number).append('\n');
    }

    public static void main(String[] arguments) throws Exception {
        AxonServerConfiguration axonServer = AxonServerConfiguration.builder().servers(arguments[0]).componentName("reporting").build();
        String stream = arguments[1];
        PoisonMain projection = new PoisonMain(arguments[2]);
        PersistentStreamProperties properties =
                new PersistentStreamProperties(stream, 1, "TagSequencingPolicy", List.of("order"), "TAIL", null);
        Configurer configurer = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> axonServer)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .registerEventHandler(c -> projection);
        configurer.eventProcessing()
                .byDefaultAssignTo(stream)
                .registerListenerInvocationErrorHandler(stream, c -> PropagatingErrorHandler.instance())
                .registerSubscribingEventProcessor(stream,
                        c -> new PersistentStreamMessageSource(stream, c, properties, Executors.newScheduledThreadPool(2), 100));
        configurer.start();
        System.in.read();
        Runtime.getRuntime().halt(0);
    }
}

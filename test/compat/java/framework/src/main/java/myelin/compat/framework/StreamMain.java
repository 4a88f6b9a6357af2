package myelin.compat.framework;

import io.axoniq.axonserver.connector.event.EventChannel;
import io.axoniq.axonserver.connector.event.PersistentStreamProperties;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.event.axon.PersistentStreamMessageSource;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.DomainEventMessage;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.ReplayStatus;
import org.axonframework.serialization.json.JacksonSerializer;

/**
 * A projection on a persistent stream of four segments. It appends a line for each event to a file that all instances share. The arguments
 * are the servers, the client id and that file. The input lines "resize" and "reset" change the stream.
 */
public final class StreamMain {

    private static final String STREAM = "orders";
    private static final int BATCH_SIZE = 5;
    private static final int ATTEMPTS_MAX = 60;

    private final OutputStream file;

    private StreamMain(OutputStream file) {
        this.file = file;
    }

    @EventHandler
    public void on(Object payload, DomainEventMessage<?> event, ReplayStatus status) throws IOException {
        file.write((event.getAggregateIdentifier() + " " + event.getSequenceNumber() + " " + status + "\n").getBytes());
    }

    public static void main(String[] arguments) throws Exception {
        AxonServerConfiguration axonServer = AxonServerConfiguration.builder().servers(arguments[0]).componentName("reporting")
                .clientId(arguments[1]).build();
        StreamMain projection = new StreamMain(new FileOutputStream(arguments[2], true));
        PersistentStreamProperties properties =
                new PersistentStreamProperties(STREAM, 4, "SequentialPerAggregatePolicy", List.of(), "TAIL", null);
        Configurer configurer = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> axonServer)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .registerEventHandler(c -> projection);
        configurer.eventProcessing().byDefaultAssignTo(STREAM).registerSubscribingEventProcessor(STREAM,
                c -> new PersistentStreamMessageSource(STREAM, c, properties, Executors.newScheduledThreadPool(4), BATCH_SIZE));
        Configuration application = configurer.start();
        EventChannel channel = application.getComponent(AxonServerConnectionManager.class).getConnection().eventChannel();
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String line = input.nextLine();
            retry(() -> line.equals("resize")
                    ? channel.setPersistentStreamSegments(STREAM, 8)
                    : channel.resetPersistentStreamAtTail(STREAM));
            System.out.println(line + " done");
        }
        Runtime.getRuntime().halt(0);
    }

    /** Retries, because any call may fail during an election. */
    private static void retry(Supplier<Future<Void>> call) throws Exception {
        for (int attempt = 1; ; attempt++) {
            try {
                call.get().get(30, TimeUnit.SECONDS);
                return;
            } catch (Exception failure) {
                if (attempt == ATTEMPTS_MAX) {
                    throw failure;
                }
                Thread.sleep(500);
            }
        }
    }
}

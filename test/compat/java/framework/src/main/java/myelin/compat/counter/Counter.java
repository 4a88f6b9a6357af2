package myelin.compat.counter;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import java.util.Scanner;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.commandhandling.SimpleCommandBus;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.common.transaction.NoTransactionManager;
import org.axonframework.config.AggregateConfigurer;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.TrackingEventProcessorConfiguration;
import org.axonframework.eventhandling.tokenstore.inmemory.InMemoryTokenStore;
import org.axonframework.eventsourcing.EventCountSnapshotTriggerDefinition;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.modelling.command.AggregateCreationPolicy;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.CreationPolicy;
import org.axonframework.modelling.command.TargetAggregateIdentifier;
import org.axonframework.serialization.json.JacksonSerializer;

/** An aggregate that writes its event count into each new event, so that any lost or duplicated update shows in the events. */
public class Counter {

    record Count(@TargetAggregateIdentifier String counter, String update) {
    }

    @AggregateIdentifier
    public String id;
    public int value;

    @CommandHandler
    @CreationPolicy(AggregateCreationPolicy.CREATE_IF_MISSING)
    public void handle(Count command) {
        apply(new Counted(command.counter(), value, command.update()));
    }

    @EventSourcingHandler
    public void on(Counted event) {
        id = event.counter();
        value++;
    }

    public static class Projection {
        @EventHandler
        public void on(Counted event) {
            System.out.println("projected " + event.update());
        }
    }

    /**
     * Reads a counter and an update from each input line. Prints "confirmed UPDATE" or "failed REASON", followed by "done". An optional
     * third argument names a context, in which the application then also runs the projection.
     */
    public static void main(String[] arguments) {
        AxonServerConfiguration server = AxonServerConfiguration.builder().servers(arguments[0]).build();
        server.setReconnectInterval(200);
        Configurer configurer = DefaultConfigurer.defaultConfiguration();
        if (arguments.length > 2) {
            server.setContext(arguments[2]);
            configurer.eventProcessing()
                    .registerTokenStore(c -> new InMemoryTokenStore())
                    .registerTrackingEventProcessorConfiguration(c -> TrackingEventProcessorConfiguration.forSingleThreadedProcessing()
                            .andInitialTrackingToken(source -> source.createTailToken()))
                    .registerEventHandler(c -> new Projection());
        }
        CommandGateway commands = configurer
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .configureTransactionManager(c -> NoTransactionManager.instance())
                .configureCommandBus(c -> SimpleCommandBus.builder().build())
                .configureAggregate(AggregateConfigurer.defaultConfiguration(Counter.class)
                        .configureSnapshotTrigger(c -> new EventCountSnapshotTriggerDefinition(c.snapshotter(), 5)))
                .start().commandGateway();
        if (arguments.length > 2) System.out.println("projecting");
        for (Scanner input = new Scanner(System.in); input.hasNext(); System.out.println("done")) {
            Count command = new Count(input.next(), input.next());
            try {
                commands.sendAndWait(command);
                System.out.println("confirmed " + command.update());
            } catch (RuntimeException failure) {
                System.out.println("failed " + failure);
            }
        }
        Runtime.getRuntime().halt(0);
    }
}

package myelin.compat.framework;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import java.util.Objects;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.config.AggregateConfigurer;
import org.axonframework.config.Configuration;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventsourcing.EventCountSnapshotTriggerDefinition;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.TargetAggregateIdentifier;
import org.axonframework.serialization.json.JacksonSerializer;

/** An application with personal data that knows nothing of encryption. Its input lines are `register ID EMAIL CITY` and `visit ID`. */
public final class CustomerMain {

    public record Address(String city) {
    }

    record Register(String id, String email, Address address) {
    }

    record Visit(@TargetAggregateIdentifier String id) {
    }

    record Registered(String id, String email, Address address) {

        Registered {
            Objects.requireNonNull(address);
        }
    }

    record Visited(String id, String email) {
    }

    public static class Customer {

        @AggregateIdentifier
        public String id;
        public String email;
        public Address address;
        public int visits;

        public Customer() {
        }

        @CommandHandler
        Customer(Register command) {
            apply(new Registered(command.id(), command.email(), command.address()));
        }

        @CommandHandler
        String handle(Visit command) {
            apply(new Visited(id, email));
            return "visit " + visits + " of " + id + ": " + email + " " + address;
        }

        @EventSourcingHandler
        void on(Registered event) {
            id = event.id();
            email = event.email();
            address = event.address();
        }

        @EventSourcingHandler
        void on(Visited event) {
            visits++;
        }
    }

    static class Projection {

        @EventHandler
        void on(Registered event) {
            System.out.println("projected " + event.id() + ": " + event.email() + " " + event.address());
        }
    }

    public static void main(String[] arguments) {
        var server = AxonServerConfiguration.builder().servers(arguments[0]).componentName("customers").build();
        Configuration application = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .configureAggregate(AggregateConfigurer.defaultConfiguration(Customer.class)
                        .configureSnapshotTrigger(c -> new EventCountSnapshotTriggerDefinition(c.snapshotter(), 2)))
                .registerEventHandler(c -> new Projection())
                .start();
        var input = new Scanner(System.in);
        while (input.hasNextLine()) {
            String[] words = input.nextLine().split(" ");
            Object command = words[0].equals("visit") ? new Visit(words[1]) : new Register(words[1], words[2], new Address(words[3]));
            System.out.println(application.commandGateway().<String>sendAndWait(command, 30, TimeUnit.SECONDS));
        }
        System.exit(0);
    }
}

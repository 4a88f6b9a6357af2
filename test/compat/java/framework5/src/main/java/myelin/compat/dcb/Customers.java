package myelin.compat.dcb;

import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.InjectEntity;

/**
 * An application that knows nothing of erasure. A customer may hold a limited number of tickets, and other customers keep buying theirs in
 * the background. For each input line "CUSTOMER EMAIL COUNT", it buys that many tickets, and prints the outcome and "done".
 */
public class Customers {

    private static final int TICKETS_MAX = 400;

    public record Buy(String customer, String email, int count) {}

    public record Bought(@EventTag String customer, String email, int seat) {}

    @EventSourcedEntity(tagKey = "customer")
    public static class Customer {
        int tickets;
        String email;

        @EntityCreator
        public Customer() {}

        @EventSourcingHandler
        void on(Bought event) {
            tickets++;
            email = event.email();
        }
    }

    @CommandHandler
    public String handle(Buy command, @InjectEntity(idProperty = "customer") Customer customer, EventAppender events) {
        if (customer.tickets + command.count() > TICKETS_MAX) {
            return "refused, because <%s> has %d tickets".formatted(customer.email, customer.tickets);
        }
        for (int seat = 0; seat < command.count(); seat++) {
            events.append(new Bought(command.customer(), command.email(), seat));
        }
        return "bought";
    }

    public static void main(String[] arguments) throws Exception {
        var server = new AxonServerConfiguration();
        server.setServers(arguments[0]);
        server.setReconnectInterval(200);
        var commands = EventSourcingConfigurer.create()
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Customer.class))
                .registerCommandHandlingModule(
                        CommandHandlingModule.named("tickets").commandHandlers().annotatedCommandHandlingComponent(c -> new Customers()))
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server))
                .start()
                .getComponent(CommandGateway.class);
        var purchases = new AtomicInteger();
        Thread.ofPlatform().daemon().start(() -> {
            while (true) {
                try {
                    Thread.sleep(10);
                    commands.send(new Buy(UUID.randomUUID().toString(), "other@example.com", 1), String.class).get(5, TimeUnit.SECONDS);
                    purchases.incrementAndGet();
                } catch (Exception duringFailover) {
                    // The next purchase is by another customer.
                }
            }
        });
        for (var input = new Scanner(System.in); input.hasNextLine(); System.out.println("done")) {
            String[] words = input.nextLine().split(" ");
            for (int before = purchases.get(); purchases.get() < before + 5; ) {
                Thread.sleep(10);
            }
            System.out.println(commands.send(new Buy(words[0], words[1], Integer.parseInt(words[2])), String.class).get());
        }
        System.exit(0);
    }
}

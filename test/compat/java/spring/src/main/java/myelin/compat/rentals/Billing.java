package myelin.compat.rentals;

import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.commandhandling.RoutingKey;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.config.ProcessingGroup;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.gateway.EventGateway;
import org.springframework.stereotype.Component;

@Component
@ProcessingGroup("billing")
public class Billing {
    public record Charge(int amount, @RoutingKey String reference) {}

    public record Charged(String reference) {}

    public record Billed(String reference) {}

    private final CommandGateway commands;
    private final EventGateway events;

    Billing(CommandGateway commands, EventGateway events) {
        this.commands = commands;
        this.events = events;
    }

    /** Sends the command again as a new message, as a saga does when the first response is lost. */
    @EventHandler
    void on(Rental.Rented event) {
        for (int attempt = 0; attempt < 2; attempt++) commands.sendAndWait(new Charge(10, event.id()));
        events.publish(new Billed(event.id()));
    }

    @CommandHandler
    void handle(Charge command) {
        events.publish(new Charged(command.reference()));
    }
}

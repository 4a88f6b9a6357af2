package myelin.bench;

import myelin.bench.Application.Payment;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.messaging.commandhandling.annotation.Command;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.InjectEntity;

/** An event-sourced entity. Each command appends one event. */
@EventSourcedEntity(tagKey = "account")
public class Account {
    @Command(routingKey = "account")
    public record Deposit(String account, Payment payment) {}

    public record Deposited(@EventTag String account, Payment payment) {}

    public static class Handlers {
        // Version 5.0.0 would derive another name than the command has.
        @CommandHandler(commandName = "myelin.bench.Deposit")
        public long handle(Deposit command, @InjectEntity(idProperty = "account") Account account, EventAppender events) {
            long balance = account.balance + command.payment().amount();
            events.append(new Deposited(command.account(), command.payment()));
            return balance;
        }
    }

    private long balance;

    @EntityCreator
    public Account() {}

    @EventSourcingHandler
    void on(Deposited event) {
        balance += event.payment().amount();
    }
}

package myelin.bench;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import myelin.bench.Application.Payment;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.TargetAggregateIdentifier;

/** An event-sourced aggregate. Each command appends one event. */
public class Account {
    public record Open(@TargetAggregateIdentifier String account, Payment payment) {}
    public record Deposit(@TargetAggregateIdentifier String account, Payment payment) {}
    public record Deposited(String account, Payment payment) {}

    @AggregateIdentifier
    private String id;
    private long balance;

    Account() {}

    @CommandHandler
    Account(Open command) {
        apply(new Deposited(command.account(), command.payment()));
    }

    @CommandHandler
    long handle(Deposit command) {
        apply(new Deposited(id, command.payment()));
        return balance;
    }

    @EventSourcingHandler
    void on(Deposited event) {
        id = event.account();
        balance += event.payment().amount();
    }
}

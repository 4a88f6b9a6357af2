package myelin.axon.programs.interop;

import java.util.ArrayList;
import java.util.List;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.messaging.MetaData;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.AggregateLifecycle;

/** Remembers the events from which it was loaded. */
public class Account {

    @AggregateIdentifier
    public String id;

    public final List<String> history = new ArrayList<>();

    void deposit(String account, int cents) {
        AggregateLifecycle.apply(new Api.Deposited(account, cents), Handlers.METADATA);
    }

    @EventSourcingHandler
    void on(Api.Deposited event, MetaData metadata) {
        id = event.account();
        history.add(event.cents() + " " + Handlers.describe(metadata));
    }
}

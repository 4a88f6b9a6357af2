package myelin.axon.programs.interop;

import java.util.ArrayList;
import java.util.List;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.messaging.core.Metadata;

/** Remembers the events from which it was loaded. Its tag key is the aggregate type of version 4. */
@EventSourcedEntity(tagKey = "Account")
public class Account {
    final List<String> history = new ArrayList<>();

    @EntityCreator
    public Account() {}

    @EventSourcingHandler
    void on(Api.Deposited event, Metadata metadata) {
        history.add(event.cents() + " " + Handlers.describe(metadata));
    }
}

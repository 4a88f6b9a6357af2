package myelin.shop;

import java.util.ArrayList;
import java.util.List;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.messaging.MetaData;
import org.axonframework.modelling.command.AggregateCreationPolicy;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.AggregateLifecycle;
import org.axonframework.modelling.command.CreationPolicy;
import org.axonframework.modelling.command.TargetAggregateIdentifier;
import org.axonframework.serialization.Revision;
import org.axonframework.spring.stereotype.Aggregate;

/** An order accepts every command, so that one that is sent twice shows in its history. Messages are no records, which XStream cannot read. */
@Aggregate
public class Order {
    public static class Change {
        @TargetAggregateIdentifier
        public String order;
        public String step;

        static Change of(String order, String step) {
            var command = new Change();
            command.order = order;
            command.step = step;
            return command;
        }
    }

    public static class Event {
        public String order;
        public String key;
    }

    public static class Placed extends Event {}

    @Revision("2")
    public static class ItemAdded extends Event {}

    public static class Paid extends Event {}

    public static class Shipped extends Event {}

    @AggregateIdentifier
    private String id;
    private final List<String> history = new ArrayList<>();

    @CommandHandler
    @CreationPolicy(AggregateCreationPolicy.CREATE_IF_MISSING)
    String handle(Change command) {
        if (command.step == null) return String.join(" ", history);
        Event event = switch (command.step) {
            case "placed" -> new Placed();
            case "paid" -> new Paid();
            case "shipped" -> new Shipped();
            default -> new ItemAdded();
        };
        event.order = command.order;
        event.key = command.order + "/" + command.step;
        AggregateLifecycle.apply(event, MetaData.from(Shop.metadata(event.key)));
        return event.key;
    }

    @EventSourcingHandler
    void on(Event event) {
        id = event.order;
        history.add(event.key);
    }
}

package myelin.shop;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.messaging.commandhandling.annotation.Command;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.InjectEntity;

/** An order accepts every command, so that one that is sent twice shows in its history. */
@EventSourcedEntity(tagKey = "Order")
public class Order {
    @Command(routingKey = "order")
    public record Place(String order) {}

    @Command(routingKey = "order")
    public record Change(String order, String step) {}

    public record Changed(@EventTag(key = "Order") String order, String key) {}

    public record Noted(String key) {}

    public static class Handlers {
        /** Loads the empty order, so the JPA store of version 5.0.1 numbers its events from 1. */
        @CommandHandler
        public String handle(Place command, @InjectEntity(idProperty = "order") Order order, EventAppender events) {
            return append(command.order(), "placed", events);
        }

        @CommandHandler
        public String handle(Change command, @InjectEntity(idProperty = "order") Order order, EventAppender events) {
            return command.step() == null ? String.join(" ", order.history) : append(command.order(), command.step(), events);
        }

        private static String append(String order, String step, EventAppender events) {
            var key = order + "/" + step;
            events.append(message(new Changed(order, key), key));
            return key;
        }
    }

    /** In version 5, all metadata is text. */
    static EventMessage message(Object event, String key) {
        var metadata = new HashMap<String, String>();
        Shop.metadata(key).forEach((name, value) -> metadata.put(name, value.toString()));
        return new GenericEventMessage(new MessageType(event.getClass()), event, metadata);
    }

    private final List<String> history = new ArrayList<>();

    @EntityCreator
    public Order() {}

    @EventSourcingHandler
    void on(Changed event) {
        history.add(event.key());
    }
}

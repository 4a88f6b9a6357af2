package myelin.shop;

import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;

public record Projection(Handled handled) {
    @EventHandler
    public void on(Order.Changed event, EventMessage message) {
        handled.add(event.key(), message.identifier(), message.metadata(), false);
    }

    @EventHandler
    public void on(Order.Noted event, EventMessage message) {
        handled.add(event.key(), message.identifier(), message.metadata(), false);
    }
}

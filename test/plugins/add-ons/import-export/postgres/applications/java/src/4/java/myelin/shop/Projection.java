package myelin.shop;

import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.EventMessage;
import org.axonframework.eventhandling.ReplayToken;
import org.axonframework.messaging.deadletter.DeadLetter;

public class Projection {
    final Handled handled;

    Projection(Handled handled) {
        this.handled = handled;
    }

    /** {@code letter} is null unless the event is being retried. */
    @EventHandler
    void on(Order.Event event, EventMessage<?> message, DeadLetter<EventMessage<?>> letter) {
        if (handled.processor().equals("pooled") && event.key.endsWith("/poison") && letter == null) throw new IllegalStateException(event.key);
        handled.add(event.key, message.getIdentifier(), message.getMetaData(), ReplayToken.isReplay(message));
    }
}

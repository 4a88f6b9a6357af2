package myelin.shop;

import java.util.Optional;
import org.axonframework.messaging.core.LegacyResources;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.annotation.SequencingPolicy;

@SequencingPolicy(type = Projection.ByAggregate.class)
public record Projection(Handled handled) {
    /** The default since 5.0.3. Before that, each JVM chose another segment for the events without an aggregate. */
    public static class ByAggregate implements org.axonframework.messaging.eventhandling.sequencing.SequencingPolicy {
        @Override
        public Optional<Object> getSequenceIdentifierFor(EventMessage event, ProcessingContext context) {
            return Optional.<Object>ofNullable(context.getResource(LegacyResources.AGGREGATE_IDENTIFIER_KEY)).or(() -> Optional.of("none"));
        }
    }

    @EventHandler
    public void on(Order.Changed event, EventMessage message) {
        handled.add(event.key(), message.identifier(), message.metadata(), false);
    }

    @EventHandler
    public void on(Order.Noted event, EventMessage message) {
        handled.add(event.key(), message.identifier(), message.metadata(), false);
    }
}

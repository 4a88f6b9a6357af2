package myelin.compat.rentals;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.TargetAggregateIdentifier;
import org.axonframework.spring.stereotype.Aggregate;

@Aggregate
public class Rental {
    public record Rent(@TargetAggregateIdentifier String id) {}

    public record Extend(@TargetAggregateIdentifier String id) {}

    public record Rented(String id, UUID guest, LocalDate born, List<String> phones) {
        /** Kotlin makes the same checks. */
        public Rented {
            Objects.requireNonNull(guest);
            Objects.requireNonNull(born);
        }
    }

    public record Extended(String id) {}

    @AggregateIdentifier
    private String id;

    Rental() {}

    @CommandHandler
    Rental(Rent command) {
        apply(new Rented(command.id(), UUID.randomUUID(), LocalDate.of(1990, 5, 17), new ArrayList<>(List.of("555-0100"))));
    }

    @CommandHandler
    void handle(Extend command) {
        apply(new Extended(id));
    }

    @EventSourcingHandler
    void on(Rented event) {
        id = event.id();
    }
}

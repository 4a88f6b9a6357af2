package myelin.axon.programs;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import myelin.axon.Deadlines;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.annotation.Command;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.InjectEntity;
import org.axonframework.modelling.repository.ManagedEntity;

/** The model of {@link BoxOffice}: guests book the seats of a show. It does not recognize a repeated request. */
public class Shows {
    static final String SOLD_OUT = "The show is sold out";

    private static final int SEATS = 5;
    private static final Duration REMINDER_DELAY = Duration.ofSeconds(1);

    /** The routing key spreads the commands of a show, and the attempts of a request, over all instances. */
    @Command(routingKey = "attempt")
    public record Book(String show, String guest, String attempt, boolean wantsReminder) {}

    public record Booked(@EventTag String show, String guest, String attempt, int seat, long handlerPid) {}

    public record Reminded(String guest) {}

    @EventSourcedEntity(tagKey = "show")
    public static class Show {
        private final List<String> guests = new ArrayList<>();

        @EntityCreator
        public Show() {}

        @EventSourcingHandler
        void on(Booked event) {
            guests.add(event.guest());
        }
    }

    final AtomicInteger runs = new AtomicInteger();

    /** Returns the earlier guests, on whom the decision rests. */
    @CommandHandler
    public String handle(
            Book command,
            @InjectEntity(idProperty = "show") ManagedEntity<String, Show> show,
            EventAppender events,
            Deadlines deadlines,
            ProcessingContext context) {
        runs.incrementAndGet();
        List<String> guests = show.entity() == null ? List.of() : new ArrayList<>(show.entity().guests);
        if (guests.size() >= SEATS) {
            throw new CommandExecutionException(SOLD_OUT, null);
        }
        long pid = ProcessHandle.current().pid();
        events.append(new Booked(command.show(), command.guest(), command.attempt(), guests.size() + 1, pid));
        if (command.wantsReminder()) {
            deadlines.schedule(command.guest(), REMINDER_DELAY, new Reminded(command.guest()), context);
        }
        return guests.toString();
    }
}

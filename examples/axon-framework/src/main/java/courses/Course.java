package courses;

import java.time.Duration;
import myelin.axon.Deadlines;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.annotation.Command;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.annotation.Event;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.TargetEntityId;

/** A course has a number of seats, and takes enrolments for a week. */
@EventSourcedEntity(tagKey = "course")
public class Course {
    @Command(routingKey = "course")
    public record Open(@TargetEntityId String course, int seats) {}

    @Command(routingKey = "course")
    public record Enrol(@TargetEntityId String course, String student) {}

    @Event
    public record Opened(@EventTag String course, int seats) {}

    @Event
    public record Enrolled(@EventTag String course, @EventTag String student) {}

    @Event
    public record Closed(@EventTag String course) {}

    private int freeSeats;
    private boolean isClosed;

    @EntityCreator
    public Course(Opened event) {
        freeSeats = event.seats();
    }

    @CommandHandler
    public static void handle(Open command, EventAppender events, Deadlines deadlines, ProcessingContext context) {
        events.append(new Opened(command.course(), command.seats()));
        deadlines.schedule("close/" + command.course(), Duration.ofDays(7), new Closed(command.course()), context);
    }

    @CommandHandler
    public void handle(Enrol command, EventAppender events) {
        if (isClosed || freeSeats == 0) {
            throw new CommandExecutionException(isClosed ? "The course is closed" : "The course is full", null);
        }
        events.append(new Enrolled(command.course(), command.student()));
    }

    @EventSourcingHandler
    void on(Enrolled event) {
        freeSeats--;
    }

    @EventSourcingHandler
    void on(Closed event) {
        isClosed = true;
    }
}

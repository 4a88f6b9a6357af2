package myelin.compat.dcb;

import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.InjectEntity;

/** Students enrol in courses with limited capacity. Each enrolment event belongs to both a course and a student. */
public class Courses {

    static final int PLACES = 3;

    public record Enrol(String course, String student) {}

    public record Enrolled(@EventTag String course, @EventTag String student) {}

    @EventSourcedEntity(tagKey = "course")
    public static class Course {
        int students;

        @EntityCreator
        public Course() {}

        @EventSourcingHandler
        void on(Enrolled event) {
            students++;
        }
    }

    @CommandHandler
    public boolean handle(Enrol command, @InjectEntity(idProperty = "course") Course course, EventAppender events) {
        if (course.students >= PLACES) {
            return false;
        }
        events.append(new Enrolled(command.course(), command.student()));
        return true;
    }

    static EventSourcingConfigurer configurer() {
        return EventSourcingConfigurer.create()
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Course.class))
                .registerCommandHandlingModule(
                        CommandHandlingModule.named("courses").commandHandlers().annotatedCommandHandlingComponent(c -> new Courses()));
    }
}

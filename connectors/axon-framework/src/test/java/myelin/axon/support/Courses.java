package myelin.axon.support;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.annotation.Command;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.messaging.queryhandling.QueryUpdateEmitter;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.modelling.annotation.InjectEntity;
import org.axonframework.modelling.repository.ManagedEntity;

/** The model of the tests: students enrol in courses with three seats. An instance also records what its handlers do. */
public class Courses {
    public static final int SEATS = 3;

    @Command(routingKey = "course")
    public record Enrol(String course, String student) {}

    public record Enrolled(@EventTag String course, String student) {}

    public record Renamed(@EventTag String course) {}

    public record Full(String code, int seats) {}

    public record FindStudents(String course) {}

    @EventSourcedEntity(tagKey = "course")
    public static class Course {
        public final List<String> students = new ArrayList<>();

        @EntityCreator
        public Course() {}

        @EventSourcingHandler
        void on(Enrolled event) {
            students.add(event.student());
        }
    }

    public final AtomicInteger runs = new AtomicInteger();
    public final Set<String> threads = ConcurrentHashMap.newKeySet();
    public final List<Enrolled> projected = new CopyOnWriteArrayList<>();
    /** Runs in the command handler, after the entity was loaded. */
    public volatile BiConsumer<Enrol, ProcessingContext> whileDeciding = (command, context) -> {};

    public volatile Consumer<Enrolled> whileProjecting = event -> {};

    /** Returns the student's seat, from 1 on. A student who has one causes no event. */
    @CommandHandler
    public int handle(
            Enrol command,
            @InjectEntity(idProperty = "course") ManagedEntity<String, Course> course,
            EventAppender events,
            ProcessingContext context) {
        runs.incrementAndGet();
        threads.add(Thread.currentThread().getName());
        whileDeciding.accept(command, context);
        List<String> students = course.entity() == null ? List.of() : List.copyOf(course.entity().students);
        if (students.contains(command.student())) {
            return students.indexOf(command.student()) + 1;
        }
        if (students.size() >= SEATS) {
            throw new CommandExecutionException("The course is full", null, new Full("FULL", SEATS));
        }
        events.append(new Enrolled(command.course(), command.student()));
        return students.size() + 1;
    }

    @EventHandler
    public void on(Enrolled event, QueryUpdateEmitter updates) {
        whileProjecting.accept(event);
        projected.add(event);
        updates.emit(FindStudents.class, query -> query.course().equals(event.course()), event.student());
    }

    @QueryHandler
    public List<String> handle(FindStudents query) {
        return projected.stream()
                .filter(event -> event.course().equals(query.course()))
                .map(Enrolled::student)
                .toList();
    }
}

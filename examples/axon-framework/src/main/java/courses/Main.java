package courses;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.modelling.ConcurrencyException;

/** Opens the course that the argument names, and lets five students compete for its three seats. */
public class Main {
    /** Nothing here refers to Myelin. The framework finds the connector on the class path. */
    static EventSourcingConfigurer configurer() {
        return EventSourcingConfigurer.create()
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Course.class));
    }

    public static void main(String[] args) {
        String course = args.length > 0 ? args[0] : "logic";
        var application = configurer().start();
        try {
            var commands = application.getComponent(CommandGateway.class);
            commands.sendAndWait(new Course.Open(course, 3));
            var outcomes = new ConcurrentHashMap<String, String>();
            try (var students = Executors.newVirtualThreadPerTaskExecutor()) {
                for (String student : List.of("ada", "bob", "cy", "dee", "eve")) {
                    students.execute(() -> outcomes.put(student, enrol(commands, course, student)));
                }
            }
            outcomes.entrySet().stream()
                    .sorted(Map.Entry.<String, String>comparingByValue().reversed())
                    .forEach(outcome -> System.out.println(outcome.getKey() + ": " + outcome.getValue()));
        } finally {
            application.shutdown();
        }
    }

    private static String enrol(CommandGateway commands, String course, String student) {
        while (true) {
            try {
                commands.sendAndWait(new Course.Enrol(course, student));
                return "enrolled";
            } catch (CommandExecutionException rejection) {
                return rejection.getMessage();
            } catch (ConcurrencyException conflict) {
                // Another student has enrolled since the course was loaded. Nothing was stored, so decide again.
            }
        }
    }
}

package courses;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import myelin.axon.MyelinEnhancer;
import myelin.axon.junit.MyelinExtension;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class CourseTest {
    @RegisterExtension
    final MyelinExtension myelin = new MyelinExtension();

    private AxonConfiguration application;
    private CommandGateway commands;

    @BeforeEach
    void start() {
        application = Main.configurer()
                .componentRegistry(registry -> registry.registerEnhancer(new MyelinEnhancer(myelin.settings())))
                .start();
        commands = application.getComponent(CommandGateway.class);
    }

    @AfterEach
    void stop() {
        application.shutdown();
    }

    @Test
    void closesAfterAWeek() {
        commands.sendAndWait(new Course.Open("logic", 3));
        myelin.advance(Duration.ofDays(7));
        var error = assertThrows(
                CommandExecutionException.class, () -> commands.sendAndWait(new Course.Enrol("logic", "ada")));
        assertEquals("The course is closed", error.getMessage());
    }
}

package myelin.compat.framework;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.event.axon.AxonServerEventScheduler;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.GenericEventMessage;
import org.axonframework.eventhandling.gateway.EventGateway;
import org.axonframework.eventhandling.scheduling.java.SimpleScheduleToken;
import org.axonframework.messaging.interceptors.CorrelationDataInterceptor;
import org.axonframework.serialization.json.JacksonSerializer;

/** Schedules deadlines by key, and handles a command with two events, the first of which causes a third. */
public final class Deadlines {

    public record Place(String order) {}

    public record Placed(String order) {}

    public record Reserved(String order) {}

    public record Billed(String order) {}

    public record PaymentOverdue(String order) {}

    @CommandHandler
    public void handle(Place command, EventGateway events) {
        events.publish(new Placed(command.order()), new Reserved(command.order()));
    }

    @EventHandler
    public void on(Placed event, EventGateway events) {
        events.publish(new Billed(event.order()));
    }

    @EventHandler
    public void on(PaymentOverdue event) {
        System.out.println("= " + event);
    }

    public static void main(String[] arguments) throws Exception {
        var server = AxonServerConfiguration.builder().servers(arguments[0]).build();
        var application = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .registerCommandHandler(c -> new Deadlines())
                .registerEventHandler(c -> new Deadlines())
                .start();
        // The connector's default command bus lacks this, so the events of a command would have no metadata.
        application.commandBus().registerHandlerInterceptor(new CorrelationDataInterceptor<>(application.correlationDataProviders()));
        var scheduler = AxonServerEventScheduler.builder().eventSerializer(application.eventSerializer())
                .connectionManager(application.getComponent(AxonServerConnectionManager.class)).build();
        scheduler.start();
        for (String order : List.of("17", "17", "18")) {
            var deadline = new SimpleScheduleToken("key:pay/" + order);
            var event = GenericEventMessage.asEventMessage(new PaymentOverdue(order))
                    .andMetaData(Map.of("myelin.tag.order", order));
            scheduler.reschedule(deadline, Duration.ofMinutes(15), event);
        }
        scheduler.cancelSchedule(new SimpleScheduleToken("key:pay/18"));
        System.out.println("= scheduled");
        System.in.read();
        System.exit(0);
    }
}

package myelin.compat.dcb;

import com.google.protobuf.ByteString;
import io.axoniq.axonserver.grpc.event.dcb.Event;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;

/** Schedules deadlines by key, and handles a command with two events, the first of which causes a third. */
public final class Deadlines {

    public record Place(String order) {}

    public record Placed(String order) {}

    public record Reserved(String order) {}

    public record Billed(String order) {}

    @CommandHandler
    public void handle(Place command, EventAppender events) {
        events.append(new Placed(command.order()), new Reserved(command.order()));
    }

    @EventHandler
    public void on(Placed event, EventAppender events) {
        events.append(new Billed(event.order()));
    }

    public static void main(String[] arguments) throws Exception {
        var server = new AxonServerConfiguration();
        server.setServers(arguments[0]);
        var billing = EventProcessorModule.pooledStreaming("billing")
                .eventHandlingComponents(components -> components.autodetected(c -> new Deadlines())).notCustomized();
        var application = EventSourcingConfigurer.create()
                .registerCommandHandlingModule(
                        CommandHandlingModule.named("orders").commandHandlers().annotatedCommandHandlingComponent(c -> new Deadlines()))
                .messaging(messaging -> messaging.eventProcessing(all -> all.pooledStreaming(pooled -> pooled.processor(billing))))
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server))
                .start();
        var channel = application.getComponent(AxonServerConnectionManager.class).getConnection().dcbEventChannel();
        for (String order : List.of("17", "17", "18")) {
            var event = Event.newBuilder().setIdentifier(UUID.randomUUID().toString())
                    .setName("com.shop.PaymentOverdue").setVersion("0.0.1").setPayload(ByteString.copyFromUtf8("{}"))
                    .putMetadata("myelin.tag.order", order).build();
            channel.reschedule("key:pay/" + order, Duration.ofMinutes(15), event).join();
        }
        channel.cancelSchedule("key:pay/18").join();
        System.out.println("= scheduled");
        System.in.read();
        System.exit(0);
    }
}

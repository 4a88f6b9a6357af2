package myelin.compat.retries;

import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Executors;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.CommandBus;
import org.axonframework.messaging.commandhandling.GenericCommandMessage;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.commandhandling.gateway.CommandDispatcher;
import org.axonframework.messaging.commandhandling.retry.RetryingCommandBus;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.correlation.CorrelationDataProviderRegistry;
import org.axonframework.messaging.core.correlation.DefaultCorrelationDataProviderRegistry;
import org.axonframework.messaging.core.correlation.SimpleCorrelationDataProvider;
import org.axonframework.messaging.core.retry.AsyncRetryScheduler;
import org.axonframework.messaging.core.retry.ExponentialBackOffRetryPolicy;
import org.axonframework.messaging.core.retry.MaxAttemptsPolicy;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;

/** The program that test/idempotency/frameworks.slow.test.ts describes, for Axon Framework 5. */
public final class Retries {

    public record Place(String order) {}

    public record Ship(String order) {}

    public record Flaky(String order) {}

    public record Placed(String order) {}

    public record Shipped(String order) {}

    @CommandHandler
    public void handle(Place command, EventAppender events) {
        events.append(new Placed(command.order()), new Placed(command.order()));
    }

    @CommandHandler
    public void handle(Ship command, EventAppender events) {
        events.append(new Shipped(command.order()));
    }

    @EventHandler
    public void on(Placed event, CommandDispatcher commands) {
        commands.send(new Ship(event.order())).getResultMessage().join();
    }

    public static void main(String[] arguments) {
        var server = new AxonServerConfiguration();
        server.setServers(arguments[0]);
        var configurer = EventSourcingConfigurer.create()
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server))
                .registerCommandHandlingModule(
                        CommandHandlingModule.named("orders").commandHandlers().annotatedCommandHandlingComponent(c -> new Retries()))
                .messaging(messaging -> messaging.registerCorrelationDataProvider(c -> new SimpleCorrelationDataProvider("requestId"))
                        .eventProcessing(processing -> processing.pooledStreaming(pooled -> pooled
                                .defaultProcessor("shipping", handlers -> handlers.autodetected(c -> new Retries())))));
        if (arguments[1].equals("uncorrelated")) {
            configurer.componentRegistry(registry ->
                    registry.registerComponent(CorrelationDataProviderRegistry.class, c -> new DefaultCorrelationDataProviderRegistry()));
        }
        var commandBus = configurer.start().getComponent(CommandBus.class);
        var policy = new MaxAttemptsPolicy(new ExponentialBackOffRetryPolicy(100), 10);
        var retrying = new RetryingCommandBus(commandBus, new AsyncRetryScheduler(policy, Executors.newScheduledThreadPool(1)));
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String order = input.next();
            Object payload = order.equals("flaky") ? new Flaky(order) : new Place(order);
            var command = new GenericCommandMessage(new MessageType(payload.getClass()), payload, Map.of("requestId", order));
            var reply = retrying.dispatch(command, null).join();
            System.out.println(order + " " + (reply == null ? "null {}" : reply.payload() + " " + Map.copyOf(reply.metadata())));
        }
        Runtime.getRuntime().halt(0);
    }
}

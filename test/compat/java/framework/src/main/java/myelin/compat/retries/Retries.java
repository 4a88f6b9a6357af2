package myelin.compat.retries;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.Executors;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.commandhandling.GenericCommandMessage;
import org.axonframework.commandhandling.callbacks.FutureCallback;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.commandhandling.gateway.DefaultCommandGateway;
import org.axonframework.commandhandling.gateway.IntervalRetryScheduler;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.messaging.correlation.MessageOriginProvider;
import org.axonframework.messaging.correlation.SimpleCorrelationDataProvider;
import org.axonframework.messaging.interceptors.CorrelationDataInterceptor;
import org.axonframework.modelling.command.AggregateCreationPolicy;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.CreationPolicy;
import org.axonframework.modelling.command.TargetAggregateIdentifier;
import org.axonframework.serialization.json.JacksonSerializer;

/** The program that test/idempotency/frameworks.slow.test.ts describes, for Axon Framework 4. */
public final class Retries {

    public record Place(@TargetAggregateIdentifier String order) {}

    public record Ship(@TargetAggregateIdentifier String order) {}

    public record Flaky(@TargetAggregateIdentifier String order) {}

    public record Placed(String order) {}

    public record Shipped(String order) {}

    public static class Order {
        @AggregateIdentifier
        String id;

        @CommandHandler
        @CreationPolicy(AggregateCreationPolicy.CREATE_IF_MISSING)
        public void handle(Place command) {
            apply(new Placed(command.order()));
            apply(new Placed(command.order()));
        }

        @CommandHandler
        public void handle(Ship command) {
            apply(new Shipped(command.order()));
        }

        @EventSourcingHandler
        public void on(Placed event) {
            id = event.order();
        }
    }

    @EventHandler
    public void on(Placed event, CommandGateway commands) {
        commands.sendAndWait(new Ship(event.order()));
    }

    public static void main(String[] arguments) {
        var key = new SimpleCorrelationDataProvider("requestId");
        var application = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> AxonServerConfiguration.builder().servers(arguments[0]).build())
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .configureCorrelationDataProviders(c -> List.of(new MessageOriginProvider(), key))
                .configureAggregate(Order.class)
                .registerEventHandler(c -> new Retries())
                .buildConfiguration();
        if (!arguments[1].equals("uncorrelated")) {
            application.commandBus().registerHandlerInterceptor(new CorrelationDataInterceptor<>(application.correlationDataProviders()));
        }
        application.start();
        var commandBus = application.commandBus();
        var retries = IntervalRetryScheduler.builder()
                .retryExecutor(Executors.newScheduledThreadPool(1)).retryInterval(500).maxRetryCount(10).build();
        var gateway = DefaultCommandGateway.builder().commandBus(commandBus).retryScheduler(retries).build();
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String order = input.next();
            var command = GenericCommandMessage.asCommandMessage(order.equals("flaky") ? new Flaky(order) : new Place(order));
            var reply = new FutureCallback<Object, Object>();
            gateway.send(command.andMetaData(Map.of("requestId", order)), reply);
            var metadata = reply.getResult().getMetaData().withoutKeys(Set.of("correlationId", "traceId", "requestId"));
            System.out.println(order + " " + reply.getResult().getPayload() + " " + Map.copyOf(metadata));
        }
        Runtime.getRuntime().halt(0);
    }
}

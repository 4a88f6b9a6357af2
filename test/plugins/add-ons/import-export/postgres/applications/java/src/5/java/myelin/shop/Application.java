package myelin.shop;

import java.time.Duration;
import java.util.List;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.conversion.json.JacksonConverter;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.jpa.AggregateBasedJpaEventStorageEngine;
import org.axonframework.eventsourcing.eventstore.jpa.JpaPollingEventCoordinator;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventhandling.gateway.EventGateway;
import org.axonframework.messaging.eventhandling.processing.streaming.StreamingEventProcessor;
import org.axonframework.messaging.eventhandling.processing.streaming.pooled.PooledStreamingEventProcessorModule;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jpa.JpaTokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jpa.JpaTokenStoreConfiguration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionTemplate;

/** The shop on Axon Framework 5, without Spring Boot. */
public record Application(Configuration axon, Database database) implements Shop {
    /** How soon an idle segment stores its token, a free one is claimed, and the other instance's events are found. */
    private static final int INTERVAL_MS = 200;

    public static void main(String[] args) throws Exception {
        var database = new Database(System.getProperty("shop.database"), Boolean.getBoolean("shop.create-tables"));
        var handlers = CommandHandlingModule.named("orders").commandHandlers().annotatedCommandHandlingComponent(c -> new Order.Handlers());
        var axon = EventSourcingConfigurer.create()
                .componentRegistry(registry -> {
                    registry.registerComponent(TransactionManager.class, c -> database);
                    if (!Boolean.getBoolean("axon.axonserver.enabled")) registry.registerComponent(EventStorageEngine.class, c -> jpaStore(c, database));
                })
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Order.class))
                .registerCommandHandlingModule(handlers)
                .messaging(messaging -> messaging.eventProcessing(processing -> processing.pooledStreaming(pooled -> pooled
                        .processor(processor("pooled", 4, new Projection(new Handled(database.pool, "pooled")), database))
                        .processor(processor("lagging", 1, new Projection(new Handled(database.pool, "lagging")), database))
                        .processor(processor("shipping", 1, new Shipping(new JdbcTemplate(database.pool)), database)))))
                .start();
        // A shutdown releases the tokens.
        Runtime.getRuntime().addShutdownHook(new Thread(axon::shutdown));
        Calls.serve(new Application(axon, database));
    }

    private static EventStorageEngine jpaStore(Configuration axon, Database database) {
        var coordinator = new JpaPollingEventCoordinator(database, Duration.ofMillis(INTERVAL_MS));
        var converter = axon.getComponent(EventConverter.class);
        return new AggregateBasedJpaEventStorageEngine(database, database, converter, settings -> settings.eventCoordinator(coordinator));
    }

    /** Each instance takes two segments at most. */
    private static PooledStreamingEventProcessorModule processor(String name, int segments, Object handler, Database database) {
        return EventProcessorModule.pooledStreaming(name)
                .eventHandlingComponents(components -> components.autodetected(c -> handler))
                .customized((c, settings) -> settings
                        .tokenStore(new JpaTokenStore(database, new JacksonConverter(), JpaTokenStoreConfiguration.DEFAULT))
                        .initialSegmentCount(segments)
                        .maxClaimedSegments(2)
                        .batchSize(10)
                        .tokenClaimInterval(INTERVAL_MS)
                        .claimExtensionThreshold(INTERVAL_MS));
    }

    @Override
    public String change(String order, String step) {
        Object command = "placed".equals(step) ? new Order.Place(order) : new Order.Change(order, step);
        return axon.getComponent(CommandGateway.class).sendAndWait(command, String.class);
    }

    @Override
    public void note(String key) {
        axon.getComponent(EventGateway.class).publish(List.of(Order.message(new Order.Noted(key), key))).join();
    }

    @Override
    public void rollBack(Runnable action) {
        new TransactionTemplate(database.transactions).executeWithoutResult(transaction -> {
            action.run();
            transaction.flush();
            transaction.setRollbackOnly();
        });
    }

    @Override
    public void stop(String name) {
        axon.getComponents(StreamingEventProcessor.class).get(name).shutdown().join();
    }
}

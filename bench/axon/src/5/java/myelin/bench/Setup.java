package myelin.bench;

import static myelin.bench.Main.FETCH_EVENTS;
import static myelin.bench.Main.PROCESSOR_BATCH_EVENTS;

import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.conversion.json.JacksonConverter;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.jpa.AggregateBasedJpaEventStorageEngine;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventhandling.processing.streaming.StreamingEventProcessor;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jpa.JpaTokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jpa.JpaTokenStoreConfiguration;

/** The application on Axon Framework 5. The framework finds whichever connector is on the class path. */
record Setup(Configuration axon, CommandGateway gateway, Balances balances) implements Application {
    private static final String PROCESSOR = "balances";

    /** {@code onProjected} gets the number of events in each batch that the projection has committed. */
    static Application start(String jdbcUrl, IntConsumer onProjected) {
        var database = new Database(jdbcUrl);
        var balances = new Balances(database.jdbc, onProjected);
        var tokens = new JpaTokenStore(database, new JacksonConverter(), JpaTokenStoreConfiguration.DEFAULT);
        var processor = EventProcessorModule.pooledStreaming(PROCESSOR)
                .eventHandlingComponents(components -> components.autodetected(c -> balances))
                .customized((c, settings) -> settings.tokenStore(tokens).initialSegmentCount(1).batchSize(PROCESSOR_BATCH_EVENTS));
        var handlers = CommandHandlingModule.named("accounts").commandHandlers().annotatedCommandHandlingComponent(c -> new Account.Handlers());
        var axon = EventSourcingConfigurer.create()
                .componentRegistry(registry -> {
                    registry.registerComponent(TransactionManager.class, c -> database);
                    if (System.getProperty("axon.axonserver.servers") == null) useJpaStore(registry, database);
                    else Connector.configure(registry);
                })
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Account.class))
                .registerCommandHandlingModule(handlers)
                .messaging(messaging -> messaging.eventProcessing(processing -> processing.pooledStreaming(pooled -> pooled.processor(processor))))
                .start();
        return new Setup(axon, axon.getComponent(CommandGateway.class), balances);
    }

    private static void useJpaStore(ComponentRegistry registry, Database database) {
        System.setProperty("axon.axonserver.enabled", "false");
        // By default, loading an entity ends with a further query that finds nothing.
        registry.registerComponent(EventStorageEngine.class, c -> new AggregateBasedJpaEventStorageEngine(
                database,
                database,
                c.getComponent(EventConverter.class),
                settings -> settings.batchSize(FETCH_EVENTS).finalBatchPredicate(batch -> batch.size() < FETCH_EVENTS)));
    }

    @Override
    public void open(String account, Payment payment) throws Exception {
        deposit(account, payment);
    }

    @Override
    public long deposit(String account, Payment payment) throws Exception {
        return gateway.send(new Account.Deposit(account, payment), Long.class, null).get(1, TimeUnit.MINUTES);
    }

    @Override
    public Runnable resetProjection() {
        StreamingEventProcessor processor = axon.getComponents(StreamingEventProcessor.class).get(PROCESSOR);
        processor.shutdown().join();
        balances.reset();
        return processor::start;
    }

    @Override
    public long accountsWith(long balance) {
        return balances.accountsWith(balance);
    }
}

package myelin.bench;

import com.zaxxer.hikari.HikariDataSource;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.common.jdbc.ConnectionProvider;
import org.axonframework.common.jdbc.UnitOfWorkAwareConnectionProviderWrapper;
import org.axonframework.common.transaction.NoTransactionManager;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.TrackingEventProcessorConfiguration;
import org.axonframework.eventhandling.tokenstore.jdbc.JdbcTokenStore;
import org.axonframework.eventhandling.tokenstore.jdbc.PostgresTokenTableFactory;
import org.axonframework.eventsourcing.eventstore.jdbc.JdbcEventStorageEngine;
import org.axonframework.eventsourcing.eventstore.jdbc.PostgresEventTableFactory;
import org.axonframework.messaging.interceptors.CorrelationDataInterceptor;
import org.axonframework.messaging.unitofwork.CurrentUnitOfWork;
import org.axonframework.serialization.Serializer;
import org.axonframework.serialization.json.JacksonSerializer;

/** Configures the application. The two sides of the comparison differ only in {@link #withMyelin} and {@link #withJdbc}. */
final class Setup {
    static final int CALLERS_MAX = 32;
    private static final int PROCESSOR_BATCH_EVENTS = 100;
    private static final int FETCH_EVENTS = 1000;
    private static final Serializer SERIALIZER = JacksonSerializer.defaultSerializer();

    /** Returns a pool in which a unit of work is one transaction. Other statements commit on their own, which saves a round trip. */
    static ConnectionProvider pool(String url) {
        var pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        // The processor and the event store's reader need a connection each.
        pool.setMaximumPoolSize(CALLERS_MAX + 2);
        return new UnitOfWorkAwareConnectionProviderWrapper(() -> {
            var connection = pool.getConnection();
            connection.setAutoCommit(!CurrentUnitOfWork.isStarted());
            return connection;
        });
    }

    static Configurer withMyelin(String address) {
        var server = AxonServerConfiguration.builder().servers(address).componentName("bench").build();
        server.setCommandThreads(CALLERS_MAX);
        var configurer = DefaultConfigurer.defaultConfiguration().registerComponent(AxonServerConfiguration.class, c -> server);
        // The default local bus has this interceptor, so without it, only the other side's events would have metadata.
        configurer.onInitialize(c -> c.onStart(
                () -> c.commandBus().registerHandlerInterceptor(new CorrelationDataInterceptor<>(c.correlationDataProviders()))));
        return configurer;
    }

    static Configurer withJdbc(ConnectionProvider database) {
        var engine = JdbcEventStorageEngine.builder()
                .connectionProvider(database)
                .transactionManager(NoTransactionManager.INSTANCE)
                .eventSerializer(SERIALIZER)
                .snapshotSerializer(SERIALIZER)
                .batchSize(FETCH_EVENTS)
                // By default, loading an aggregate ends with a further query that finds nothing.
                .finalAggregateBatchPredicate(batch -> batch.size() < FETCH_EVENTS)
                .build();
        engine.createSchema(PostgresEventTableFactory.INSTANCE);
        return DefaultConfigurer.defaultConfiguration(false).configureEmbeddedEventStore(c -> engine);
    }

    static Configuration start(Configurer configurer, ConnectionProvider database, Balances balances) {
        var tokens = JdbcTokenStore.builder().connectionProvider(database).serializer(SERIALIZER).build();
        tokens.createSchema(PostgresTokenTableFactory.INSTANCE);
        // A pooled processor would poll the JDBC store every 500 ms, whereas a commit wakes a tracking processor.
        configurer.eventProcessing()
                .usingTrackingEventProcessors()
                .registerTrackingEventProcessorConfiguration(
                        c -> TrackingEventProcessorConfiguration.forSingleThreadedProcessing().andBatchSize(PROCESSOR_BATCH_EVENTS))
                .registerTokenStore(c -> tokens)
                .registerEventHandler(c -> balances);
        return configurer.configureSerializer(c -> SERIALIZER).configureAggregate(Account.class).start();
    }
}

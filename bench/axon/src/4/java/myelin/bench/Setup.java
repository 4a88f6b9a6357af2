package myelin.bench;

import static myelin.bench.Main.CALLERS_MAX;
import static myelin.bench.Main.FETCH_EVENTS;
import static myelin.bench.Main.PROCESSOR_BATCH_EVENTS;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
import myelin.compat.tuning.DirectCalls;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.ManagedChannelCustomizer;
import org.axonframework.axonserver.connector.command.AxonServerCommandBus;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.commandhandling.gateway.DefaultCommandGateway;
import org.axonframework.common.caching.WeakReferenceCache;
import org.axonframework.common.jdbc.ConnectionProvider;
import org.axonframework.common.jdbc.UnitOfWorkAwareConnectionProviderWrapper;
import org.axonframework.common.transaction.NoTransactionManager;
import org.axonframework.config.AggregateConfigurer;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.TrackingEventProcessor;
import org.axonframework.eventhandling.TrackingEventProcessorConfiguration;
import org.axonframework.eventhandling.tokenstore.jdbc.JdbcTokenStore;
import org.axonframework.eventhandling.tokenstore.jdbc.PostgresTokenTableFactory;
import org.axonframework.eventsourcing.eventstore.jdbc.JdbcEventStorageEngine;
import org.axonframework.eventsourcing.eventstore.jdbc.PostgresEventTableFactory;
import org.axonframework.messaging.interceptors.CorrelationDataInterceptor;
import org.axonframework.messaging.unitofwork.CurrentUnitOfWork;
import org.axonframework.serialization.Serializer;
import org.axonframework.serialization.json.JacksonSerializer;

/** The application on Axon Framework 4. The two sides of the comparison differ only in {@link #withMyelin} and {@link #withJdbc}. */
record Setup(Configuration axon, CommandGateway gateway, Balances balances) implements Application {
    private static final Serializer SERIALIZER = JacksonSerializer.defaultSerializer();

    /** {@code onProjected} gets the number of events in each batch that the projection has committed. */
    static Application start(String jdbcUrl, IntConsumer onProjected) throws SQLException {
        String servers = System.getProperty("axon.axonserver.servers");
        var database = pool(jdbcUrl);
        var balances = new Balances(database, onProjected);
        var axon = start(servers == null ? withJdbc(database) : withMyelin(servers), database, balances);
        var bus = Boolean.getBoolean("localBus") ? ((AxonServerCommandBus) axon.commandBus()).localSegment() : axon.commandBus();
        return new Setup(axon, DefaultCommandGateway.builder().commandBus(bus).build(), balances);
    }

    @Override
    public void open(String account, Payment payment) {
        gateway.sendAndWait(new Account.Open(account, payment), 1, TimeUnit.MINUTES);
    }

    @Override
    public long deposit(String account, Payment payment) {
        return gateway.sendAndWait(new Account.Deposit(account, payment), 1, TimeUnit.MINUTES);
    }

    @Override
    public Runnable resetProjection() {
        var processor = (TrackingEventProcessor) axon.eventProcessingConfiguration().eventProcessors().get("myelin.bench");
        processor.shutDown();
        processor.resetTokens();
        return processor::start;
    }

    @Override
    public long accountsWith(long balance) throws SQLException {
        return balances.accountsWith(balance);
    }

    /** Returns a pool in which a unit of work is one transaction. Other statements commit on their own, which saves a round trip. */
    private static ConnectionProvider pool(String url) {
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

    private static Configurer withMyelin(String address) {
        String context = System.getProperty("axon.axonserver.context");
        var server = AxonServerConfiguration.builder().servers(address).context(context).componentName("bench").build();
        server.setCommandThreads(CALLERS_MAX);
        var configurer = DefaultConfigurer.defaultConfiguration().registerComponent(AxonServerConfiguration.class, c -> server);
        if (Boolean.getBoolean("directCalls"))
            configurer.registerComponent(ManagedChannelCustomizer.class, c -> channel -> channel.intercept(new DirectCalls()));
        // The default local bus has this interceptor, so without it, only the other side's events would have metadata.
        configurer.onInitialize(c -> c.onStart(
                () -> c.commandBus().registerHandlerInterceptor(new CorrelationDataInterceptor<>(c.correlationDataProviders()))));
        return configurer;
    }

    private static Configurer withJdbc(ConnectionProvider database) {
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

    private static Configuration start(Configurer configurer, ConnectionProvider database, Balances balances) {
        var tokens = JdbcTokenStore.builder().connectionProvider(database).serializer(SERIALIZER).build();
        tokens.createSchema(PostgresTokenTableFactory.INSTANCE);
        // A pooled processor would poll the JDBC store every 500 ms, whereas a commit wakes a tracking processor.
        configurer.eventProcessing()
                .usingTrackingEventProcessors()
                .registerTrackingEventProcessorConfiguration(
                        c -> TrackingEventProcessorConfiguration.forSingleThreadedProcessing().andBatchSize(PROCESSOR_BATCH_EVENTS))
                .registerTokenStore(c -> tokens)
                .registerEventHandler(c -> balances);
        var accounts = AggregateConfigurer.defaultConfiguration(Account.class);
        if (Boolean.getBoolean("cache")) accounts.configureCache(c -> new WeakReferenceCache());
        return configurer.configureSerializer(c -> SERIALIZER).configureAggregate(accounts).start();
    }
}

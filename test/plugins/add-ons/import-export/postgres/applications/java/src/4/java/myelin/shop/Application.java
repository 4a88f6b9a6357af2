package myelin.shop;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Instant;
import java.util.List;
import javax.sql.DataSource;
import org.axonframework.config.Configuration;
import org.axonframework.config.ConfigurerModule;
import org.axonframework.config.EventProcessingConfigurer;
import org.axonframework.eventhandling.GenericEventMessage;
import org.axonframework.eventhandling.PropagatingErrorHandler;
import org.axonframework.eventhandling.StreamingEventProcessor;
import org.axonframework.eventhandling.TrackingEventProcessorConfiguration;
import org.axonframework.eventhandling.tokenstore.jdbc.JdbcTokenStore;
import org.axonframework.eventhandling.tokenstore.jdbc.PostgresTokenTableFactory;
import org.axonframework.serialization.Serializer;
import org.axonframework.spring.jdbc.SpringDataSourceConnectionProvider;
import org.axonframework.spring.messaging.unitofwork.SpringTransactionManager;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.jdbc.DataSourceBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** The shop on Axon Framework 4. Spring Boot chooses its stores, as it does for most applications. */
@SpringBootApplication(proxyBeanMethods = false)
public class Application {
    private static final int SEGMENTS = 4;
    /** How soon an idle segment stores its token, and a free one is claimed. The defaults are seconds. */
    private static final int INTERVAL_MS = 200;

    public static void main(String[] args) throws Exception {
        var spring = SpringApplication.run(Application.class, args);
        Calls.serve(new Operations(spring.getBean(Configuration.class), spring.getBean(PlatformTransactionManager.class)));
    }

    @Bean
    @Primary
    Serializer serializer(@Value("${shop.serializer}") String name) {
        return Serializers.named(name);
    }

    /** Each instance takes half of the segments of {@code tracking} and {@code pooled}. See also {@code application.properties}. */
    @Bean
    ConfigurerModule processors(DataSource database, Serializer serializer, @Value("${shop.second-database:}") String secondUrl) {
        return configurer -> {
            var processing = configurer.eventProcessing();
            processing.registerDefaultListenerInvocationErrorHandler(c -> PropagatingErrorHandler.instance())
                    .registerTrackingEventProcessorConfiguration(c -> tracking(1))
                    .registerTrackingEventProcessorConfiguration("tracking", c -> tracking(SEGMENTS / 2).andInitialSegmentsCount(SEGMENTS))
                    .registerPooledStreamingEventProcessorConfiguration(
                            "pooled", (c, pooled) -> pooled.maxClaimedSegments(SEGMENTS / 2).claimExtensionThreshold(INTERVAL_MS));
            for (var name : List.of("tracking", "pooled", "replaying")) project(processing, new Handled(database, name));
            project(processing, new Handled(secondUrl.isEmpty() ? database : moveTokens(processing, "lagging", secondUrl, serializer), "lagging"));
        };
    }

    private static TrackingEventProcessorConfiguration tracking(int threads) {
        return TrackingEventProcessorConfiguration.forParallelProcessing(threads)
                .andBatchSize(10)
                .andTokenClaimInterval(INTERVAL_MS, MILLISECONDS)
                .andEventAvailabilityTimeout(INTERVAL_MS, MILLISECONDS);
    }

    private static void project(EventProcessingConfigurer processing, Handled handled) {
        var projection = new Projection(handled);
        processing.registerEventHandler(c -> projection).assignHandlerInstancesMatching(handled.processor(), projection::equals);
    }

    /** Keeps a processor's token in another database, and returns that database. */
    private static DataSource moveTokens(EventProcessingConfigurer processing, String processor, String url, Serializer serializer) {
        var database = DataSourceBuilder.create().url(url).build();
        var tokens = JdbcTokenStore.builder().connectionProvider(new SpringDataSourceConnectionProvider(database)).serializer(serializer).build();
        tokens.createSchema(PostgresTokenTableFactory.INSTANCE);
        processing.registerTokenStore(processor, c -> tokens)
                .registerTransactionManager(processor, c -> new SpringTransactionManager(new DataSourceTransactionManager(database)));
        return database;
    }

    private record Operations(Configuration axon, PlatformTransactionManager transactions) implements Shop {
        @Override
        public String change(String order, String step) {
            return axon.commandGateway().sendAndWait(Order.Change.of(order, step));
        }

        @Override
        public void note(String key) {
            var event = new Order.Event();
            event.key = key;
            axon.eventBus().publish(new GenericEventMessage<>(event, Shop.metadata(key)));
        }

        @Override
        public void rollBack(Runnable action) {
            new TransactionTemplate(transactions).executeWithoutResult(transaction -> {
                action.run();
                transaction.setRollbackOnly();
            });
        }

        @Override
        public void stop(String name) {
            processor(name).shutDown();
        }

        @Override
        public void rewind(String name, long timeMs) {
            processor(name).resetTokens(source -> source.createTokenAt(Instant.ofEpochMilli(timeMs)));
            // A reset leaves the token claimed, and the processor, being stopped, would never release it.
            var processing = axon.eventProcessingConfiguration();
            processing.transactionManager(name).executeInTransaction(() -> processing.tokenStore(name).releaseClaim(name, 0));
        }

        @Override
        public boolean retry() {
            return axon.eventProcessingConfiguration().sequencedDeadLetterProcessor("pooled").orElseThrow().processAny();
        }

        private StreamingEventProcessor processor(String name) {
            return axon.eventProcessingConfiguration().eventProcessor(name, StreamingEventProcessor.class).orElseThrow();
        }
    }
}

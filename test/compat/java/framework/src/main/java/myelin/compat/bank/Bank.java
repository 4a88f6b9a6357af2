package myelin.compat.bank;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import java.io.File;
import java.time.Duration;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.commandhandling.GenericCommandMessage;
import org.axonframework.commandhandling.distributed.RoutingStrategy;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.config.TagsConfiguration;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.tokenstore.TokenStore;
import org.axonframework.eventhandling.tokenstore.jdbc.GenericTokenTableFactory;
import org.axonframework.eventhandling.tokenstore.jdbc.JdbcTokenStore;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.messaging.GenericMessage;
import org.axonframework.messaging.interceptors.CorrelationDataInterceptor;
import org.axonframework.modelling.command.AggregateCreationPolicy;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.CreationPolicy;
import org.axonframework.modelling.command.TargetAggregateIdentifier;
import org.axonframework.queryhandling.QueryHandler;
import org.axonframework.serialization.json.JacksonSerializer;
import org.h2.jdbcx.JdbcConnectionPool;

/** The application that test/compat/guarantees/README.md describes, for Axon Framework 4. */
public final class Bank {

    public record Deposit(@TargetAggregateIdentifier String account, String request) {}

    public record Deposited(String account, String request) {}

    public record Audited(String account) {}

    public record FindDeposit(String request) {}

    public static class Account {
        @AggregateIdentifier
        String id;

        @CommandHandler
        @CreationPolicy(AggregateCreationPolicy.CREATE_IF_MISSING)
        public void handle(Deposit command) {
            apply(new Deposited(command.account(), command.request()));
            apply(new Audited(command.account()));
        }

        @EventSourcingHandler
        public void on(Deposited event) {
            id = event.account();
        }
    }

    public record Deposits(String directory) {
        @EventHandler
        public void on(Deposited event) throws Exception {
            Thread.sleep(20);
            new File(directory, event.request()).createNewFile();
        }

        @QueryHandler
        public Boolean handle(FindDeposit query) {
            return new File(directory, query.request()).exists();
        }
    }

    public static void main(String[] arguments) {
        String id = arguments[1];
        var server = AxonServerConfiguration.builder().servers(arguments[0]).componentName("bank").clientId(id).build();
        server.setReconnectInterval(200);
        Configurer configurer = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .registerComponent(RoutingStrategy.class, c -> command -> id + command.getIdentifier())
                .configureTags(c -> new TagsConfiguration(Map.of("home-of", id)))
                .configureSerializer(c -> JacksonSerializer.defaultSerializer());
        if (arguments.length > 2) {
            configurer.configureAggregate(Account.class).registerQueryHandler(c -> new Deposits(arguments[2]));
            configurer.eventProcessing().byDefaultAssignTo("deposits")
                    .registerEventHandler(c -> new Deposits(arguments[2]))
                    .registerTokenStore(c -> tokenStore(arguments[3]))
                    .usingPooledStreamingEventProcessors((c, processor) -> processor
                            .initialSegmentCount(4).maxClaimedSegments(3).tokenClaimInterval(500).claimExtensionThreshold(1000));
        }
        Configuration application = configurer.buildConfiguration();
        // Spring Boot registers this by itself.
        application.commandBus().registerHandlerInterceptor(new CorrelationDataInterceptor<>(application.correlationDataProviders()));
        application.start();
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String call = input.next();
            send(application, input.next(), input.next(), input.next()).whenComplete((result, failure) ->
                    System.out.println(call + (failure == null ? " ok " + result : " failed " + failure)));
        }
        Runtime.getRuntime().halt(0);
    }

    private static CompletableFuture<?> send(Configuration application, String verb, String account, String request) {
        try {
            if (verb.equals("find")) {
                return application.queryGateway().query(new FindDeposit(request), Boolean.class);
            }
            var message = new GenericMessage<>(request, new Deposit(account, request), Map.of());
            return application.commandGateway().send(new GenericCommandMessage<>(message, Deposit.class.getName()));
        } catch (RuntimeException failure) {
            return CompletableFuture.failedFuture(failure);
        }
    }

    private static TokenStore tokenStore(String url) {
        JdbcTokenStore store = JdbcTokenStore.builder().connectionProvider(JdbcConnectionPool.create(url, "", "")::getConnection)
                .serializer(JacksonSerializer.defaultSerializer()).claimTimeout(Duration.ofSeconds(3)).build();
        store.createSchema(GenericTokenTableFactory.INSTANCE);
        return store;
    }
}

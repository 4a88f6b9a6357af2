package myelin.compat.bank;

import java.io.File;
import java.time.Duration;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.TagsConfiguration;
import org.axonframework.conversion.json.JacksonConverter;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.CommandBus;
import org.axonframework.messaging.commandhandling.GenericCommandMessage;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.core.GenericMessage;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.annotation.SequencingPolicy;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.TokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.GenericTokenTableFactory;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStoreConfiguration;
import org.axonframework.messaging.eventhandling.sequencing.PropertySequencingPolicy;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.messaging.queryhandling.configuration.QueryHandlingModule;
import org.axonframework.messaging.queryhandling.gateway.QueryGateway;
import org.axonframework.modelling.annotation.InjectEntity;
import org.h2.jdbcx.JdbcConnectionPool;

/** The application that test/compat/guarantees/README.md describes, for Axon Framework 5. */
public final class Bank {

    public record Deposit(String account, String request) {}

    public record Deposited(@EventTag String account, String request) {}

    public record Audited(@EventTag String account) {}

    public record FindDeposit(String request) {}

    @EventSourcedEntity(tagKey = "account")
    public static class Account {
        @EntityCreator
        public Account() {}

        @EventSourcingHandler
        void on(Deposited event) {}
    }

    @CommandHandler
    public void handle(Deposit command, @InjectEntity(idProperty = "account") Account account, EventAppender events) {
        events.append(new Deposited(command.account(), command.request()), new Audited(command.account()));
    }

    public record Deposits(String directory) {
        @EventHandler
        @SequencingPolicy(type = PropertySequencingPolicy.class, parameters = "account")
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
        var server = new AxonServerConfiguration();
        server.setServers(arguments[0]);
        server.setComponentName("bank");
        server.setClientId(id);
        server.setReconnectInterval(200);
        var configurer = EventSourcingConfigurer.create().componentRegistry(registry -> registry
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .registerComponent(TagsConfiguration.class, c -> new TagsConfiguration(Map.of("home-of", id))));
        if (arguments.length > 2) {
            registerHandlers(configurer, new Deposits(arguments[2]), tokenStore(arguments[3]));
        }
        var application = configurer.start();
        var commands = application.getComponent(CommandBus.class);
        var queries = application.getComponent(QueryGateway.class);
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String call = input.next();
            String verb = input.next();
            var deposit = new Deposit(input.next(), input.next());
            var message = new GenericMessage(deposit.request(), new MessageType(Deposit.class), deposit, Map.of());
            CompletableFuture<?> response = verb.equals("find")
                    ? queries.query(new FindDeposit(deposit.request()), Boolean.class)
                    : commands.dispatch(new GenericCommandMessage(message, id + deposit.request(), 0), null);
            response.whenComplete((result, failure) ->
                    System.out.println(call + (failure == null ? " ok " + result : " failed " + failure)));
        }
        Runtime.getRuntime().halt(0);
    }

    private static void registerHandlers(EventSourcingConfigurer configurer, Deposits deposits, TokenStore tokens) {
        configurer.registerEntity(EventSourcedEntityModule.autodetected(String.class, Account.class))
                .registerCommandHandlingModule(
                        CommandHandlingModule.named("accounts").commandHandlers().annotatedCommandHandlingComponent(c -> new Bank()))
                .registerQueryHandlingModule(
                        QueryHandlingModule.named("finders").queryHandlers().annotatedQueryHandlingComponent(c -> deposits))
                .componentRegistry(registry -> registry.registerComponent(TokenStore.class, c -> tokens))
                .messaging(messaging -> messaging.eventProcessing(processing -> processing.pooledStreaming(pooled -> pooled
                        .defaults(processor -> processor.tokenStore(tokens)
                                .initialSegmentCount(4).tokenClaimInterval(500).claimExtensionThreshold(1000))
                        .defaultProcessor("deposits", handlers -> handlers.autodetected(c -> deposits)))));
    }

    private static TokenStore tokenStore(String url) {
        var store = new JdbcTokenStore(JdbcConnectionPool.create(url, "", "")::getConnection, new JacksonConverter(),
                JdbcTokenStoreConfiguration.DEFAULT.claimTimeout(Duration.ofSeconds(3)));
        store.createSchema(GenericTokenTableFactory.INSTANCE);
        return store;
    }
}

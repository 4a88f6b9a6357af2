package myelin.axon.programs.interop;

import java.nio.charset.StandardCharsets;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import myelin.axon.programs.interop.Api.*;
import myelin.axon.support.Configurers;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.common.configuration.ConfigurationEnhancer;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.HandlerExecutionException;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.MessageTypeResolver;
import org.axonframework.messaging.core.annotation.AnnotationMessageTypeResolver;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.core.unitofwork.UnitOfWorkFactory;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.TokenStore;
import org.axonframework.messaging.queryhandling.gateway.QueryGateway;
import org.h2.jdbcx.JdbcConnectionPool;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;

/**
 * An application of version 5 that follows the requests of test/connectors/support/peers.ts. It runs on whichever
 * connector is on the class path. An argument names the class of a {@link ConfigurationEnhancer} to add.
 */
public final class Peer {
    /** Names a nested class as 4.13 and 5.0 do. From 5.1 on, the default name lacks the enclosing class. */
    private static final MessageTypeResolver BINARY_NAMES =
            new AnnotationMessageTypeResolver(type -> Optional.of(new MessageType(type.getName())));

    private final List<String> enhancers;
    private volatile AxonConfiguration application;
    private volatile JdbcConnectionPool database;
    private volatile Disposable subscription;
    private volatile List<String> received;

    private Peer(List<String> enhancers) {
        this.enhancers = enhancers;
    }

    public static void main(String[] arguments) {
        var peer = new Peer(List.of(arguments));
        for (var input = new Scanner(System.in, StandardCharsets.UTF_8); input.hasNextLine(); ) {
            String[] words = input.nextLine().split("\t");
            new Thread(() -> System.out.println("=" + words[0] + " " + peer.answer(words))).start();
        }
        Runtime.getRuntime().halt(0);
    }

    private String answer(String[] words) {
        try {
            Object result = perform(words[1], List.of(words).subList(2, words.length));
            return String.valueOf(result instanceof CompletableFuture<?> future ? future.join() : result);
        } catch (Exception | LinkageError e) {
            return describe(e);
        }
    }

    private Object perform(String verb, List<String> arguments) throws Exception {
        String first = arguments.isEmpty() ? "" : arguments.getFirst();
        return switch (verb) {
            case "start" -> start(first, arguments.get(1), arguments.get(2), arguments.get(3));
            case "stop" -> stop();
            case "quote" -> {
                Class<?> type = first.equals("string") || first.equals("metadata") ? String.class : Price.class;
                yield commands().send(new Quote(first), Handlers.METADATA, null).resultAs(type);
            }
            case "locate" -> commands().send(new Locate(first), String.class);
            case "send-deposit" -> commands().send(new Deposit(first, number(arguments.get(1))), Price.class);
            case "emit" -> commands().send(new Emit(first), Price.class);
            case "price" -> queries().query(new FindPrice(first), Price.class);
            case "name" -> queries().query(new FindName(), String.class);
            case "prices" -> queries().queryMany(new ListPrices(number(first)), Price.class);
            case "names" -> queries().queryMany(new ListNames(), String.class);
            case "stream-prices" ->
                Flux.from(queries().streamingQuery(new StreamPrices(number(first)), Price.class))
                        .collectList()
                        .toFuture();
            case "stream-name" ->
                Flux.from(queries().streamingQuery(new FindName(), String.class))
                        .blockLast();
            case "watch-price" -> watch(new FindPrice(first), Price.class);
            case "watch-name" -> watch(new FindName(), String.class);
            case "received" -> received;
            case "deposit" ->
                inUnitOfWork(context -> {
                    Handlers.load(first, context);
                    Handlers.append(first, number(arguments.get(1)), context);
                    return "ok";
                });
            case "history" -> inUnitOfWork(context -> Handlers.load(first, context));
            case "sql" -> execute(first, arguments.get(1));
            default -> throw new IllegalArgumentException(verb);
        };
    }

    private String start(String servers, String context, String storage, String role) throws Exception {
        System.setProperty("axon.axonserver.servers", servers);
        System.setProperty("axon.axonserver.context", context);
        System.setProperty("axon.myelin.event-storage", storage);
        var configurer = EventSourcingConfigurer.create()
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Account.class))
                .messaging(messaging -> messaging.registerMessageTypeResolver(any -> BINARY_NAMES));
        for (String name : enhancers) {
            var enhancer =
                    (ConfigurationEnhancer) Class.forName(name).getConstructor().newInstance();
            configurer.componentRegistry(registry -> registry.registerEnhancer(enhancer));
        }
        if (role.startsWith("jdbc:")) {
            addProcessor(configurer, role);
        } else {
            Configurers.withCommandHandlers(configurer, new Handlers.Locator(role));
        }
        if (role.equals("handler")) {
            Configurers.withCommandHandlers(configurer, new Handlers());
            Configurers.withQueryHandlers(configurer, new Handlers());
        }
        application = configurer.start();
        return "ok";
    }

    private void addProcessor(EventSourcingConfigurer configurer, String url) {
        var projection = new Handlers.Projection();
        received = projection.handled;
        database = JdbcConnectionPool.create(url, "", "");
        configurer.componentRegistry(registry -> registry.registerComponent(
                TokenStore.class,
                configuration -> TokenTable.open(database, configuration.getComponent(MessageConverter.class))));
        Configurers.withProcessor(
                configurer,
                "deposits",
                projection,
                (configuration, processor) -> processor
                        .tokenStore(configuration.getComponent(TokenStore.class))
                        .initialSegmentCount(1));
    }

    private String stop() {
        if (subscription != null) {
            subscription.dispose();
        }
        application.shutdown();
        if (database != null) {
            database.dispose();
        }
        return "ok";
    }

    private String watch(Object query, Class<?> type) {
        var items = new CopyOnWriteArrayList<String>();
        received = items;
        subscription = Flux.from(queries().subscriptionQuery(query, type))
                .subscribe(
                        item -> items.add(item.toString()),
                        error -> items.add(describe(error)),
                        () -> items.add("completed"));
        return "ok";
    }

    private Object inUnitOfWork(Function<ProcessingContext, Object> work) {
        return application
                .getComponent(UnitOfWorkFactory.class)
                .create()
                .executeWithResult(context -> CompletableFuture.completedFuture(work.apply(context)));
    }

    private static String execute(String url, String sql) throws SQLException {
        try (var connection = DriverManager.getConnection(url, "", "")) {
            connection.createStatement().execute(sql);
            return "ok";
        }
    }

    private String describe(Throwable thrown) {
        Throwable error = thrown instanceof CompletionException ? thrown.getCause() : thrown;
        error.printStackTrace();
        Object code = HandlerExecutionException.resolveDetails(error)
                .map(details -> application
                        .getComponent(MessageConverter.class)
                        .convert(details, Map.class)
                        .get("code"))
                .orElse(null);
        return "%s(%s): %s".formatted(error.getClass().getSimpleName(), code, error.getMessage());
    }

    private CommandGateway commands() {
        return application.getComponent(CommandGateway.class);
    }

    private QueryGateway queries() {
        return application.getComponent(QueryGateway.class);
    }

    private static int number(String text) {
        return Integer.parseInt(text);
    }
}

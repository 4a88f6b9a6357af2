package myelin.axon.programs.interop;

import static org.axonframework.messaging.responsetypes.ResponseTypes.instanceOf;
import static org.axonframework.messaging.responsetypes.ResponseTypes.multipleInstancesOf;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import myelin.axon.programs.interop.Api.*;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.eventhandling.tokenstore.jdbc.GenericTokenTableFactory;
import org.axonframework.eventhandling.tokenstore.jdbc.JdbcTokenStore;
import org.axonframework.messaging.HandlerExecutionException;
import org.axonframework.messaging.unitofwork.DefaultUnitOfWork;
import org.axonframework.modelling.command.Repository;
import org.axonframework.serialization.json.JacksonSerializer;
import org.h2.jdbcx.JdbcConnectionPool;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;

/** An application of version 4 that follows the requests of test/connectors/support/peers.ts. */
public final class Peer {

    private volatile Configuration application;
    private volatile JdbcConnectionPool database;
    private volatile Disposable subscription;
    private volatile List<String> received;

    public static void main(String[] arguments) {
        var peer = new Peer();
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
        } catch (Exception e) {
            return describe(e);
        }
    }

    private Object perform(String verb, List<String> arguments) {
        String first = arguments.isEmpty() ? "" : arguments.get(0);
        return switch (verb) {
            case "start" -> start(first, arguments.get(1), arguments.get(3));
            case "stop" -> stop();
            case "quote" -> application.commandGateway().send(new Quote(first), Handlers.METADATA);
            case "locate" -> application.commandGateway().send(new Locate(first));
            case "send-deposit" -> application.commandGateway().send(new Deposit(first, Integer.parseInt(arguments.get(1))));
            case "emit" -> application.commandGateway().send(new Emit(first));
            case "price" -> application.queryGateway().query(new FindPrice(first), Price.class);
            case "name" -> application.queryGateway().query(new FindName(), String.class);
            case "prices" -> application.queryGateway().query(new ListPrices(Integer.parseInt(first)), multipleInstancesOf(Price.class));
            case "names" -> application.queryGateway().query(new ListNames(), multipleInstancesOf(String.class));
            case "stream-prices" -> stream(new StreamPrices(Integer.parseInt(first)), Price.class).collectList().toFuture();
            case "stream-name" -> stream(new FindName(), String.class).blockLast();
            case "watch-price" -> watch(new FindPrice(first), Price.class);
            case "watch-name" -> watch(new FindName(), String.class);
            case "initial-names" -> initialNames();
            case "received" -> received;
            case "deposit" -> inUnitOfWork(() -> {
                accounts().loadOrCreate(first, Account::new).execute(account -> account.deposit(first, Integer.parseInt(arguments.get(1))));
                return "ok";
            });
            case "history" -> inUnitOfWork(() -> accounts().load(first).invoke(account -> account.history));
            default -> throw new IllegalArgumentException(verb);
        };
    }

    private String start(String servers, String context, String role) {
        var server = AxonServerConfiguration.builder().servers(servers).context(context).build();
        Configurer configurer = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .configureSerializer(c -> JacksonSerializer.defaultSerializer())
                .configureAggregate(Account.class);
        if (role.startsWith("jdbc:")) {
            addProcessor(configurer, role);
        } else {
            configurer.registerCommandHandler(c -> new Handlers.Locator(role));
        }
        if (role.equals("handler")) {
            configurer.registerMessageHandler(Handlers::new);
        }
        application = configurer.start();
        return "ok";
    }

    private void addProcessor(Configurer configurer, String url) {
        received = new CopyOnWriteArrayList<>();
        database = JdbcConnectionPool.create(url, "", "");
        var tokens = JdbcTokenStore.builder().connectionProvider(database::getConnection)
                .serializer(JacksonSerializer.defaultSerializer()).build();
        tokens.createSchema(GenericTokenTableFactory.INSTANCE);
        configurer.eventProcessing()
                .registerTokenStore(c -> tokens)
                .registerEventHandler(c -> new Handlers.Projection(received))
                .usingPooledStreamingEventProcessors((c, processor) -> processor.initialSegmentCount(1));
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

    private Flux<?> stream(Object query, Class<?> type) {
        return Flux.from(application.queryGateway().streamingQuery(query, type));
    }

    private String watch(Object query, Class<?> type) {
        var items = new CopyOnWriteArrayList<String>();
        received = items;
        var result = application.queryGateway().subscriptionQuery(query, type, type);
        subscription = Flux.<Object>concat(result.initialResult(), result.updates())
                .doFinally(any -> result.close())
                .subscribe(item -> items.add(item.toString()), error -> items.add(describe(error)), () -> items.add("completed"));
        return "ok";
    }

    private List<String> initialNames() {
        var queries = application.queryGateway();
        try (var result = queries.subscriptionQuery(new ListNames(), multipleInstancesOf(String.class), instanceOf(String.class))) {
            return result.initialResult().block();
        }
    }

    private Repository<Account> accounts() {
        return application.repository(Account.class);
    }

    private static Object inUnitOfWork(Callable<Object> work) {
        return DefaultUnitOfWork.startAndGet(null).executeWithResult(work).getPayload();
    }

    private static String describe(Throwable thrown) {
        Throwable error = thrown instanceof CompletionException ? thrown.getCause() : thrown;
        error.printStackTrace();
        String code = HandlerExecutionException.<Refusal>resolveDetails(error).map(Refusal::code).orElse(null);
        return "%s(%s): %s".formatted(error.getClass().getSimpleName(), code, error.getMessage());
    }
}

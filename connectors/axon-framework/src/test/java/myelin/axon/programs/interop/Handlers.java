package myelin.axon.programs.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import myelin.axon.programs.interop.Api.*;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.Metadata;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.messaging.queryhandling.QueryExecutionException;
import org.axonframework.messaging.queryhandling.QueryUpdateEmitter;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.modelling.StateManager;
import reactor.core.publisher.Flux;

/** What a peer in the role of the handler does. */
public class Handlers {
    static final Metadata METADATA = Metadata.from(Map.of("text", "x", "number", "7", "ratio", "1.5", "flag", "true"));
    private static final Refusal REFUSAL = new Refusal("SOLD_OUT");

    /** Callers have this handler too. */
    public record Locator(String role) {
        @CommandHandler
        public String handle(Locate command) {
            return role;
        }
    }

    public static class Projection {
        final List<String> handled = new CopyOnWriteArrayList<>();

        @EventHandler
        public void on(Deposited event, Metadata metadata) {
            handled.add(event.cents() + " " + describe(metadata));
        }
    }

    @CommandHandler
    public Object handle(Quote command, Metadata metadata) {
        return switch (command.outcome()) {
            case "value" -> new Price(1);
            case "string" -> "thé \"vert\"";
            case "metadata" -> describe(metadata);
            case "refusal" -> throw new CommandExecutionException("Sold out", null, REFUSAL);
            default -> null;
        };
    }

    @CommandHandler
    public void handle(Deposit command, ProcessingContext context) {
        load(command.account(), context);
        context.component(CommandGateway.class).sendAndWait(new Interfere());
        append(command.account(), command.cents(), context);
    }

    @CommandHandler
    public void handle(Emit command, QueryUpdateEmitter updates) {
        switch (command.update()) {
            case "value" -> updates.emit(FindPrice.class, any -> true, new Price(2));
            case "string" -> updates.emit(FindName.class, any -> true, "43");
            case "completion" -> updates.complete(FindPrice.class, any -> true);
            default -> updates.completeExceptionally(FindPrice.class, any -> true, refusedQuery());
        }
    }

    @QueryHandler
    public Price handle(FindPrice query) {
        return switch (query.outcome()) {
            case "value" -> new Price(1);
            case "refusal" -> throw refusedQuery();
            default -> null;
        };
    }

    /** Without quotes, it would be a number in JSON. */
    @QueryHandler
    public String handle(FindName query) {
        return "42";
    }

    @QueryHandler
    public List<Price> handle(ListPrices query) {
        return IntStream.range(0, query.count()).mapToObj(Price::new).toList();
    }

    @QueryHandler
    public List<String> handle(ListNames query) {
        return List.of("tea", "42");
    }

    @QueryHandler
    public Flux<Price> handle(StreamPrices query) {
        return Flux.range(0, query.count()).map(Price::new);
    }

    static List<String> load(String id, ProcessingContext context) {
        Account account = context.component(StateManager.class)
                .loadManagedEntity(Account.class, id, context)
                .join()
                .entity();
        return account == null ? List.of() : new ArrayList<>(account.history);
    }

    static void append(String account, int cents, ProcessingContext context) {
        var event = new Deposited(account, cents);
        EventAppender.forContext(context)
                .append(new GenericEventMessage(new MessageType(Deposited.class.getName()), event, METADATA));
    }

    static String describe(Metadata metadata) {
        return "%s/%s/%s/%s"
                .formatted(metadata.get("text"), metadata.get("number"), metadata.get("ratio"), metadata.get("flag"));
    }

    private static QueryExecutionException refusedQuery() {
        return new QueryExecutionException("Sold out", null, REFUSAL);
    }
}

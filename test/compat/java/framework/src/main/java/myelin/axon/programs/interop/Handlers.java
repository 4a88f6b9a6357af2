package myelin.axon.programs.interop;

import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import myelin.axon.programs.interop.Api.*;
import org.axonframework.commandhandling.CommandExecutionException;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.config.Configuration;
import org.axonframework.config.ProcessingGroup;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.messaging.MetaData;
import org.axonframework.queryhandling.QueryExecutionException;
import org.axonframework.queryhandling.QueryHandler;
import reactor.core.publisher.Flux;

/** What a peer in the role of the handler does. */
public record Handlers(Configuration application) {

    static final MetaData METADATA = MetaData.from(Map.of("text", "x", "number", 7, "ratio", 1.5, "flag", true));
    private static final Refusal REFUSAL = new Refusal("SOLD_OUT");

    /** Callers have this handler too. */
    public record Locator(String role) {
        @CommandHandler
        public String handle(Locate command) {
            return role;
        }
    }

    @ProcessingGroup("deposits")
    public record Projection(List<String> handled) {
        @EventHandler
        public void on(Deposited event, MetaData metadata) {
            handled.add(event.cents() + " " + describe(metadata));
        }
    }

    @CommandHandler
    public Object handle(Quote command, MetaData metadata) {
        return switch (command.outcome()) {
            case "value" -> new Price(1);
            case "string" -> "thé \"vert\"";
            case "metadata" -> describe(metadata);
            case "refusal" -> throw new CommandExecutionException("Sold out", null, REFUSAL);
            default -> null;
        };
    }

    @CommandHandler
    public void handle(Deposit command) {
        application.repository(Account.class).load(command.account()).execute(account -> {
            application.commandGateway().sendAndWait(new Interfere());
            account.deposit(command.account(), command.cents());
        });
    }

    @CommandHandler
    public void handle(Emit command) {
        var updates = application.queryUpdateEmitter();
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

    static String describe(MetaData metadata) {
        return "%s/%s/%s/%s".formatted(metadata.get("text"), metadata.get("number"), metadata.get("ratio"), metadata.get("flag"));
    }

    private static QueryExecutionException refusedQuery() {
        return new QueryExecutionException("Sold out", null, REFUSAL);
    }
}

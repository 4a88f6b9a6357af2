package myelin.compat.framework;

import java.time.Duration;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.commandhandling.CommandExecutionException;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.config.Configuration;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.serialization.json.JacksonSerializer;
import reactor.core.publisher.Flux;

/** Serves the order application. After a line of input, sends commands and queries to a Node.js application and prints their results. */
public final class NodePeerMain {

    record Quote(String product) {
    }

    record Price(String product, int cents) {
    }

    record Reserve(String product) {
    }

    record Stock(String product) {
    }

    record Countdown(int from) {
    }

    @CommandHandler
    public void handle(Reserve command) {
        throw new CommandExecutionException("Sold out", null, Map.of("code", "SOLD_OUT", "left", 0));
    }

    public static void main(String[] arguments) throws Exception {
        var server = AxonServerConfiguration.builder().servers(arguments[0]).componentName("orders").build();
        Configuration application = DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> server)
                .configureSerializer(c -> JacksonSerializer.builder().lenientDeserialization().build())
                .configureAggregate(Order.class)
                .registerComponent(OrderView.class, c -> new OrderView(c.queryUpdateEmitter()))
                .registerEventHandler(c -> c.getComponent(OrderView.class))
                .registerQueryHandler(c -> c.getComponent(OrderView.class))
                .registerCommandHandler(c -> new NodePeerMain())
                .start();
        var input = new Scanner(System.in);
        input.nextLine();
        var commands = application.commandGateway();
        var queries = application.queryGateway();
        System.out.println("= " + commands.sendAndWait(new Quote("book"), 20, TimeUnit.SECONDS));
        try {
            commands.sendAndWait(new Quote("moon"), 20, TimeUnit.SECONDS);
        } catch (CommandExecutionException refused) {
            System.out.println("= " + refused.getMessage() + " " + refused.getDetails().orElse(null));
            System.out.println("= " + refused.getCause().getClass().getSimpleName());
        }
        System.out.println("= " + queries.query(new Stock("book"), Integer.class).get(20, TimeUnit.SECONDS));
        var countdown = Flux.from(queries.streamingQuery(new Countdown(100), Integer.class));
        System.out.println("= " + countdown.reduce(Integer::sum).block(Duration.ofSeconds(20)));
        try (var stock = queries.subscriptionQuery(new Stock("pen"), Integer.class, Integer.class)) {
            System.out.println("= " + stock.initialResult().block(Duration.ofSeconds(20)));
            System.out.println("= " + stock.updates().blockFirst(Duration.ofSeconds(20)));
        }
        System.exit(0);
    }
}

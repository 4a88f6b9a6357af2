package myelin.compat.dcb;

import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.messaging.queryhandling.configuration.QueryHandlingModule;
import org.axonframework.messaging.queryhandling.gateway.QueryGateway;

/** Serves the course application. After a line of input, sends commands and queries to a Node.js application and prints their results. */
public final class NodePeer {

    public record Quote(String product) {}

    public record Price(String product, int cents) {}

    public record Reserve(String product) {}

    public record Stock(String product) {}

    public record Seats(String course) {}

    @QueryHandler
    public Integer handle(Seats query) {
        return Courses.PLACES;
    }

    @CommandHandler
    public void handle(Reserve command) {
        throw new CommandExecutionException("Sold out", null, Map.of("code", "SOLD_OUT"));
    }

    public static void main(String[] arguments) {
        try {
            run(arguments[0]);
            System.exit(0);
        } catch (Throwable problem) {
            problem.printStackTrace();
            System.exit(1);
        }
    }

    private static void run(String servers) throws Exception {
        var server = new AxonServerConfiguration();
        server.setServers(servers);
        var application = Courses.configurer()
                .registerQueryHandlingModule(
                        QueryHandlingModule.named("seats").queryHandlers().annotatedQueryHandlingComponent(c -> new NodePeer()))
                .registerCommandHandlingModule(
                        CommandHandlingModule.named("reserve").commandHandlers().annotatedCommandHandlingComponent(c -> new NodePeer()))
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server))
                .start();
        new Scanner(System.in).nextLine();
        var commands = application.getComponent(CommandGateway.class);
        System.out.println("= " + commands.send(new Quote("book"), Price.class).get(20, TimeUnit.SECONDS));
        try {
            commands.send(new Quote("moon"), Price.class).get(20, TimeUnit.SECONDS);
        } catch (ExecutionException refused) {
            var failure = (CommandExecutionException) refused.getCause();
            System.out.println("= " + failure.getMessage() + " " + new String(failure.<byte[]>getDetails().orElseThrow()));
            System.out.println("= " + failure.getCause().getClass().getSimpleName());
        }
        var queries = application.getComponent(QueryGateway.class);
        System.out.println("= " + queries.query(new Stock("book"), Integer.class).get(20, TimeUnit.SECONDS));
    }
}

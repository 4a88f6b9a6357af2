package myelin.axon.programs;

import com.google.common.base.Throwables;
import java.io.PrintStream;
import java.util.HashMap;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import myelin.axon.Idempotency;
import myelin.axon.MyelinSettings;
import myelin.axon.support.Configurers;
import org.axonframework.common.FutureUtils;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.Metadata;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.modelling.ConcurrencyException;

/**
 * An application for the tests in test/connectors, with the protocol of test/support/application-process.ts.
 *
 * <ul>
 *   <li>{@code start NAME=VALUE...} starts it with these properties, in place of the previous one. With {@code
 *       jdbc-url}, it also runs {@link GuestLists}.
 *   <li>{@code book SHOW GUEST ATTEMPT [keyed] [reminded]} results in {@code booked [EARLIER GUESTS]}, {@code
 *       duplicate}, {@code sold-out} or {@code conflict}. The idempotency key is the guest.
 *   <li>{@code runs} returns how often the command handler has run since the last such call.
 * </ul>
 */
public final class BoxOffice {
    private final Shows shows = new Shows();
    private final AtomicReference<AxonConfiguration> running = new AtomicReference<>();

    public static void main(String[] arguments) {
        PrintStream responses = System.out;
        // The log goes to standard output.
        System.setOut(System.err);
        var office = new BoxOffice();
        var threads = Executors.newCachedThreadPool();
        responses.println("ready");
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            List<String> words = List.of(input.nextLine().split(" "));
            threads.execute(() -> responses.println(
                    words.getFirst() + " " + office.respond(words.get(1), words.subList(2, words.size()))));
        }
        Runtime.getRuntime().halt(0);
    }

    private String respond(String verb, List<String> arguments) {
        try {
            return "ok "
                    + switch (verb) {
                        case "start" -> start(arguments);
                        case "book" -> book(arguments);
                        case "runs" -> shows.runs.getAndSet(0);
                        default -> throw new IllegalArgumentException("Unknown verb " + verb);
                    };
        } catch (RuntimeException | LinkageError e) {
            return "failed " + Throwables.getCausalChain(e).toString().replace('\n', ' ');
        }
    }

    private String start(List<String> assignments) {
        AxonConfiguration previous = running.getAndSet(null);
        if (previous != null) {
            previous.shutdown();
        }
        var properties = new HashMap<String, String>();
        assignments.stream().map(text -> text.split("=", 2)).forEach(pair -> properties.put(pair[0], pair[1]));
        var configurer = Configurers.connected(MyelinSettings.from(properties::get))
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Shows.Show.class));
        Configurers.withCommandHandlers(configurer, shows);
        if (properties.containsKey("jdbc-url")) {
            new GuestLists(new Database(properties.get("jdbc-url"))).addTo(configurer);
        }
        running.set(configurer.start());
        return "started";
    }

    private String book(List<String> words) {
        AxonConfiguration application = running.get();
        var command = new Shows.Book(words.get(0), words.get(1), words.get(2), words.contains("reminded"));
        Metadata metadata = words.contains("keyed") ? Idempotency.key(command.guest()) : Metadata.emptyInstance();
        try {
            Message result = FutureUtils.joinAndUnwrap(application
                    .getComponent(CommandGateway.class)
                    .send(command, metadata, null)
                    .getResultMessage());
            return result.metadata().containsKey(Idempotency.DUPLICATE_OF)
                    ? "duplicate"
                    : "booked " + result.payloadAs(String.class, application.getComponent(MessageConverter.class));
        } catch (ConcurrencyException e) {
            return "conflict";
        } catch (CommandExecutionException e) {
            if (e.getMessage().equals(Shows.SOLD_OUT)) {
                return "sold-out";
            }
            throw e;
        }
    }
}

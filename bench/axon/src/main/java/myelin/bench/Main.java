package myelin.bench;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import myelin.bench.Account.Deposit;
import myelin.bench.Account.Open;
import myelin.bench.Account.Payment;
import org.axonframework.axonserver.connector.command.AxonServerCommandBus;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.commandhandling.gateway.DefaultCommandGateway;
import org.axonframework.config.Configuration;
import org.axonframework.eventhandling.TrackingEventProcessor;

/**
 * Answers the requests of bench/systems/axon-application.ts, one line of JSON each, and exits if a result is wrong. The arguments are a
 * JDBC URL and, unless that database also stores the events, the address of Myelin.
 */
public final class Main {
    private static final int EVENTS_PER_ACCOUNT = 10;
    private static final Payment PAYMENT =
            new Payment(1250, "EUR", "NL91ABNA0417164300", "Invoice 2026-0417, office furniture, second of three instalments");

    record Result(int events, double elapsedMs, List<Double> latenciesMs) {}

    private final ExecutorService callers = Executors.newFixedThreadPool(Setup.CALLERS_MAX);
    private final Balances balances;
    private final Configuration axon;
    private int storedEvents;

    public static void main(String[] args) {
        try {
            var main = new Main(args);
            var json = new ObjectMapper();
            for (var input = new Scanner(System.in); input.hasNextLine(); )
                System.out.println(json.writeValueAsString(main.answer(json.readTree(input.nextLine()))));
            System.exit(0);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    private Main(String[] args) throws Exception {
        var database = Setup.pool(args[0]);
        balances = new Balances(database);
        axon = Setup.start(args.length > 1 ? Setup.withMyelin(args[1]) : Setup.withJdbc(database), database, balances);
    }

    private Result answer(JsonNode request) throws Exception {
        Result result = request.has("rebuild") ? rebuild() : sendCommands(request);
        expect(storedEvents / EVENTS_PER_ACCOUNT, balances.accountsWith(EVENTS_PER_ACCOUNT * PAYMENT.amount()), "complete accounts");
        return result;
    }

    private Result rebuild() throws InterruptedException {
        var processor = (TrackingEventProcessor) axon.eventProcessingConfiguration().eventProcessors().get("myelin.bench");
        processor.shutDown();
        processor.resetTokens();
        long startedNanos = System.nanoTime();
        processor.start();
        balances.await(storedEvents);
        return new Result(storedEvents, msSince(startedNanos), List.of());
    }

    private Result sendCommands(JsonNode request) throws Exception {
        var bus = request.path("localBus").asBoolean() ? ((AxonServerCommandBus) axon.commandBus()).localSegment() : axon.commandBus();
        var gateway = DefaultCommandGateway.builder().commandBus(bus).build();
        boolean awaitsProjection = request.path("awaitsProjection").asBoolean();
        double durationMs = 1000 * request.path("seconds").asDouble(Double.POSITIVE_INFINITY);
        var commandsLeft = new AtomicInteger(request.path("commands").asInt(Integer.MAX_VALUE));
        List<Double> latenciesMs = Collections.synchronizedList(new ArrayList<>());
        long startedNanos = System.nanoTime();
        Callable<Void> caller = () -> {
            while (msSince(startedNanos) < durationMs && commandsLeft.getAndAdd(-EVENTS_PER_ACCOUNT) > 0)
                latenciesMs.addAll(fillAccount(gateway, awaitsProjection));
            return null;
        };
        for (var outcome : callers.invokeAll(Collections.nCopies(request.get("callers").asInt(), caller))) outcome.get();
        // Catching up counts, or a side could raise its rate by starving its projection.
        if (!awaitsProjection) balances.await(latenciesMs.size());
        storedEvents += latenciesMs.size();
        return new Result(latenciesMs.size(), msSince(startedNanos), latenciesMs);
    }

    /** Sends all the commands of a new account, and returns their latencies in milliseconds. */
    private List<Double> fillAccount(CommandGateway gateway, boolean awaitsProjection) throws InterruptedException {
        String account = UUID.randomUUID().toString();
        List<Double> latenciesMs = new ArrayList<>();
        for (int count = 1; count <= EVENTS_PER_ACCOUNT; count++) {
            long startedNanos = System.nanoTime();
            Object command = count == 1 ? new Open(account, PAYMENT) : new Deposit(account, PAYMENT);
            Object reply = gateway.sendAndWait(command, 1, TimeUnit.MINUTES);
            if (awaitsProjection) balances.await(1);
            latenciesMs.add(msSince(startedNanos));
            if (count > 1) expect(count * PAYMENT.amount(), (Long) reply, "as the balance");
        }
        return latenciesMs;
    }

    private static void expect(long expected, long actual, String what) {
        if (actual != expected) throw new IllegalStateException("expected " + expected + " " + what + ", but got " + actual);
    }

    private static double msSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e6;
    }
}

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
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import myelin.bench.Application.Payment;

/**
 * Answers the requests of bench/systems/axon-application.ts, one line of JSON each, and exits if a result is wrong. The argument is a
 * JDBC URL. That database also stores the events, unless the system property {@code axon.axonserver.servers} names Myelin.
 */
public final class Main {
    static final int CALLERS_MAX = 32;
    static final int PROCESSOR_BATCH_EVENTS = 100;
    static final int FETCH_EVENTS = 1000;
    private static final int EVENTS_PER_ACCOUNT = 10;
    private static final Payment PAYMENT =
            new Payment(1250, "EUR", "NL91ABNA0417164300", "Invoice 2026-0417, office furniture, second of three instalments");

    record Result(int events, double elapsedMs, List<Double> latenciesMs) {}

    private final ExecutorService callers = Executors.newFixedThreadPool(CALLERS_MAX);
    /** Has a permit for each projected event that nobody has awaited yet. */
    private final Semaphore projected = new Semaphore(0);
    private final Application application;
    private int storedEvents;

    public static void main(String[] args) {
        try {
            var main = new Main(args[0]);
            var json = new ObjectMapper();
            for (var input = new Scanner(System.in); input.hasNextLine(); )
                System.out.println(json.writeValueAsString(main.answer(json.readTree(input.nextLine()))));
            System.exit(0);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    private Main(String jdbcUrl) throws Exception {
        application = Setup.start(jdbcUrl, projected::release);
    }

    private Result answer(JsonNode request) throws Exception {
        Result result = request.has("rebuild") ? rebuild() : sendCommands(request);
        expect(storedEvents / EVENTS_PER_ACCOUNT, application.accountsWith(EVENTS_PER_ACCOUNT * PAYMENT.amount()), "complete accounts");
        return result;
    }

    private Result rebuild() throws Exception {
        Runnable start = application.resetProjection();
        long startedNanos = System.nanoTime();
        start.run();
        awaitProjection(storedEvents);
        return new Result(storedEvents, msSince(startedNanos), List.of());
    }

    private Result sendCommands(JsonNode request) throws Exception {
        boolean awaitsProjection = request.path("awaitsProjection").asBoolean();
        double durationMs = 1000 * request.path("seconds").asDouble(Double.POSITIVE_INFINITY);
        var commandsLeft = new AtomicInteger(request.path("commands").asInt(Integer.MAX_VALUE));
        List<Double> latenciesMs = Collections.synchronizedList(new ArrayList<>());
        long startedNanos = System.nanoTime();
        Callable<Void> caller = () -> {
            while (msSince(startedNanos) < durationMs && commandsLeft.getAndAdd(-EVENTS_PER_ACCOUNT) > 0)
                latenciesMs.addAll(fillAccount(awaitsProjection));
            return null;
        };
        for (var outcome : callers.invokeAll(Collections.nCopies(request.get("callers").asInt(), caller))) outcome.get();
        // Catching up counts, or a side could raise its rate by starving its projection.
        if (!awaitsProjection) awaitProjection(latenciesMs.size());
        storedEvents += latenciesMs.size();
        return new Result(latenciesMs.size(), msSince(startedNanos), latenciesMs);
    }

    /** Sends all the commands of a new account, and returns their latencies in milliseconds. */
    private List<Double> fillAccount(boolean awaitsProjection) throws Exception {
        String account = UUID.randomUUID().toString();
        List<Double> latenciesMs = new ArrayList<>();
        for (int count = 1; count <= EVENTS_PER_ACCOUNT; count++) {
            long startedNanos = System.nanoTime();
            if (count == 1) application.open(account, PAYMENT);
            else expect(count * PAYMENT.amount(), application.deposit(account, PAYMENT), "as the balance");
            if (awaitsProjection) awaitProjection(1);
            latenciesMs.add(msSince(startedNanos));
        }
        return latenciesMs;
    }

    /** Waits until the projection has committed this many further events. */
    private void awaitProjection(int events) throws InterruptedException {
        if (!projected.tryAcquire(events, 2, TimeUnit.MINUTES))
            throw new IllegalStateException("only " + projected.availablePermits() + " of " + events + " events were projected");
    }

    private static void expect(long expected, long actual, String what) {
        if (actual != expected) throw new IllegalStateException("expected " + expected + " " + what + ", but got " + actual);
    }

    private static double msSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e6;
    }
}

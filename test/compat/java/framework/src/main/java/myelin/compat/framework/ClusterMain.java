package myelin.compat.framework;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import myelin.compat.framework.Ledger.Open;
import myelin.compat.framework.Ledger.Write;
import myelin.compat.framework.LedgerView.Echo;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.commandhandling.gateway.DefaultCommandGateway;
import org.axonframework.config.Configuration;
import org.axonframework.config.Configurer;
import org.axonframework.config.DefaultConfigurer;
import org.axonframework.config.TagsConfiguration;
import org.axonframework.serialization.json.JacksonSerializer;

/**
 * An application with three clients, each of which prefers the node with its tag. One hosts the aggregates, one hosts the projection
 * and the saga, and one calls them continuously. The argument lists the servers. Each input line describes what happened to the
 * nodes since the previous line, and makes the application run its checks.
 */
public final class ClusterMain {

    private static final int CALLERS = 4;
    /** How long a caller rests after each command and query. Without a rest, the callers take all the CPU time that there is. */
    private static final long REST_NS = TimeUnit.MILLISECONDS.toNanos(Long.getLong("restMs", 0));
    private static final long WAIT_NS = 30_000_000_000L;

    private final String servers;
    private final Configuration aggregates;
    private final Configuration views;
    private final Configuration calling;
    private final Outcomes commands = new Outcomes("command", Ledger.HANDLED);
    private final Outcomes queries = new Outcomes("query", LedgerView.ASKED);
    private final Watcher watcher;
    private final AtomicInteger numbers = new AtomicInteger();
    /** Callers hold the read lock during a call, so that they pause while the write lock is held for the checks. */
    private final ReadWriteLock calls = new ReentrantReadWriteLock(true);
    private int failed;

    private ClusterMain(String servers) {
        this.servers = servers;
        aggregates = client("aggregates").configureAggregate(Ledger.class).start();
        Configurer viewing = client("views").registerEventHandler(c -> new LedgerView(c.queryUpdateEmitter()))
                .registerQueryHandler(c -> new LedgerView(c.queryUpdateEmitter()));
        viewing.eventProcessing(processing -> processing.usingPooledStreamingEventProcessors()
                .registerSaga(ApprovalSaga.class));
        views = viewing.start();
        calling = client("calling").registerComponent(CommandGateway.class, c -> DefaultCommandGateway.builder()
                .commandBus(c.commandBus()).retryScheduler(UnsentCommands.retryScheduler()).build()).start();
        watcher = new Watcher(calling.queryGateway());
    }

    public static void main(String[] arguments) throws Exception {
        ClusterMain application = new ClusterMain(arguments[0]);
        application.call();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String happened = input.readLine(); happened != null; happened = input.readLine()) {
            application.check(happened);
            System.out.println("checked");
        }
        System.out.flush();
        Runtime.getRuntime().halt(application.failed == 0 ? 0 : 1);
    }

    private Configurer client(String name) {
        AxonServerConfiguration axonServer = AxonServerConfiguration.builder().servers(servers).componentName(name)
                .clientId(name).build();
        JacksonSerializer serializer = JacksonSerializer.builder().lenientDeserialization().build();
        return DefaultConfigurer.defaultConfiguration()
                .registerComponent(AxonServerConfiguration.class, c -> axonServer)
                .registerComponent(TagsConfiguration.class, c -> new TagsConfiguration(Map.of("seat", name)))
                .configureSerializer(c -> serializer);
    }

    private void call() throws Exception {
        for (int i = 0; i < CALLERS; i++) {
            String ledger = "ledger-" + i;
            eventually("the ledger is open", () -> isOpen(ledger));
            start(() -> write(ledger));
        }
        start(watcher::watch);
        eventually("the first numbers are written", () -> LedgerView.WRITTEN.size() > 0);
        System.out.println("ready");
    }

    private boolean isOpen(String ledger) {
        try {
            calling.commandGateway().sendAndWait(new Open(ledger), 10, TimeUnit.SECONDS);
            return true;
        } catch (RuntimeException notYet) {
            return false;
        }
    }

    private void write(String ledger) {
        while (true) {
            calls.readLock().lock();
            int number = numbers.incrementAndGet();
            commands.record(number, () -> calling.commandGateway().send(new Write(ledger, number)));
            queries.record(number, () -> calling.queryGateway().query(new Echo(number), Integer.class));
            calls.readLock().unlock();
            LockSupport.parkNanos(REST_NS);
        }
    }

    private void check(String happened) throws InterruptedException {
        calls.writeLock().lock();
        boolean isGraceful = !happened.startsWith("kill");
        print("# " + commands.summary() + "; " + queries.summary());
        check(happened + ": each command is handled once, or its caller gets an error", commands.problems(isGraceful));
        check(happened + ": each query gets a response or an error", queries.problems(isGraceful));
        check(happened + ": the projection has each number once", await(this::projected));
        check(happened + ": the saga has approved every tenth number", await(this::approved));
        check(happened + ": the subscription query shows the latest state", await(() ->
                watcher.last() == LedgerView.WRITTEN.size() ? "" : watcher.last() + " instead of " + LedgerView.WRITTEN.size()));
        commands.next();
        queries.next();
        calls.writeLock().unlock();
    }

    private String projected() {
        String missing = commands.missing(LedgerView.WRITTEN);
        String repeated = LedgerView.WRITTEN.repeated().toString();
        return missing.isEmpty() && repeated.equals("[]") ? "" : "missing " + missing + " repeated " + repeated;
    }

    private String approved() {
        for (int number = 10; number <= numbers.get(); number += 10) {
            if (LedgerView.APPROVED.count(number) != LedgerView.WRITTEN.count(number)) {
                return number + " is approved " + LedgerView.APPROVED.count(number) + " times";
            }
        }
        return "";
    }

    private void check(String claim, String problem) {
        if (!problem.isEmpty()) {
            failed++;
        }
        print((problem.isEmpty() ? "ok - " + claim : "not ok - " + claim + ": " + problem));
    }

    private static void print(String line) {
        System.out.println(line);
    }

    private static void start(Runnable task) {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        thread.start();
    }

    /** Polls until there is no problem. Returns an empty string on success, or the last problem on timeout. */
    private static String await(Supplier<String> problem) throws InterruptedException {
        long deadline = System.nanoTime() + WAIT_NS;
        String last = problem.get();
        while (!last.isEmpty() && System.nanoTime() < deadline) {
            Thread.sleep(20);
            last = problem.get();
        }
        return last;
    }

    private static void eventually(String claim, BooleanSupplier condition) throws InterruptedException {
        if (!await(() -> condition.getAsBoolean() ? "" : claim).isEmpty()) {
            throw new AssertionError("not within 30 s: " + claim);
        }
    }
}

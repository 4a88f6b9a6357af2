package myelin.compat.dcb;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.axoniq.axonserver.grpc.event.dcb.SourceEventsRequest;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import myelin.compat.dcb.Courses.Enrol;
import myelin.compat.dcb.Courses.Enrolled;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.ManagedChannelCustomizer;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;

/**
 * Enrols students from several threads, which compete for the seats in one course after another. Prints "done" for each input line:
 * for "enrol" after a few more enrolments, and for "stop" once the threads have exited. Checks the events at the end of the input.
 */
public final class Enrolments {

    private final Set<Enrolled> confirmed = ConcurrentHashMap.newKeySet();
    private final Queue<Enrolled> projected = new ConcurrentLinkedQueue<>();
    private final AtomicInteger openCourse = new AtomicInteger();
    private final AtomicInteger failures = new AtomicInteger();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final StreamWatch streams = new StreamWatch();
    private volatile Exception lastFailure;

    public static void main(String[] arguments) {
        try {
            new Enrolments().run(arguments[0]);
            System.exit(0);
        } catch (Throwable problem) {
            problem.printStackTrace();
            System.exit(1);
        }
    }

    @EventHandler
    public void on(Enrolled event) {
        projected.add(event);
    }

    private void run(String servers) throws Exception {
        var server = new AxonServerConfiguration();
        server.setServers(servers);
        server.setReconnectInterval(200);
        AxonConfiguration application = Courses.configurer()
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server)
                        .registerComponent(ManagedChannelCustomizer.class, c -> channel -> channel.intercept(streams)))
                .messaging(messaging -> messaging.eventProcessing(processing -> processing.pooledStreaming(
                        // With several segments, version 5.0.0 seems to skip events after a broken stream (see docs/concepts/classic-and-dcb.md).
                        pooled -> pooled.defaults(processor -> processor.initialSegmentCount(1))
                                .defaultProcessor("projection", handlers -> handlers.autodetected(c -> this)))))
                .start();
        for (int i = 0; i < 3; i++) {
            threads.submit(() -> enrol(application.getComponent(CommandGateway.class)));
        }
        for (var input = new Scanner(System.in); input.hasNextLine(); System.out.println("done")) {
            if (input.nextLine().equals("stop")) {
                threads.close();
                continue;
            }
            int goal = confirmed.size() + 10;
            if (!eventually(() -> confirmed.size() >= goal)) {
                throw new AssertionError("enrolments have stalled", lastFailure);
            }
        }
        checkEvents(application);
    }

    private Void enrol(CommandGateway commands) throws InterruptedException {
        while (!threads.isShutdown()) {
            int course = openCourse.get();
            var command = new Enrol("course-" + course, UUID.randomUUID().toString());
            try {
                if (commands.send(command, Boolean.class).get(5, TimeUnit.SECONDS)) {
                    confirmed.add(new Enrolled(command.course(), command.student()));
                } else {
                    openCourse.accumulateAndGet(Math.max(course + 1, projected.size() / Courses.PLACES), Math::max);
                }
            } catch (ExecutionException | TimeoutException | RuntimeException failure) {
                failures.incrementAndGet();
                lastFailure = failure;
            }
            Thread.sleep(ThreadLocalRandom.current().nextInt(60));
        }
        return null;
    }

    private void checkEvents(AxonConfiguration application) throws Exception {
        var store = application.getComponent(AxonServerConnectionManager.class).getConnection().dcbEventChannel();
        var json = new ObjectMapper();
        List<Enrolled> stored = new ArrayList<>();
        for (var found : Messages.all(store.source(SourceEventsRequest.getDefaultInstance()))) {
            if (found.hasEvent()) {
                stored.add(json.readValue(found.getEvent().getEvent().getPayload().toByteArray(), Enrolled.class));
            }
        }
        var courses = stored.stream().collect(Collectors.groupingBy(Enrolled::course)).values();
        check("no course is overbooked", courses.stream().allMatch(students -> students.size() <= Courses.PLACES));
        check("no acknowledged enrolment is missing", stored.containsAll(confirmed));
        check("no enrolment is stored twice", Set.copyOf(stored).size() == stored.size());
        check("the projection's streams delivered every event, in order and without gaps",
                eventually(() -> streams.delivered.size() == stored.size()) && streams.isInOrder);
        // If only this check fails, the framework has skipped events that it received. See "Axon Framework versions" in docs/concepts/classic-and-dcb.md.
        check("the projection agrees with the events", eventually(() -> projected.size() == stored.size()) && projected.containsAll(stored));
        System.out.printf("# %d stored, %d projected, %d confirmed here, %s failed%n", stored.size(), projected.size(), confirmed.size(), failures);
    }

    private static void check(String claim, boolean isTrue) {
        System.out.println((isTrue ? "ok - " : "not ok - ") + claim);
    }

    private static boolean eventually(BooleanSupplier condition) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(75);
        while (!condition.getAsBoolean() && System.nanoTime() < deadline) {
            Thread.sleep(20);
        }
        return condition.getAsBoolean();
    }
}

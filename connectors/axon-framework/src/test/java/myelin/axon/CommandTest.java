package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.common.util.concurrent.Uninterruptibles;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import myelin.axon.support.Courses;
import myelin.axon.support.Courses.Enrol;
import myelin.axon.support.Courses.Full;
import myelin.axon.support.Instance;
import myelin.axon.support.NetworkProxy;
import myelin.axon.support.NodeTest;
import org.axonframework.common.AxonNonTransientException;
import org.axonframework.common.ExceptionUtils;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.CommandBus;
import org.axonframework.messaging.commandhandling.CommandDispatchException;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.CommandMessage;
import org.axonframework.messaging.commandhandling.CommandResultMessage;
import org.axonframework.messaging.commandhandling.GenericCommandMessage;
import org.axonframework.messaging.commandhandling.GenericCommandResultMessage;
import org.axonframework.messaging.commandhandling.NoHandlerForCommandException;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.Metadata;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.messaging.core.correlation.CorrelationDataProviderRegistry;
import org.axonframework.messaging.core.correlation.DefaultCorrelationDataProviderRegistry;
import org.axonframework.modelling.ConcurrencyException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CommandTest extends NodeTest {
    private static final MessageType ECHO = new MessageType("Echo");

    @Test
    void aRoutingKeyKeepsItsCommandsOnOneInstance() {
        List<Instance> handlers = List.of(startHandler(myelin.settings()), startHandler(myelin.settings()));
        var seen = new ConcurrentHashMap<String, Set<Instance>>();
        for (Instance handler : handlers) {
            handler.courses().whileDeciding = (command, context) -> seen.computeIfAbsent(
                            command.course(), any -> ConcurrentHashMap.newKeySet())
                    .add(handler);
        }
        // Adding metadata makes some versions of the framework drop the key.
        Instance caller = start(
                myelin.settings(),
                (configurer, courses) -> configurer.messaging(messaging ->
                        messaging.registerCommandDispatchInterceptor(any -> (command, context, chain) ->
                                chain.proceed(command.andMetadata(Map.of("a", "b")), context))));
        for (int i = 0; i < 90; i++) {
            caller.enrol("course-" + i % 30, "student-" + i);
        }
        assertThat(seen.values()).allMatch(instances -> instances.size() == 1);
        assertThat(handlers).allMatch(handler -> handler.courses().runs.get() > 0);
    }

    @Test
    void metadataTravelsBothWays() {
        subscribe(
                startCaller(myelin.settings()),
                command -> new GenericCommandResultMessage(
                        ECHO,
                        "a \"quoted\" text",
                        Map.of("echo", command.metadata().get("user"))));
        Instance caller = startCaller(myelin.settings());
        Message result = outcomeOf(dispatch(caller, new GenericCommandMessage(ECHO, "x", Map.of("user", "ada"))));
        assertThat(result.metadata()).containsEntry("echo", "ada");
        assertThat(result.payloadAs(String.class, caller.get(MessageConverter.class)))
                .isEqualTo("a \"quoted\" text");
    }

    @Test
    void aCommandWithAHigherPriorityOvertakesThoseThatWait() {
        var release = new CountDownLatch(1);
        var order = new CopyOnWriteArrayList<Integer>();
        Instance handler = startCaller(myelin.settings().with("axon.axonserver.command-threads", 1));
        subscribe(handler, command -> {
            order.add(command.priority().orElseThrow());
            Uninterruptibles.awaitUninterruptibly(release);
            return null;
        });
        var results = new ArrayList<CompletableFuture<?>>();
        for (int priority : List.of(0, 1, 9, 5)) {
            results.add(dispatch(handler, new GenericCommandMessage(ECHO, "x", Map.of(), "key", priority)));
            eventually().until(() -> !order.isEmpty());
        }
        // This response follows those commands on the handler's stream.
        handler.get(CommandBus.class)
                .subscribe(
                        new QualifiedName("Other"),
                        (command, context) -> MessageStream.empty().cast());
        release.countDown();
        results.forEach(CompletableFuture::join);
        assertThat(order).containsExactly(0, 9, 5, 1);
    }

    /** Since 5.1, the framework starts each of them from the completion of the one before. */
    @Test
    void manyCommandsThatWaitForOneRoutingKeyAreAllHandled() {
        var release = new CompletableFuture<CommandResultMessage>();
        Instance handler = startCaller(myelin.settings().with("axon.axonserver.command-threads", 1));
        handler.get(CommandBus.class)
                .subscribe(
                        ECHO.qualifiedName(),
                        (command, context) -> command.routingKey().orElseThrow().equals("hot")
                                ? MessageStream.fromFuture(release)
                                : MessageStream.empty().cast());
        var results = IntStream.range(0, 1000)
                .mapToObj(i -> dispatch(handler, new GenericCommandMessage(ECHO, "x", Map.of(), "hot", 0)))
                .toList();
        // This one follows the others, so they are all waiting.
        outcomeOf(dispatch(handler, new GenericCommandMessage(ECHO, "x", Map.of(), "other", 0)));
        release.complete(new GenericCommandResultMessage(ECHO, "done"));
        eventually().until(() -> results.stream().allMatch(CompletableFuture::isDone));
        assertThat(results).noneMatch(CompletableFuture::isCompletedExceptionally);
    }

    @ParameterizedTest(name = "local: {0}")
    @ValueSource(booleans = {false, true})
    void aCallerGetsTheSameExceptionsFromALocalAndARemoteHandler(boolean isLocal) {
        Instance instance = startHandler(myelin.settings().with("axon.myelin.local-commands", isLocal));
        List.of("ada", "bob", "cat").forEach(student -> instance.enrol("maths", student));
        Throwable full = catchThrowable(() -> instance.enrol("maths", "dan"));
        assertThat(full).isInstanceOf(CommandExecutionException.class).hasMessage("The course is full");
        assertThat(instance.detailsOf(full, Full.class)).isEqualTo(new Full("FULL", 3));

        instance.courses().whileDeciding = (command, context) -> {
            throw new IllegalStateException("boom");
        };
        assertThatThrownBy(() -> instance.enrol("art", "ada"))
                .isInstanceOf(CommandExecutionException.class)
                .hasMessage("boom")
                .matches(error -> !ExceptionUtils.isExplicitlyNonTransient(error));

        instance.courses().whileDeciding = (command, context) -> {
            throw new AxonNonTransientException("never") {};
        };
        assertThatThrownBy(() -> instance.enrol("art", "ada")).matches(ExceptionUtils::isExplicitlyNonTransient);

        instance.courses().whileDeciding = (command, context) -> instance.publish(new Courses.Renamed("art"));
        assertThatThrownBy(() -> instance.enrol("art", "ada"))
                .isInstanceOf(ConcurrencyException.class)
                .matches(error -> !ExceptionUtils.isExplicitlyNonTransient(error));

        assertThatThrownBy(() -> outcomeOf(dispatch(instance, new GenericCommandMessage(ECHO, "x"))))
                .isInstanceOf(NoHandlerForCommandException.class);
    }

    @Test
    void applicationCodeNeverRunsOnANetworkThread() {
        Instance handler = startHandler(myelin.settings());
        var attached = new CountDownLatch(1);
        handler.courses().whileDeciding = (command, context) -> Uninterruptibles.awaitUninterruptibly(attached);
        var callback = handler.send(new Enrol("maths", "ada"), Metadata.emptyInstance())
                .getResultMessage()
                .thenApply(result -> Thread.currentThread().getName());
        attached.countDown();
        // A thread that waits for a future may run its callbacks.
        eventually().until(callback::isDone);
        assertThat(callback.join()).startsWith("myelin-callback");
        assertThat(handler.courses().threads).singleElement().asString().startsWith("myelin-command");
    }

    @Test
    void callbacksThatWaitForFurtherCommandsDoNotDeadlock() {
        Instance instance = startCaller(myelin.settings());
        subscribe(instance, command -> null);
        var results = IntStream.range(0, 1000)
                .mapToObj(i -> dispatch(instance, new GenericCommandMessage(ECHO, "outer"))
                        .thenRun(() -> {
                            if (i % 10 == 0) {
                                dispatch(instance, new GenericCommandMessage(ECHO, "inner"))
                                        .join();
                            }
                        }))
                .toList();
        results.forEach(CompletableFuture::join);
    }

    @Test
    void aResponseThatIsTooLargeFailsOnlyItsCommand() {
        Instance instance = startCaller(myelin.settings());
        MessageConverter converter = instance.get(MessageConverter.class);
        subscribe(
                instance,
                command ->
                        new GenericCommandResultMessage(ECHO, "x".repeat(command.payloadAs(Integer.class, converter))));
        assertThatThrownBy(() -> outcomeOf(dispatch(instance, new GenericCommandMessage(ECHO, 5 << 20))))
                .hasMessageContaining("axon.axonserver.max-message-size");
        assertThat(outcomeOf(dispatch(instance, new GenericCommandMessage(ECHO, 5))))
                .isNotNull();
    }

    @Test
    void anInstanceRefusesCommandsWhileTooManyBytesAreWaiting() {
        var release = new CountDownLatch(1);
        Instance instance = startCaller(myelin.settings().with("axon.axonserver.command-threads", 1));
        subscribe(instance, command -> {
            Uninterruptibles.awaitUninterruptibly(release);
            return null;
        });
        var refusal = new CompletableFuture<Throwable>();
        for (int i = 0; i < 24; i++) {
            dispatch(instance, new GenericCommandMessage(ECHO, new byte[3 << 20]))
                    .whenComplete((result, error) -> refusal.complete(error));
        }
        Throwable first = refusal.join();
        release.countDown();
        assertThat(first).hasMessageContaining("AXONIQ-1900");
    }

    @Test
    void aShutdownFinishesTheCommandsInProgress() {
        Instance handler = startHandler(myelin.settings());
        Instance caller = startCaller(myelin.settings());
        var release = new CountDownLatch(1);
        handler.courses().whileDeciding = (command, context) -> Uninterruptibles.awaitUninterruptibly(release);
        var seat = inBackground(() -> caller.enrol("maths", "ada"));
        eventually().until(() -> handler.courses().runs.get() == 1);
        var stopping = Stream.of(handler, caller)
                .map(instance -> Thread.ofPlatform().start(instance.configuration()::shutdown))
                .toList();
        eventually().until(() -> stopping.stream().allMatch(thread -> thread.getState() == Thread.State.TIMED_WAITING));
        release.countDown();
        assertThat(outcomeOf(seat)).isEqualTo(1);
        stopping.forEach(Uninterruptibles::joinUninterruptibly);
        assertThatThrownBy(() -> caller.enrol("maths", "bob")).hasMessageContaining("has shut down");
    }

    @Test
    void aShutdownGivesUpOnAHandlerAtItsTimeout() {
        Instance handler = startHandler(myelin.settings().with("axon.myelin.shutdown-timeout", "100ms"));
        Instance caller = startCaller(myelin.settings());
        var release = new CountDownLatch(1);
        handler.courses().whileDeciding = (command, context) -> Uninterruptibles.awaitUninterruptibly(release);
        var seat = inBackground(() -> caller.enrol("maths", "ada"));
        eventually().until(() -> handler.courses().runs.get() == 1);
        handler.configuration().shutdown();
        release.countDown();
        assertThatThrownBy(() -> outcomeOf(seat)).isInstanceOf(CommandDispatchException.class);
    }

    @Test
    void handlersReturnAfterALostConnection() {
        NetworkProxy proxy = startProxy();
        Instance instance = startHandler(proxy.settings());
        proxy.refuse(true);
        proxy.cut();
        Myelin connector = instance.get(Myelin.class);
        eventually().until(() -> !connector.connections().get(contextName()).isConnected());
        var seat = instance.send(new Enrol("maths", "ada"), Metadata.emptyInstance());
        proxy.refuse(false);
        assertThat(outcomeOf(seat.resultAs(Integer.class))).isEqualTo(1);
    }

    @Test
    void aCommandThatFindsNoConnectionSaysThatItWasNotSent() {
        NetworkProxy proxy = startProxy();
        Instance instance = startCaller(proxy.settings().with("axon.myelin.retry-timeout", "2s"));
        proxy.close();
        Myelin connector = instance.get(Myelin.class);
        eventually().until(() -> !connector.connections().get(contextName()).isConnected());
        assertThatThrownBy(() -> instance.enrol("maths", "ada"))
                .isInstanceOf(CommandDispatchException.class)
                .hasMessageContaining("was not sent");
    }

    @ParameterizedTest(name = "local: {0}")
    @ValueSource(booleans = {false, true})
    void aCommandWithAUsedKeyStoresNothingWhateverItsHandlerDecides(boolean isLocal) {
        Instance instance = startHandler(myelin.settings().with("axon.myelin.local-commands", isLocal));
        Function<String, Message> enrol = student -> outcomeOf(
                instance.send(new Enrol("maths", student), Idempotency.key("k")).getResultMessage());
        assertThat(enrol.apply("ada").metadata()).doesNotContainKey(Idempotency.DUPLICATE_OF);
        Message withoutEvents = enrol.apply("ada");
        Message withEvents = enrol.apply("bob");
        List.of("cat", "dan").forEach(student -> instance.enrol("maths", student));
        Message rejected = enrol.apply("eve");
        assertThat(List.of(withoutEvents, withEvents, rejected))
                .allMatch(result -> result.payload() == null)
                .allMatch(result ->
                        result.metadata().get(Idempotency.DUPLICATE_OF).equals("0"));
        assertThat(storedEvents()).isEqualTo(3);
    }

    @Test
    void aKeyIsRefusedIfTheEventsAreStoredElsewhere() {
        Instance instance = startHandler(myelin.settings().with("axon.axonserver.event-store.enabled", false));
        assertThat(instance.enrol("maths", "ada")).isEqualTo(1);
        assertThatThrownBy(() -> outcomeOf(instance.send(new Enrol("maths", "bob"), Idempotency.key("k"))
                        .getResultMessage()))
                .hasMessageContaining("not in Myelin");
        assertThat(storedEvents()).isZero();
    }

    @Test
    void anIdempotencyRuleWorksWithoutCorrelationData() {
        setContextProperties(Map.of("idempotency.a.commands", "*Enrol", "idempotency.a.key", "request"));
        BiConsumer<EventSourcingConfigurer, Courses> uncorrelated = (configurer, courses) -> {
            addCommandHandlers(configurer, courses);
            configurer.componentRegistry(registry -> registry.registerComponent(
                    CorrelationDataProviderRegistry.class, any -> new DefaultCorrelationDataProviderRegistry()));
        };
        Instance instance = start(myelin.settings(), uncorrelated);
        Metadata request = Metadata.with("request", "1");
        outcomeOf(instance.send(new Enrol("maths", "ada"), request).getResultMessage());
        // The response of a command that left no receipt would not be remembered for another payload.
        assertThatThrownBy(() -> outcomeOf(
                        instance.send(new Enrol("maths", "bob"), request).getResultMessage()))
                .hasMessageContaining("other content");
        assertThat(storedEvents()).isEqualTo(1);
    }

    @Test
    void handlersThatWaitForFurtherCommandsDoNotStarveThem() {
        Instance instance = startHandler(myelin.settings().with("axon.axonserver.command-threads", 2));
        subscribe(
                instance,
                command ->
                        new GenericCommandResultMessage(ECHO, instance.enrol("course-" + command.identifier(), "ada")));
        var results = IntStream.range(0, 50)
                .mapToObj(i -> dispatch(instance, new GenericCommandMessage(ECHO, "")))
                .toList();
        eventually().until(() -> results.stream().allMatch(CompletableFuture::isDone));
        assertThat(storedEvents()).isEqualTo(50);
    }

    @Test
    void aHandlerCanSendItsOwnInstanceACommandDuringTheShutdown() {
        Instance instance = startHandler(myelin.settings());
        Instance caller = startCaller(myelin.settings());
        var started = new CompletableFuture<Void>();
        var unsubscribed = new CompletableFuture<Void>();
        subscribe(instance, command -> {
            started.complete(null);
            unsubscribed.join();
            return new GenericCommandResultMessage(ECHO, instance.enrol("maths", "ada"));
        });
        var result = dispatch(caller, new GenericCommandMessage(ECHO, ""));
        started.join();
        var stopped = inBackground(() -> {
            instance.configuration().shutdown();
            return null;
        });
        eventually()
                .until(() -> catchThrowable(() -> caller.enrol("art", "bob")) instanceof NoHandlerForCommandException);
        unsubscribed.complete(null);
        assertThat(outcomeOf(result)).isNotNull();
        outcomeOf(stopped);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aFailureAfterTheAppendIsNeitherARejectionNorAConflict(boolean isLocal) {
        Instance instance = startHandler(myelin.settings().with("axon.myelin.local-commands", isLocal));
        instance.courses().whileDeciding = (command, context) -> context.runOnCommit(any -> {
            throw new ConcurrencyException("The database has a newer row");
        });
        assertThatThrownBy(() -> instance.enrol("maths", "ada"))
                .isInstanceOf(CommandDispatchException.class)
                .hasMessageContainingAll("AXONIQ-6101", "were stored", "newer row");
        assertThat(storedEvents()).isEqualTo(1);
    }

    private static void subscribe(Instance instance, Function<CommandMessage, CommandResultMessage> handler) {
        instance.get(CommandBus.class)
                .subscribe(ECHO.qualifiedName(), (command, context) -> MessageStream.just(handler.apply(command)));
    }

    private static CompletableFuture<CommandResultMessage> dispatch(Instance instance, CommandMessage command) {
        return instance.get(CommandBus.class).dispatch(command, null);
    }
}

package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import myelin.axon.support.Courses.Enrol;
import myelin.axon.support.Courses.Enrolled;
import myelin.axon.support.Courses.Renamed;
import myelin.axon.support.Instance;
import myelin.axon.support.NetworkProxy;
import myelin.axon.support.NodeTest;
import myelin.axon.support.TestTransactions;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.messaging.commandhandling.CommandDispatchException;
import org.axonframework.messaging.core.unitofwork.UnitOfWorkFactory;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventhandling.processing.EventProcessor;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.modelling.ConcurrencyException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.EnumSource;

/** What becomes of appends, reads and streams when the network fails, with both kinds of storage. */
@ParameterizedClass
@EnumSource(EventStorage.class)
class AppendTest extends NodeTest {
    AppendTest(EventStorage storage) {
        super(storage);
    }

    @Test
    void anAppendWhoseResponseIsLostSucceedsOnce() {
        NetworkProxy proxy = startProxy();
        Instance instance = startWithReceipts(proxy.settings());
        instance.courses().whileDeciding = (command, context) -> proxy.loseResponses();
        var seat = inBackground(() -> instance.enrol("maths", "ada"));
        eventually().until(() -> storedEvents() == 2);
        proxy.cut();
        assertThat(outcomeOf(seat)).isEqualTo(1);
        assertThat(storedEvents()).isEqualTo(2);
    }

    @Test
    void anUnconditionalAppendWhoseResponseIsLostIsStoredOnce() {
        NetworkProxy proxy = startProxy();
        Instance instance = startWithReceipts(proxy.settings());
        proxy.loseResponses();
        var published = CompletableFuture.runAsync(() -> instance.publish("first", "second"));
        eventually().until(() -> storedEvents() == 3);
        proxy.cut();
        outcomeOf(published);
        assertThat(storedEvents()).isEqualTo(3);
    }

    @Test
    void anEventThatASubscriberAddsDuringTheCommitIsStoredToo() {
        Instance instance = startHandler(myelin.settings());
        EventStore store = instance.get(EventStore.class);
        store.subscribe((events, context) -> store.publish(
                context,
                events.getFirst().payload() instanceof Enrolled ? Instance.messages(new Renamed("maths")) : List.of()));
        instance.enrol("maths", "ada");
        assertThat(storedEvents()).isEqualTo(2);
    }

    @Test
    void aResendWithTheCommandsKeyIsNotTakenForADuplicate() {
        NetworkProxy proxy = startProxy();
        Instance instance = startWithReceipts(proxy.settings());
        instance.courses().whileDeciding = (command, context) -> proxy.loseResponses();
        var seat = inBackground(() -> instance.send(new Enrol("maths", "ada"), Idempotency.key("k"))
                .resultAs(Integer.class)
                .join());
        eventually().until(() -> storedEvents() == 2);
        proxy.cut();
        assertThat(outcomeOf(seat)).isEqualTo(1);
    }

    @Test
    void anAppendThatWasLostConflictsOnlyIfAnotherCameFirst() {
        NetworkProxy proxy = startProxy();
        Instance instance = startWithReceipts(proxy.settings());
        instance.courses().whileDeciding = (command, context) -> proxy.freeze();
        var seat = inBackground(() -> instance.enrol("maths", "ada"));
        eventually().until(() -> proxy.lostCalls() > 0);
        startHandler(local(myelin.settings())).enrol("maths", "bob");
        proxy.cut();
        assertThatThrownBy(() -> outcomeOf(seat)).isInstanceOf(ConcurrencyException.class);
        assertThat(storedEvents()).isEqualTo(2);
    }

    @Test
    void anOutcomeThatStaysUnknownIsNotReportedAsAConflict() {
        NetworkProxy proxy = startProxy();
        Instance instance = startWithReceipts(proxy.settings().with("axon.myelin.retry-timeout", "3s"));
        instance.courses().whileDeciding = (command, context) -> proxy.loseResponses();
        var seat = inBackground(() -> instance.enrol("maths", "ada"));
        eventually().until(() -> storedEvents() == 2);
        proxy.refuse(true);
        proxy.cut();
        assertThatThrownBy(() -> outcomeOf(seat))
                .isInstanceOf(CommandDispatchException.class)
                .hasCauseInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("may or may not have been stored");
    }

    @Test
    void appendsGoOnWithoutKeysWhenTheReceiptsAreFull() {
        Instance instance = startWithReceipts(myelin.settings());
        setContextProperties(Map.of("receipts.max", "1"));
        for (String student : List.of("ada", "bob", "cat")) {
            instance.enrol("maths", student);
        }
        assertThat(storedEvents()).isEqualTo(4);
        assertThatThrownBy(() -> outcomeOf(instance.send(new Enrol("art", "ada"), Idempotency.key("k"))
                        .getResultMessage()))
                .hasMessageContaining("receipts.max");
    }

    @Test
    void aConflictRollsTheDatabaseTransactionBack() {
        var transactions = new CopyOnWriteArrayList<String>();
        TransactionManager database = TestTransactions.recordingIn(transactions);
        Instance rival = startHandler(local(myelin.settings()));
        Instance instance = start(local(myelin.settings()), (configurer, courses) -> {
            addCommandHandlers(configurer, courses);
            configurer.componentRegistry(
                    registry -> registry.registerComponent(TransactionManager.class, any -> database));
        });
        instance.courses().whileDeciding = (command, context) -> rival.enrol("maths", "bob");
        assertThatThrownBy(() -> instance.enrol("maths", "ada")).isInstanceOf(ConcurrencyException.class);
        assertThat(transactions).contains("rollback").doesNotContain("commit");
    }

    @Test
    void aPublicationOutsideAUnitOfWorkReportsItsFailure() {
        Instance instance = startCaller(myelin.settings());
        var published = instance.get(EventStore.class).publish(null, Instance.messages("x".repeat(5 << 20)));
        assertThatThrownBy(() -> outcomeOf(published)).hasMessageContaining("AXONIQ-2001");
        assertThat(storedEvents()).isZero();
    }

    @Test
    void aLongReadContinuesAfterALostConnection() {
        NetworkProxy proxy = startProxy();
        Instance instance = startCaller(proxy.settings());
        // More than the inbox and the windows of HTTP/2 hold.
        var events = IntStream.range(0, 300)
                .mapToObj(i -> new Enrolled("maths", i + " ".repeat(50_000)))
                .toList();
        // One transaction, but many calls, because 5.0.5 needs minutes to intercept a list of this length.
        outcomeOf(instance.get(UnitOfWorkFactory.class)
                .create()
                .executeWithResult(context -> CompletableFuture.allOf(events.stream()
                        .map(event -> instance.get(EventStore.class).publish(context, Instance.messages(event)))
                        .toArray(CompletableFuture[]::new))));
        var read = new ArrayList<Enrolled>();
        var condition = SourcingCondition.conditionFor(EventCriteria.havingTags("course", "maths"));
        EventConverter converter = instance.get(EventConverter.class);
        outcomeOf(instance.get(UnitOfWorkFactory.class)
                .create()
                .executeWithResult(context -> instance.get(EventStore.class)
                        .transaction(context)
                        .source(condition)
                        .reduce(read, (all, entry) -> {
                            all.add(entry.message().payloadAs(Enrolled.class, converter));
                            if (all.size() % 100 == 1) {
                                proxy.cut();
                            }
                            return all;
                        })));
        assertThat(read.equals(events)).isTrue();
    }

    @Test
    void aProcessorDoesNotNoticeALostOrFrozenConnection() {
        NetworkProxy proxy = startProxy();
        MyelinSettings settings = proxy.settings()
                .with("axon.axonserver.heartbeat.interval", "200ms")
                .with("axon.axonserver.heartbeat.timeout", "1s");
        Instance reader = start(settings, NodeTest::addProjection);
        Instance writer = startCaller(myelin.settings());
        var expected = new ArrayList<Enrolled>();
        for (Runnable fault : List.<Runnable>of(() -> {}, proxy::cut, proxy::freeze)) {
            fault.run();
            expected.add(new Enrolled("course-" + expected.size(), "ada"));
            writer.publish(expected.getLast());
            eventually().until(() -> reader.courses().projected.equals(expected));
        }
        assertThat(reader.configuration().getComponents(EventProcessor.class).values())
                .singleElement()
                .matches(processor -> !processor.isError());
    }

    /** A new context keeps no receipts for a moment. Only an explicit key waits for that, and it stores one event. */
    private Instance startWithReceipts(MyelinSettings settings) {
        Instance instance = startHandler(local(settings));
        outcomeOf(instance.send(new Enrol("first", "ada"), Idempotency.key("first"))
                .getResultMessage());
        return instance;
    }

    private static MyelinSettings local(MyelinSettings settings) {
        return settings.with("axon.myelin.local-commands", true);
    }
}

package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.wire.control.PlatformOutboundInstruction;
import myelin.axon.internal.wire.control.RequestReconnect;
import myelin.axon.support.Configurers;
import myelin.axon.support.Courses.Enrolled;
import myelin.axon.support.Courses.FindStudents;
import myelin.axon.support.Courses.Full;
import myelin.axon.support.Instance;
import myelin.axon.support.NetworkProxy;
import myelin.axon.support.NodeTest;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.queryhandling.GenericQueryMessage;
import org.axonframework.messaging.queryhandling.GenericQueryResponseMessage;
import org.axonframework.messaging.queryhandling.GenericSubscriptionQueryUpdateMessage;
import org.axonframework.messaging.queryhandling.NoHandlerForQueryException;
import org.axonframework.messaging.queryhandling.QueryBus;
import org.axonframework.messaging.queryhandling.QueryExecutionException;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.messaging.queryhandling.gateway.QueryGateway;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.test.StepVerifier;

class QueryTest extends NodeTest {
    record Count(int limit, int padding) {}

    record Find(String outcome) {}

    static class Handlers {
        final AtomicInteger produced = new AtomicInteger();
        final CompletableFuture<Void> cancelled = new CompletableFuture<>();

        @QueryHandler
        Flux<String> handle(Count query) {
            return Flux.range(0, query.limit())
                    .map(i -> i + " ".repeat(query.padding()))
                    .doOnNext(any -> produced.incrementAndGet())
                    .doOnCancel(() -> cancelled.complete(null));
        }

        @QueryHandler
        Full handle(Find query) {
            return switch (query.outcome()) {
                case "value" -> new Full(Thread.currentThread().getName(), 1);
                case "none" -> null;
                case "huge" -> new Full("x".repeat(5 << 20), 1);
                default -> throw new QueryExecutionException("Sold out", null, new Full("FULL", 3));
            };
        }
    }

    private final Handlers handlers = new Handlers();
    private Instance caller;
    private QueryGateway queries;

    @BeforeEach
    void startInstances() {
        start(myelin.settings(), (configurer, courses) -> Configurers.withQueryHandlers(configurer, handlers));
        caller = startCaller(myelin.settings());
        queries = caller.get(QueryGateway.class);
    }

    @Test
    void handlersThatWaitForFurtherQueriesDoNotStarveThem() {
        Instance instance = startCaller(myelin.settings().with("axon.axonserver.query-threads", 2));
        QueryBus bus = instance.get(QueryBus.class);
        var outer = new MessageType("Outer");
        var inner = new MessageType("Inner");
        Function<MessageType, CompletableFuture<?>> ask = type ->
                bus.query(new GenericQueryMessage(type, ""), null).first().asCompletableFuture();
        bus.subscribe(
                inner.qualifiedName(),
                (query, context) -> MessageStream.just(new GenericQueryResponseMessage(inner, 1)));
        bus.subscribe(outer.qualifiedName(), (query, context) -> {
            ask.apply(inner).join();
            return MessageStream.just(new GenericQueryResponseMessage(outer, 1));
        });
        var results = Stream.generate(() -> ask.apply(outer)).limit(50).toList();
        eventually().until(() -> results.stream().allMatch(CompletableFuture::isDone));
        results.forEach(CompletableFuture::join);
    }

    @Test
    void aQueryReturnsItsValueOrNull() {
        assertThat(find("value").code()).startsWith("myelin-query");
        assertThat(find("none")).isNull();
        assertThat(outcomeOf(queries.queryMany(new Count(0, 0), String.class, null)))
                .isEmpty();
        assertThat(outcomeOf(queries.queryMany(new Count(3, 0), String.class, null)))
                .containsExactly("0", "1", "2");
    }

    @Test
    void manyMoreQueriesThanPermitsAreAnswered() {
        for (int round = 0; round < 10; round++) {
            IntStream.range(0, 500)
                    .mapToObj(i -> queries.query(new Find("value"), Full.class, null))
                    .toList()
                    .forEach(answer -> assertThat(answer.join()).isNotNull());
        }
    }

    @Test
    void anErrorArrivesWithItsDetails() {
        Throwable error = catchThrowable(() -> find("error"));
        assertThat(error).isInstanceOf(QueryExecutionException.class).hasMessage("Sold out");
        assertThat(caller.detailsOf(error, Full.class)).isEqualTo(new Full("FULL", 3));
        assertThatThrownBy(() -> find("huge")).hasMessageContaining("axon.axonserver.max-message-size");
        assertThatThrownBy(() -> caller.students("maths")).isInstanceOf(NoHandlerForQueryException.class);
    }

    @Test
    void aLongStreamArrivesInOrder() {
        var all = outcomeOf(queries.queryMany(new Count(5000, 0), String.class, null));
        assertThat(all)
                .isEqualTo(IntStream.range(0, 5000).mapToObj(String::valueOf).toList());
    }

    @Test
    void aCallerThatStopsReadingHoldsItsHandlerBackAndCanCancelIt() {
        var query = new GenericQueryMessage(new MessageType(Count.class), new Count(Integer.MAX_VALUE, 10_000));
        var results = caller.get(QueryBus.class).query(query, null);
        var last = new AtomicInteger();
        eventually().during(Duration.ofMillis(500)).until(() -> {
            int produced = handlers.produced.get();
            return produced > 0 && last.getAndSet(produced) == produced;
        });
        assertThat(handlers.produced).hasValueLessThan(3000);
        results.close();
        handlers.cancelled.join();
    }

    @Test
    void aSubscriberGetsTheResultAndThenTheUpdates() {
        Instance projection = start(myelin.settings(), NodeTest::addProjection);
        caller.publish(new Enrolled("maths", "ada"));
        eventually().until(() -> projection.courses().projected.size() == 1);
        StepVerifier.create(subscribe())
                .expectNext("ada")
                .then(() -> caller.publish(new Enrolled("art", "bob"), new Enrolled("maths", "cat")))
                .expectNext("cat")
                .then(() -> projection.get(QueryBus.class).completeSubscriptions(any -> true, null))
                .verifyComplete();
    }

    @Test
    void aSubscriberGetsTheErrorOfItsHandlerWithItsDetails() {
        Instance projection = start(myelin.settings(), NodeTest::addProjection);
        caller.publish(new Enrolled("maths", "ada"));
        eventually().until(() -> projection.courses().projected.size() == 1);
        var error = new QueryExecutionException("Closed", null, new Full("CLOSED", 0));
        StepVerifier.create(subscribe())
                .expectNext("ada")
                .then(() -> projection.get(QueryBus.class).completeSubscriptionsExceptionally(any -> true, error, null))
                .verifyErrorSatisfies(received -> assertThat(
                                caller.detailsOf(received, Full.class).code())
                        .isEqualTo("CLOSED"));
    }

    @Test
    void aSubscriptionThatCannotBeReadFailsAndDoesNotStopTheProjection() {
        Instance projection = start(myelin.settings(), NodeTest::addProjection);
        var query = new GenericQueryMessage(new MessageType(FindStudents.class), Map.of("course", List.of(1, 2)));
        var updates = caller.get(QueryBus.class).subscribeToUpdates(query, 10);
        // This query follows the subscription to the handler.
        caller.students("maths");
        caller.publish(new Enrolled("maths", "ada"), new Enrolled("maths", "bob"));
        eventually().until(updates::isCompleted);
        assertThat(updates.error()).containsInstanceOf(QueryExecutionException.class);
        eventually().until(() -> caller.students("maths").equals(List.of("ada", "bob")));
    }

    @Test
    void aSubscriberLearnsThatItsHandlerWasLost() {
        NetworkProxy proxy = startProxy();
        Instance projection = start(proxy.settings(), NodeTest::addProjection);
        caller.publish(new Enrolled("maths", "ada"));
        eventually().until(() -> projection.courses().projected.size() == 1);
        StepVerifier.create(subscribe())
                .expectNext("ada")
                .then(proxy::cut)
                .verifyErrorMatches(error -> error.getMessage().contains("AXONIQ-4001"));
    }

    @Test
    void noUpdateIsLostOrReorderedWhileItsHandlerFollowsRequestsToReconnect() {
        Instance projection =
                start(myelin.settings().with("axon.axonserver.client-id", "mover"), NodeTest::addProjection);
        caller.publish(new Enrolled("maths", "0"));
        eventually().until(() -> projection.courses().projected.size() == 1);
        var received = new CopyOnWriteArrayList<String>();
        var subscription = subscribe().subscribe(received::add, error -> received.add(error.toString()));
        eventually().until(() -> received.size() == 1);

        Connection connection = projection.get(Connections.class).own();
        var emitted = new AtomicInteger(1);
        Runnable emit = () -> projection
                .get(QueryBus.class)
                .emitUpdate(
                        any -> true,
                        () -> new GenericSubscriptionQueryUpdateMessage(
                                new MessageType(String.class), "" + emitted.getAndIncrement()),
                        null);
        for (int move = 0; move < 3; move++) {
            Link before = connection.currentLink();
            // The instruction that a stopping node sends.
            connection
                    .currentStream()
                    .onMessage(PlatformOutboundInstruction.newBuilder()
                            .setRequestReconnect(RequestReconnect.getDefaultInstance())
                            .build());
            eventually().pollInterval(Duration.ofMillis(1)).until(() -> {
                emit.run();
                return connection.currentLink() != before;
            });
            IntStream.range(0, 200).forEach(any -> emit.run());
            eventually()
                    .until(() -> received.size() >= emitted.get()
                            || !received.getLast().matches("\\d+"));
        }
        subscription.dispose();
        assertThat(received)
                .isEqualTo(IntStream.range(0, emitted.get())
                        .mapToObj(String::valueOf)
                        .toList());
    }

    private Full find(String outcome) {
        return outcomeOf(queries.query(new Find(outcome), Full.class, null));
    }

    private Flux<String> subscribe() {
        return Flux.from(
                queries.subscriptionQuery(new FindStudents("maths"), String.class, (ProcessingContext) null, 16));
    }
}

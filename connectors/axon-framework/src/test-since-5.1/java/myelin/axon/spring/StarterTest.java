package myelin.axon.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import myelin.axon.Deadlines;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.wire.admin.EventProcessorAdminServiceGrpc;
import myelin.axon.junit.MyelinExtension;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.extension.spring.stereotype.EventSourced;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.TokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.inmemory.InMemoryTokenStore;
import org.axonframework.messaging.queryhandling.annotation.QueryHandler;
import org.axonframework.messaging.queryhandling.gateway.QueryGateway;
import org.axonframework.modelling.annotation.InjectEntity;
import org.axonframework.modelling.repository.ManagedEntity;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.actuate.health.Status;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** An application with the framework's Spring Boot starter, tested in the way that the manual shows. */
@SpringBootTest(
        classes = StarterTest.Shop.class,
        properties = {"spring.application.name=shop", "axon.myelin.entity-cache.size=1MB"})
@DirtiesContext(classMode = DirtiesContext.ClassMode.AFTER_EACH_TEST_METHOD)
class StarterTest {
    @RegisterExtension
    static final MyelinExtension myelin = new MyelinExtension();

    @DynamicPropertySource
    static void connect(DynamicPropertyRegistry registry) {
        myelin.properties(registry::add);
    }

    record Place(String order) {}

    record Placed(@EventTag String order) {}

    record Expired(@EventTag String order) {}

    record FindLog() {}

    @EventSourced(tagKey = "order")
    static class Order {
        int events;

        @EntityCreator
        Order() {}

        @EventSourcingHandler
        void on(Placed event) {
            events++;
        }
    }

    static class Orders {
        private final Deadlines deadlines;
        private final List<String> log = new CopyOnWriteArrayList<>();

        Orders(Deadlines deadlines) {
            this.deadlines = deadlines;
        }

        @CommandHandler
        int handle(
                Place command,
                @InjectEntity(idProperty = "order") ManagedEntity<String, Order> order,
                EventAppender events,
                ProcessingContext context) {
            int before = order.entity() == null ? 0 : order.entity().events;
            events.append(new Placed(command.order()));
            deadlines.schedule(command.order(), Duration.ofHours(1), new Expired(command.order()), context);
            return before + 1;
        }

        @EventHandler
        void on(Expired event) {
            log.add(event.order());
        }

        @QueryHandler
        List<String> handle(FindLog query) {
            return log;
        }
    }

    @SpringBootConfiguration
    @EnableAutoConfiguration
    @Import({Orders.class, Order.class})
    static class Shop {
        @Bean
        TokenStore tokenStore() {
            return new InMemoryTokenStore();
        }
    }

    @Autowired
    CommandGateway commands;

    @Autowired
    QueryGateway queries;

    @Autowired
    HealthIndicator myelinHealthIndicator;

    @Autowired
    Connections connections;

    /** The second run would see the events of the first if it had the same context. */
    @RepeatedTest(2)
    void theApplicationRunsOnMyelin() {
        assertThat(commands.sendAndWait(new Place("a"), Integer.class)).isEqualTo(1);
        assertThat(commands.sendAndWait(new Place("a"), Integer.class)).isEqualTo(2);
        myelin.advance(Duration.ofHours(1));
        await().until(() ->
                queries.queryMany(new FindLog(), String.class, null).join().equals(List.of("a")));
        assertThat(myelinHealthIndicator.health().getStatus()).isEqualTo(Status.UP);
    }

    @Test
    void theProcessorIsReportedPastTheEventsThatItIgnores() {
        commands.sendAndWait(new Place("a"));
        await().until(() -> connections
                .own()
                .list(
                        EventProcessorAdminServiceGrpc.getGetAllEventProcessorsMethod(),
                        com.google.protobuf.Empty.getDefaultInstance())
                .stream()
                .filter(processor -> processor
                        .getIdentifier()
                        .getContextName()
                        .equals(connections.settings().context()))
                .flatMap(processor -> processor.getClientInstanceList().stream())
                .flatMap(instance -> instance.getClaimedSegmentList().stream())
                .anyMatch(segment -> segment.getTokenPosition() == 1));
    }
}

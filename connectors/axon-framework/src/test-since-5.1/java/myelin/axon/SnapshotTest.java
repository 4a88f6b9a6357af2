package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicInteger;
import myelin.axon.internal.events.EntityCache;
import myelin.axon.support.Configurers;
import myelin.axon.support.Instance;
import myelin.axon.support.NodeTest;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.Snapshotting;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.messaging.commandhandling.annotation.CommandHandler;
import org.axonframework.messaging.core.Metadata;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.annotation.InjectEntity;
import org.axonframework.modelling.repository.ManagedEntity;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.EnumSource;

@ParameterizedClass
@EnumSource(EventStorage.class)
class SnapshotTest extends NodeTest {
    private static final AtomicInteger EVOLUTIONS = new AtomicInteger();

    record Increment(String counter) {}

    record Incremented(@EventTag String counter) {}

    @EventSourcedEntity(tagKey = "counter")
    @Snapshotting(afterEvents = 5)
    public static class Counter {
        public int value;

        @EntityCreator
        public Counter() {}

        @EventSourcingHandler
        void on(Incremented event) {
            EVOLUTIONS.incrementAndGet();
            value++;
        }
    }

    static class Handler {
        @CommandHandler
        int handle(
                Increment command,
                @InjectEntity(idProperty = "counter") ManagedEntity<String, Counter> counter,
                EventAppender events) {
            int before = counter.entity() == null ? 0 : counter.entity().value;
            events.append(new Incremented(command.counter()));
            return before + 1;
        }
    }

    private final EventStorage storage;

    SnapshotTest(EventStorage storage) {
        super(storage);
        this.storage = storage;
    }

    /** A snapshot that was built from cached events could bring erased data back. */
    @Test
    void anEntityStartsFromItsSnapshotAndIsNeverCached() {
        var settings =
                myelin.settings().with("axon.myelin.entity-cache.size", storage == EventStorage.DCB ? "1MB" : "0");
        Instance instance = start(settings, (configurer, courses) -> {
            configurer.registerEntity(EventSourcedEntityModule.autodetected(String.class, Counter.class));
            Configurers.withCommandHandlers(configurer, new Handler());
        });
        for (int i = 1; i <= 30; i++) {
            instance.publish("an event of no entity");
            EVOLUTIONS.set(0);
            assertThat(outcomeOf(instance.send(new Increment("a"), Metadata.emptyInstance())
                            .resultAs(Integer.class)))
                    .isEqualTo(i);
            assertThat(EVOLUTIONS).hasValueLessThan(10);
        }
        instance.configuration()
                .getOptionalComponent(EntityCache.class)
                .ifPresent(cache -> assertThat(cache.bytes()).isZero());
    }
}

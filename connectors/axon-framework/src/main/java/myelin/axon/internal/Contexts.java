package myelin.axon.internal;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import myelin.axon.EventStorage;
import myelin.axon.Myelin;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.events.Engine;
import myelin.axon.internal.framework.StorageEngineAdapter;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.eventsourcing.eventstore.StorageEngineBackedEventStore;
import org.axonframework.eventsourcing.eventstore.TagResolver;
import org.axonframework.messaging.eventhandling.SimpleEventBus;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventstreaming.StreamableEventSource;

/** The contexts that an application uses: their connections, and the event stores of those that are not its own. */
final class Contexts implements Myelin {
    private record Key(String context, EventStorage storage) {}

    private final Configuration configuration;
    private final Connections connections;
    private final boolean storesEvents;
    private final Map<Key, EventStore> stores = new ConcurrentHashMap<>();
    private final Map<StreamableEventSource, Engine> engines = new ConcurrentHashMap<>();

    /** {@code storesEvents} tells whether the application's own event store is in Myelin. */
    Contexts(Configuration configuration, boolean storesEvents) {
        this.configuration = configuration;
        this.storesEvents = storesEvents;
        connections = configuration.getComponent(Connections.class);
    }

    @Override
    public Map<String, ConnectionState> connections() {
        return connections.states();
    }

    @Override
    public EventStore eventStore(String context, EventStorage storage) {
        if (storesEvents && context.equals(connections.settings().context())) {
            throw new IllegalArgumentException(
                    "Context " + context + " is the application's own. Use the EventStore component for it");
        }
        return stores.computeIfAbsent(new Key(context, storage), key -> {
            Engine engine = Engine.of(storage, connections, context, configuration.getComponent(EventConverter.class));
            var store = new StorageEngineBackedEventStore(
                    new StorageEngineAdapter(engine),
                    new SimpleEventBus(),
                    configuration.getComponent(TagResolver.class));
            engines.put(store, engine);
            return store;
        });
    }

    /** Returns the engine behind the event source of a processor, or null if that is not one of ours. */
    Engine engineOf(StreamableEventSource source) {
        return storesEvents && source == configuration.getComponent(EventStore.class)
                ? configuration.getComponent(Engine.class)
                : engines.get(source);
    }
}

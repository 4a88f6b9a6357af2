package myelin.axon;

import java.util.Map;
import org.axonframework.eventsourcing.eventstore.EventStore;

/** The application's connections to Myelin, one for each context that it uses. It is a component and a Spring bean. */
public interface Myelin {
    /**
     * The state of a connection.
     *
     * @param isConnected whether calls can be made now
     * @param detail the address of the node, or why there is none
     */
    record ConnectionState(boolean isConnected, String detail) {}

    /** {@return the state of each connection, by context} It makes no call, so it suits a readiness probe. */
    Map<String, ConnectionState> connections();

    /**
     * Returns the event store of another context, to publish events or as the source of a streaming processor. It has
     * no interceptors and no subscribing processors, and its appends commit separately from those to other stores.
     *
     * @param context the name of the context
     * @param storage how that context stores its events
     * @return the same instance for the same arguments
     */
    EventStore eventStore(String context, EventStorage storage);
}

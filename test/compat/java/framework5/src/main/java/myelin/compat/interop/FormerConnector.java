package myelin.compat.interop;

import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.event.AggregateBasedAxonServerEventStorageEngine;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.common.configuration.ConfigurationEnhancer;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;

/**
 * Runs the application {@code myelin.axon.programs.interop.Peer}, from the tests of our connector, on the connector of 5.0. It reads the
 * system properties with which that application configures ours.
 */
public final class FormerConnector implements ConfigurationEnhancer {

    @Override
    public int order() {
        return Integer.MIN_VALUE;
    }

    @Override
    public void enhance(ComponentRegistry registry) {
        var server = new AxonServerConfiguration();
        server.setServers(System.getProperty("axon.axonserver.servers"));
        server.setContext(System.getProperty("axon.axonserver.context"));
        registry.registerComponent(AxonServerConfiguration.class, c -> server);
        if (System.getProperty("axon.myelin.event-storage").equals("aggregates")) {
            registry.registerComponent(EventStorageEngine.class, c -> new AggregateBasedAxonServerEventStorageEngine(
                    c.getComponent(AxonServerConnectionManager.class).getConnection(), c.getComponent(EventConverter.class)));
        }
    }
}

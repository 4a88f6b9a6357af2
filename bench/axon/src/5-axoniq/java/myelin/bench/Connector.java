package myelin.bench;

import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.common.configuration.ComponentRegistry;

/** Gives the system properties to the connector of Axon Framework 5.0. */
final class Connector {
    static void configure(ComponentRegistry registry) {
        var server = new AxonServerConfiguration();
        server.setServers(System.getProperty("axon.axonserver.servers"));
        server.setContext(System.getProperty("axon.axonserver.context"));
        server.setCommandThreads(Main.CALLERS_MAX);
        registry.registerComponent(AxonServerConfiguration.class, c -> server);
    }
}

package myelin.axon;

import myelin.axon.internal.connection.Connections;
import myelin.axon.junit.MyelinExtension;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.eventsourcing.SnapshottingEntityLifecycleHandlerTestSuite;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs the framework's suite for snapshots. It appends without sourcing, which only a DCB context allows. */
class SnapshotSuiteTest extends SnapshottingEntityLifecycleHandlerTestSuite {
    @RegisterExtension
    final MyelinExtension myelin = new MyelinExtension();

    private Connections connections;

    /** The suite never shuts its application down. */
    @AfterEach
    void disconnect() {
        connections.close();
    }

    @Override
    protected void registerComponents(ComponentRegistry registry) {
        registry.registerEnhancer(new MyelinEnhancer(myelin.settings()));
        registry.registerDecorator(Connections.class, 0, (configuration, name, own) -> connections = own);
    }
}

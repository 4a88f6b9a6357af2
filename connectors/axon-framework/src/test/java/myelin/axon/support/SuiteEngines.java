package myelin.axon.support;

import java.util.ArrayList;
import java.util.List;
import myelin.axon.MyelinSettings;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.core.unitofwork.StubProcessingContext;

/** Creates the engines for one of the framework's own test suites, and closes them afterwards. */
public final class SuiteEngines implements AutoCloseable {
    private final List<AxonConfiguration> applications = new ArrayList<>();

    public EventStorageEngine create(MyelinSettings settings) {
        applications.add(Configurers.connected(settings).start());
        return applications.getLast().getComponent(EventStorageEngine.class);
    }

    /** Returns a context whose unit of work never runs, because the suites commit by hand. */
    public static ProcessingContext idleContext() {
        return new StubProcessingContext();
    }

    @Override
    public void close() {
        applications.forEach(AxonConfiguration::shutdown);
        applications.clear();
    }
}

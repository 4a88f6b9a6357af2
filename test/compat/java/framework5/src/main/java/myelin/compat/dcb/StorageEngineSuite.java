package myelin.compat.dcb;

import org.axonframework.axonserver.connector.event.AxonServerEventStorageEngine;
import org.axonframework.conversion.ChainingContentTypeConverter;
import org.axonframework.eventsourcing.eventstore.StorageEngineTestSuite;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.conversion.DelegatingEventConverter;

/** The tests that Axon Framework publishes for event stores. */
class StorageEngineSuite extends StorageEngineTestSuite<AxonServerEventStorageEngine> {

    @Override
    protected AxonServerEventStorageEngine buildStorageEngine() {
        var converter = new DelegatingEventConverter(new ChainingContentTypeConverter());
        return new AxonServerEventStorageEngine(Suites.newContext(), converter);
    }

    @Override
    protected ProcessingContext processingContext() {
        return null;
    }
}

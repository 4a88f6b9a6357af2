package myelin.axon;

import myelin.axon.junit.MyelinExtension;
import myelin.axon.support.SuiteEngines;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.StorageEngineBackedEventStoreTestSuite;
import org.axonframework.messaging.core.EmptyApplicationContext;
import org.axonframework.messaging.core.unitofwork.SimpleUnitOfWorkFactory;
import org.axonframework.messaging.core.unitofwork.UnitOfWork;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.junit.jupiter.api.AfterAll;

/** Runs the framework's suite for an event store on top of a storage engine. */
class EventStoreSuiteTest extends StorageEngineBackedEventStoreTestSuite<EventStorageEngine> {
    /** Not registered, because the suite expects all of its tests to share one store. */
    private static final MyelinExtension MYELIN = new MyelinExtension();

    private static final SuiteEngines ENGINES = new SuiteEngines();
    private static EventStorageEngine shared;

    @AfterAll
    static void closeEngines() {
        ENGINES.close();
    }

    @Override
    protected EventStorageEngine getStorageEngine(EventConverter converter) {
        if (shared == null) {
            shared = ENGINES.create(MYELIN.settings());
        }
        return shared;
    }

    @Override
    protected UnitOfWork unitOfWork() {
        return new SimpleUnitOfWorkFactory(EmptyApplicationContext.INSTANCE).create();
    }
}

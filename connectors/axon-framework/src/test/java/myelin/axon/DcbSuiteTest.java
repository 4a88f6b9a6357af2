package myelin.axon;

import myelin.axon.junit.MyelinExtension;
import myelin.axon.support.SuiteEngines;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.StorageEngineTestSuite;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.junit.jupiter.api.AfterAll;

/** Runs the framework's suite for storage engines. Its factory method was renamed, so neither has {@code @Override}. */
class DcbSuiteTest extends StorageEngineTestSuite<EventStorageEngine> {
    /** Not registered, because the suite expects all of its tests to share one store. */
    private static final MyelinExtension MYELIN = new MyelinExtension();

    private static final SuiteEngines ENGINES = new SuiteEngines();

    @AfterAll
    static void closeEngines() {
        ENGINES.close();
    }

    protected EventStorageEngine createStorageEngine() {
        return ENGINES.create(MYELIN.settings());
    }

    /** Up to 5.0, each test needs an empty store. */
    protected EventStorageEngine buildStorageEngine() {
        return ENGINES.create(new MyelinExtension().settings());
    }

    @Override
    protected ProcessingContext processingContext() {
        return SuiteEngines.idleContext();
    }
}

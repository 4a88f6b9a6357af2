package myelin.axon;

import myelin.axon.junit.MyelinExtension;
import myelin.axon.support.SuiteEngines;
import org.axonframework.eventsourcing.eventstore.AggregateBasedStorageEngineTestSuite;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.processing.streaming.token.GlobalSequenceTrackingToken;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs the framework's suite for storage engines that store by aggregate. */
class AggregateSuiteTest extends AggregateBasedStorageEngineTestSuite<EventStorageEngine> {
    @RegisterExtension
    final MyelinExtension myelin = new MyelinExtension(EventStorage.AGGREGATES);

    /** Its first event would get the sequence number 1, which a classic context rejects. Later versions expect -1. */
    @RegisterExtension
    static final ExecutionCondition EMPTY_AGGREGATE =
            test -> test.getDisplayName().startsWith("sourcingAnEmptyEventStore")
                            && EventStorageEngine.class
                                    .getPackage()
                                    .getImplementationVersion()
                                    .equals("5.0.1")
                    ? ConditionEvaluationResult.disabled("5.0.1 expects the marker 0 for an aggregate without events")
                    : ConditionEvaluationResult.enabled("");

    private final SuiteEngines engines = new SuiteEngines();

    @AfterEach
    void closeEngines() {
        engines.close();
    }

    @Override
    protected EventStorageEngine buildStorageEngine() {
        return engines.create(myelin.settings());
    }

    @Override
    protected ProcessingContext processingContext() {
        return SuiteEngines.idleContext();
    }

    /** The suite counts events from 1. */
    @Override
    protected long globalSequenceOfEvent(long position) {
        return position - 1;
    }

    @Override
    protected TrackingToken trackingTokenAt(long position) {
        return new GlobalSequenceTrackingToken(globalSequenceOfEvent(position));
    }

    /** Only 5.0 asks for this. */
    protected EventMessage convertPayload(EventMessage original) {
        return original.withConvertedPayload(String.class, converter);
    }
}

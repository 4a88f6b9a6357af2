package myelin.axon.internal.events;

import org.axonframework.messaging.core.unitofwork.ProcessingLifecycle;

/**
 * The steps between the framework's {@code PREPARE_COMMIT} and {@code COMMIT}. The actions of one phase cannot stop each
 * other, so only an append that comes before {@code COMMIT} makes a conflict roll a database transaction back.
 */
enum CommitPhase implements ProcessingLifecycle.Phase {
    CONFIRM_DECISION,
    SCHEDULE_DEADLINES,
    APPEND_EVENTS,
    /** Only the append to the own context shows that a run is no conflict, not stale, and no duplicate. */
    APPEND_TO_OTHER_CONTEXTS;

    @Override
    public int order() {
        return ProcessingLifecycle.DefaultPhases.COMMIT.order() - values().length + ordinal();
    }
}

package myelin.axon;

/**
 * The events of an append may or may not have been stored. The connector repeats an append until it knows, so this
 * takes an outage that outlasts {@code axon.myelin.retry-timeout}. A command with an {@linkplain Idempotency
 * idempotency key} can safely be sent again.
 */
public final class OutcomeUnknownException extends MyelinException {
    private static final long serialVersionUID = 1;

    /**
     * Creates an exception with the code of its cause.
     *
     * @param firstEventId the identifier of the first event of the append
     * @param cause the last failure
     */
    public OutcomeUnknownException(String firstEventId, MyelinException cause) {
        super(
                cause.code(),
                "The events may or may not have been stored. Look for event %s before you append them again. Cause: %s"
                        .formatted(firstEventId, cause.getMessage()),
                cause);
    }
}

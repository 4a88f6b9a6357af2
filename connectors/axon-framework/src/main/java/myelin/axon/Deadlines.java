package myelin.axon;

import java.time.Duration;
import java.time.Instant;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;

/**
 * Has Myelin publish an event later, such as the expiry of an offer. The event gets its name and tags like any other.
 *
 * <p>A key has up to 250 characters, and is shared by all applications of the context. It is stored unencrypted, so
 * keep personal data out of it.
 *
 * <p>With a {@link ProcessingContext}, a deadline is scheduled just before the unit of work stores its events, and
 * cancelled after it has committed. So no failure loses a deadline, but one may fire needlessly, and its handler must
 * check that it still matters. Without a context, a method blocks until the change is durable, and throws {@link
 * MyelinException} if it fails.
 *
 * <p>With {@link EventStorage#AGGREGATES}, a deadline's event must have no tag.
 */
public interface Deadlines {
    /**
     * Schedules an event after a delay, in place of any pending event with the same key.
     *
     * @param key identifies the deadline
     * @param delay counts from the server's current time
     * @param event a payload, or an {@code EventMessage}
     * @param context the context of the calling handler, or null
     */
    void schedule(String key, Duration delay, Object event, ProcessingContext context);

    /**
     * Schedules an event for an instant, in place of any pending event with the same key.
     *
     * @param key identifies the deadline
     * @param due by the application's {@link java.time.Clock} component, or else by the system clock
     * @param event a payload, or an {@code EventMessage}
     * @param context the context of the calling handler, or null
     */
    void schedule(String key, Instant due, Object event, ProcessingContext context);

    /**
     * Cancels a deadline. Does nothing if none is pending.
     *
     * @param key identifies the deadline
     * @param context the context of the calling handler, or null
     */
    void cancel(String key, ProcessingContext context);
}

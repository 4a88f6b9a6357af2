package myelin.axon;

import org.axonframework.messaging.core.Metadata;

/**
 * Makes a command safe to send again.
 *
 * <pre>{@code
 * commandGateway.send(new PlaceOrder(id), Idempotency.key(requestId), null);
 * }</pre>
 *
 * <p>The key is stored atomically with the command's events. If the command arrives again within the context's {@code
 * receipts.window}, 24 hours by default, its handler runs again, but its unit of work is rolled back. The caller then
 * gets a result without a payload, and with the metadata {@link #DUPLICATE_OF}.
 *
 * <p>The application that handles the command must use this connector. A command that stores no events is not protected.
 */
public final class Idempotency {
    /** The name of the metadata entry that carries the key. */
    public static final String KEY = "myelin-idempotency-key";

    /** The name of the metadata entry that marks the result of a repeat. Its value is the first event's position. */
    public static final String DUPLICATE_OF = "myelin-duplicate-of";

    private Idempotency() {}

    /**
     * Returns the metadata that gives a command an idempotency key.
     *
     * @param key identifies the request among all commands of the same name, whoever sends them. The payloads are not
     *     compared.
     * @return metadata with the entry {@link #KEY}
     * @throws IllegalArgumentException if the key is empty
     */
    public static Metadata key(String key) {
        if (key.isEmpty()) {
            throw new IllegalArgumentException("An idempotency key must not be empty");
        }
        return Metadata.with(KEY, key);
    }
}

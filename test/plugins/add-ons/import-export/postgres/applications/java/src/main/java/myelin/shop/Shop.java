package myelin.shop;

import java.util.Map;
import java.util.UUID;

/** What the test can ask of the application, on either version of the framework. Each event has a key that the test knows. */
interface Shop extends Calls {
    /** Returns the metadata of an event. The number is too large for JSON to make an {@code Integer} of it. */
    static Map<String, Object> metadata(String key) {
        var uuid = UUID.fromString("03c5e0a2-7d1b-4a57-9c1e-2f6b8d4e9a10");
        return Map.of("text", "<" + key + "&\">", "count", 5_000_000_000L, "flag", true, "ratio", 0.25, "uuid", uuid);
    }

    /**
     * Makes an order publish the event {@code ORDER/STEP}. The step {@code placed} opens a saga. After {@code paid}, the saga adds the step
     * {@code shipped}, and ends. Any other step is an item. Without a step, this only loads the order, and returns the keys of its events.
     */
    String change(String order, String step);

    /** Publishes an event without an aggregate. */
    void note(String key);

    /** Runs an action in a transaction, which it rolls back once the action's rows are inserted. */
    void rollBack(Runnable action);

    void stop(String processor);

    /** Resets a stopped processor to a time, which gives it a {@code ReplayToken}. */
    default void rewind(String processor, long timeMs) {
        throw new UnsupportedOperationException();
    }

    /** Retries one sequence of dead letters, and returns whether that has succeeded. */
    default boolean retry() {
        throw new UnsupportedOperationException();
    }

    @Override
    default Object answer(String verb, String[] arguments) {
        switch (verb) {
            case "change" -> change(arguments[0], arguments[1]);
            case "roll-back" -> rollBack(() -> change(arguments[0], arguments[1]));
            case "note" -> note(arguments[0]);
            case "stop" -> stop(arguments[0]);
            case "rewind" -> rewind(arguments[0], Long.parseLong(arguments[1]));
            case "history" -> {
                return change(arguments[0], null);
            }
            case "retry" -> {
                return retry();
            }
            default -> throw new IllegalArgumentException(verb);
        }
        return null;
    }
}

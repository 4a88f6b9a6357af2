package myelin.shop;

import static org.axonframework.eventhandling.ReplayToken.createReplayToken;

import java.math.BigDecimal;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.IntFunction;
import org.axonframework.eventhandling.GlobalSequenceTrackingToken;
import org.axonframework.eventhandling.MergedTrackingToken;
import org.axonframework.eventhandling.MultiSourceTrackingToken;
import org.axonframework.eventhandling.TrackingToken;

/** The tokens and metadata values that have to survive a move. */
final class Samples {
    public enum Color { RED }

    public static class Customer {
        public String name = "<Zoë & \"Co\">";
        public long number = 7;

        @Override
        public String toString() {
            return name + " " + number;
        }
    }

    static Map<String, Object> values() {
        var values = new TreeMap<String, Object>();
        values.put("null", null);
        values.put("integer", -7);
        values.put("small long", 2L);
        values.put("long beyond 2^53", 9007199254740993L);
        values.put("lowest long", Long.MIN_VALUE);
        values.put("double", 0.1);
        values.put("whole double", 3.0);
        values.put("large double", 1.5e300);
        values.put("float", 0.25f);
        values.put("boolean", true);
        values.put("uuid", UUID.fromString("03c5e0a2-7d1b-4a57-9c1e-2f6b8d4e9a10"));
        values.put("instant", Instant.parse("2026-03-01T12:00:00.123456789Z"));
        values.put("decimal", new BigDecimal("12.50"));
        values.put("enum", Color.RED);
        values.put("list", new ArrayList<>(List.of("a", 1, 9007199254740993L)));
        values.put("map", new HashMap<>(Map.of("a", 1, "b", "x")));
        values.put("object", new Customer());
        values.put("empty string", "");
        values.put("digits", "42");
        values.put("markup <&\">", " <a>&amp;\"'\\\r\n\t ");
        values.put("beyond the BMP", "é\uD83D\uDE00");
        return values;
    }

    /** Returns tokens by the name of their processor. {@code after} makes the plain token of an event, from 0 to 9. */
    static Map<String, TrackingToken> tokens(IntFunction<TrackingToken> after) {
        var tokens = new TreeMap<String, TrackingToken>();
        var shared = after.apply(5);
        var other = new GlobalSequenceTrackingToken(1234);
        tokens.put("new", null);
        tokens.put("first", after.apply(0));
        tokens.put("plain", after.apply(9));
        tokens.put("replay", createReplayToken(after.apply(8), after.apply(3)));
        tokens.put("replay from the start", createReplayToken(after.apply(8)));
        tokens.put("replay with a context", createReplayToken(after.apply(8), after.apply(0), new Customer()));
        tokens.put("replay with a text", createReplayToken(after.apply(8), null, "<index>3</index>"));
        // XStream writes the second occurrence of an object as a reference to the first.
        tokens.put("replay at its end", createReplayToken(shared).upperBound(shared));
        tokens.put("merged", new MergedTrackingToken(after.apply(2), after.apply(6)));
        tokens.put("merged with a new segment", new MergedTrackingToken(null, after.apply(6)));
        tokens.put("merged replays", new MergedTrackingToken(createReplayToken(shared, after.apply(1)), createReplayToken(shared, after.apply(4))));
        tokens.put("replay of a merged token", createReplayToken(new MergedTrackingToken(after.apply(2), after.apply(6))));
        tokens.put("two sources", new MultiSourceTrackingToken(new HashMap<>(Map.of("shop", after.apply(7), "other", other))));
        return tokens;
    }
}

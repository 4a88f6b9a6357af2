package myelin.axon.internal;

import java.io.File;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the properties that share a prefix. A blank value counts as not set. */
record PropertyReader(String prefix, UnaryOperator<String> lookup) {
    private static final Pattern AMOUNT = Pattern.compile("(\\d{1,10}) ?([a-z]*)");
    private static final Map<String, Long> MS_PER_UNIT =
            Map.of("", 1L, "ms", 1L, "s", 1000L, "m", 60_000L, "h", 3_600_000L);
    private static final Map<String, Long> BYTES_PER_UNIT =
            Map.of("", 1L, "b", 1L, "kb", 1L << 10, "mb", 1L << 20, "gb", 1L << 30);
    private static final Duration DURATION_MAX = Duration.ofDays(1);

    /** {@code parser} throws IllegalArgumentException or ArithmeticException unless the value is as {@code expected}. */
    <T> T read(String name, String fallback, String expected, Function<String, T> parser) {
        String value = text(name, fallback);
        try {
            return parser.apply(value);
        } catch (IllegalArgumentException | ArithmeticException _) {
            throw new IllegalArgumentException(
                    "%s%s must be %s, but is \"%s\"".formatted(prefix, name, expected, value));
        }
    }

    String text(String name, String fallback) {
        String value = lookup.apply(prefix + name);
        return value == null || value.isBlank() ? fallback : value.strip();
    }

    /** Unlike the others, it does not quote an invalid value, which may be a secret. */
    String headerValue(String name, String fallback) {
        String value = text(name, fallback);
        if (!value.matches("[ -~]*")) {
            throw new IllegalArgumentException(prefix + name + " may contain only printable ASCII characters");
        }
        return value;
    }

    boolean flag(String name, boolean fallback) {
        return read(name, String.valueOf(fallback), "true or false", value -> {
            check(value.equalsIgnoreCase("true") || value.equalsIgnoreCase("false"));
            return Boolean.parseBoolean(value);
        });
    }

    int count(String name, int fallback) {
        return read(name, String.valueOf(fallback), "a positive integer", value -> {
            check(Integer.parseInt(value) > 0);
            return Integer.parseInt(value);
        });
    }

    Duration duration(String name, String fallback) {
        return read(name, fallback, "a duration from 1ms to 24h, such as 500ms or 30s", value -> {
            var duration = Duration.ofMillis(amount(value, MS_PER_UNIT));
            check(duration.isPositive() && duration.compareTo(DURATION_MAX) <= 0);
            return duration;
        });
    }

    long bytes(String name, String fallback) {
        return read(name, fallback, "a size such as 512KB or 64MB", value -> {
            long bytes = amount(value, BYTES_PER_UNIT);
            // A tiny size is one whose unit was forgotten.
            check(bytes == 0 || bytes >= 1024);
            return bytes;
        });
    }

    /** Returns null if the property is not set. */
    File file(String name) {
        return read(name, null, "the path of a readable file", value -> {
            check(value == null || new File(value).isFile() && new File(value).canRead());
            return value == null ? null : new File(value);
        });
    }

    private static long amount(String value, Map<String, Long> units) {
        Matcher matcher = AMOUNT.matcher(value.toLowerCase(Locale.ROOT));
        check(matcher.matches() && units.containsKey(matcher.group(2)));
        return Math.multiplyExact(Long.parseLong(matcher.group(1)), units.get(matcher.group(2)));
    }

    private static void check(boolean condition) {
        if (!condition) {
            throw new IllegalArgumentException();
        }
    }
}

package myelin.compat.framework;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.axonframework.axonserver.connector.query.AxonServerQueryDispatchException;

/** Compares the outcome that the caller saw for each numbered message with the numbers that the handlers received. */
final class Outcomes {

    private static final int UNSENT_MAX = 300;
    /** What grpc-java reports if another thread closes the channel between the creation of a call and its start. */
    private static final String CHANNEL_CLOSED = "UNAVAILABLE: Channel shutdown invoked";

    private final String kind;
    private final Numbers handled;
    /** The error for each number, or an empty string if the message succeeded. */
    private final Map<Integer, String> outcomes = new ConcurrentHashMap<>();
    private final AtomicInteger unsent = new AtomicInteger();
    private volatile long longestNs;

    Outcomes(String kind, Numbers handled) {
        this.kind = kind;
        this.handled = handled;
    }

    /** Sends a message and waits for its outcome. Retries a query that was never sent; the gateway does the same for commands. */
    void record(int number, Supplier<CompletableFuture<Integer>> message) {
        long begin = System.nanoTime();
        String outcome = "";
        for (int attempt = 0; attempt < UNSENT_MAX; attempt++) {
            try {
                int answer = message.get().get(30, TimeUnit.SECONDS);
                outcome = answer == number ? "" : "the response to " + answer;
                break;
            } catch (ExecutionException | RuntimeException failed) {
                outcome = describe(failed);
                if (!isUnsentQuery(failed)) {
                    break;
                }
                unsent.incrementAndGet();
                pause();
            } catch (Exception silence) {
                outcome = "no response within 30 s";
                break;
            }
        }
        outcomes.put(number, outcome);
        longestNs = Math.max(longestNs, System.nanoTime() - begin);
    }

    private boolean isUnsentQuery(Throwable failed) {
        for (Throwable cause = failed; cause != null; cause = cause.getCause()) {
            if (cause instanceof AxonServerQueryDispatchException && "UNAVAILABLE".equals(cause.getMessage())) {
                return true;
            }
        }
        return kind.equals("query") && UnsentCommands.isUnsent(failed);
    }

    static String describe(Throwable failed) {
        StringBuilder text = new StringBuilder();
        for (Throwable cause = failed; cause != null; cause = cause.getCause()) {
            text.append(cause.getClass().getSimpleName()).append(": ").append(cause.getMessage()).append(" / ");
        }
        return text.toString();
    }

    private static void pause() {
        try {
            Thread.sleep(20);
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }

    String summary() {
        Map<String, Integer> errors = new TreeMap<>();
        outcomes.values().stream().filter(outcome -> !outcome.isEmpty()).forEach(error -> errors.merge(error, 1, Integer::sum));
        return outcomes.size() + " " + kind + " messages, the longest took " + longestNs / 1_000_000 + " ms, " + unsent
                + " had to wait for a connection, errors " + errors;
    }

    /**
     * Describes messages that were handled twice, or succeeded without being handled. After a graceful shutdown, errors also count, except
     * for a race inside the connector that no server can prevent.
     */
    String problems(boolean isGraceful) {
        List<String> problems = new ArrayList<>();
        outcomes.forEach((number, outcome) -> {
            int times = handled.count(number);
            boolean lostRace = times == 0 && outcome.contains(CHANNEL_CLOSED);
            if (times > 1 || outcome.isEmpty() && times == 0 || isGraceful && !outcome.isEmpty() && !lostRace) {
                problems.add(number + " was handled " + times + " times, its caller got: " + outcome);
            }
        });
        return problems.isEmpty() ? "" : problems.size() + " problems: " + problems.stream().limit(5).toList();
    }

    /** Lists the numbers of successful messages that are missing from `traces`. */
    String missing(Numbers traces) {
        List<Integer> missing = new ArrayList<>();
        outcomes.forEach((number, outcome) -> {
            if (outcome.isEmpty() && traces.count(number) == 0) {
                missing.add(number);
            }
        });
        return missing.isEmpty() ? "" : missing.toString();
    }

    /** Clears the outcomes before the next comparison. */
    void next() {
        outcomes.clear();
        unsent.set(0);
        longestNs = 0;
    }
}

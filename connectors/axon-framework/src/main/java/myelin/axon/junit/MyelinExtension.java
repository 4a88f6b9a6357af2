package myelin.axon.junit;

import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import myelin.axon.EventStorage;
import myelin.axon.MyelinSettings;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Gives each test an empty context on a real node, and advances the clock of its deadlines.
 *
 * <pre>{@code
 * @RegisterExtension
 * final MyelinExtension myelin = new MyelinExtension();
 *
 * @BeforeEach
 * void start() {
 *     application = configurer()
 *             .componentRegistry(registry -> registry.registerEnhancer(new MyelinEnhancer(myelin.settings())))
 *             .start();
 * }
 * }</pre>
 *
 * <p>All tests of a JVM share one node, which ends with it. The extension starts it with the {@code myelin} command,
 * from the {@code PATH} or from the system property {@code axon.myelin.test.executable}. With {@code
 * axon.myelin.test.servers}, it uses a running cluster instead, and takes the token of an administrator and the TLS
 * settings from {@link MyelinSettings#fromSystem()}.
 */
public final class MyelinExtension implements AfterEachCallback {
    private static final ExtensionContext.Namespace NAMESPACE =
            ExtensionContext.Namespace.create(MyelinExtension.class);

    private final EventStorage storage;
    private TestContext current;

    /** Creates an extension whose contexts are DCB contexts. */
    public MyelinExtension() {
        this(EventStorage.DCB);
    }

    /**
     * Creates an extension for one kind of storage.
     *
     * @param storage how its contexts store their events
     */
    public MyelinExtension(EventStorage storage) {
        this.storage = Objects.requireNonNull(storage);
    }

    /** {@return the settings that connect an application to the context of the current test} */
    public MyelinSettings settings() {
        return context().settings();
    }

    /**
     * Names the properties of {@link #settings()}, for Spring's {@code DynamicPropertyRegistry}. Let Spring start the
     * application anew for each test, with {@code DirtiesContext}.
     *
     * @param registry gets the name of each property, and a supplier of its value in the current test
     */
    public void properties(BiConsumer<String, Supplier<Object>> registry) {
        for (String name : List.of("axon.axonserver.servers", "axon.axonserver.context", "axon.myelin.event-storage")) {
            registry.accept(name, () -> settings().get(name));
        }
    }

    /**
     * {@return a clock that runs ahead of the system clock by what this test has advanced} Register it as the
     * application's {@link Clock} if that schedules deadlines for instants.
     */
    public Clock clock() {
        return context().clock();
    }

    /**
     * Brings all deadlines of the current test closer, and returns once those that have become due are stored. Their
     * handlers run after that. The events get the real time as their timestamp.
     *
     * @param duration how much time passes
     * @throws IllegalArgumentException if it is negative
     */
    public void advance(Duration duration) {
        if (duration.isNegative()) {
            throw new IllegalArgumentException("Time cannot go back, but the duration is " + duration);
        }
        context().advance(duration);
    }

    /** The context is deleted after the test class, by when Spring has stopped its application too. */
    @Override
    public synchronized void afterEach(ExtensionContext test) {
        if (current != null) {
            test.getParent().orElse(test).getStore(NAMESPACE).put(current, current);
            current = null;
        }
    }

    /** Created on first use, because Spring asks for the settings before any callback of a test runs. */
    private synchronized TestContext context() {
        if (current == null) {
            current = new TestContext(TestNode.settings(), storage);
        }
        return current;
    }
}

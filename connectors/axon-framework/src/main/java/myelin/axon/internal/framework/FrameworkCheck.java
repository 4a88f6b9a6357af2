package myelin.axon.internal.framework;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.module.ModuleDescriptor.Version;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.function.Supplier;
import java.util.stream.Stream;
import myelin.axon.internal.commands.MyelinCommandBus;
import myelin.axon.internal.messages.PolledStream;
import myelin.axon.internal.queries.MyelinQueryBus;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.messaging.core.HandlerExecutionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Checks at startup that the connector fits the framework, so that a mismatch does not surface in the first command. */
public final class FrameworkCheck {
    private static final Logger logger = LoggerFactory.getLogger(FrameworkCheck.class);

    private static final Version OLDEST = Version.parse("5.0.1");
    /** Patch releases of the lines before this one are expected to fit. */
    private static final Version FIRST_UNTESTED = Version.parse("5.4");

    private static final String FORMER_CONNECTOR = "org.axonframework.axonserver.connector.AxonServerConnectionManager";

    /** The classes in which the connector implements interfaces of the framework. */
    private static final List<Supplier<Class<?>>> IMPLEMENTATIONS = List.of(
            () -> StorageEngineAdapter.class,
            () -> StorageEngineAdapter.TransactionAdapter.class,
            () -> MyelinCommandBus.class,
            () -> MyelinQueryBus.class,
            () -> PolledStream.class);

    private FrameworkCheck() {}

    /** Throws IllegalStateException, which names both versions, unless the connector fits. */
    public static void run() {
        if (Framework.findClass(FORMER_CONNECTOR).isPresent()) {
            throw new IllegalStateException("The class path has two connectors. Remove or exclude the dependency"
                    + " org.axonframework:axon-server-connector, which myelin-axon-framework replaces");
        }
        check(frameworkVersion(), FrameworkCheck::findMismatch);
    }

    /** {@code version} is null if it is unknown, as in a repackaged jar. */
    static void check(String version, Supplier<Optional<String>> findMismatch) {
        String connector = readVersion(FrameworkCheck.class, "/myelin/axon/connector.properties");
        Version parsed = version == null ? OLDEST : Version.parse(version);
        Optional<String> mismatch = parsed.compareTo(OLDEST) < 0 ? Optional.of("it is too old") : findMismatch.get();
        if (mismatch.isPresent()) {
            throw new IllegalStateException(
                    ("myelin-axon-framework %s does not fit Axon Framework %s: %s. Use a version from %s to before %s"
                                    + " for all of its modules, or a newer connector")
                            .formatted(
                                    connector,
                                    Objects.requireNonNullElse(version, "of an unknown version"),
                                    mismatch.get(),
                                    OLDEST,
                                    FIRST_UNTESTED));
        }
        if (parsed.compareTo(FIRST_UNTESTED) >= 0) {
            logger.warn("myelin-axon-framework {} has not been tested with Axon Framework {}", connector, version);
        }
    }

    /** Returns a method of an interface that {@code type} would answer with an AbstractMethodError. */
    static Optional<String> findUnimplemented(Class<?> type) {
        return Stream.of(type.getMethods())
                .filter(method -> Modifier.isAbstract(method.getModifiers()))
                .map(method -> "the connector lacks " + method)
                .findAny();
    }

    private static Optional<String> findMismatch() {
        try {
            Framework.terminalEvent();
            SourcingCondition.class.getMethod("start");
            HandlerExecutionException.class.getMethod("resolveDetails", Throwable.class);
            return IMPLEMENTATIONS.stream()
                    .flatMap(type -> findUnimplemented(type.get()).stream())
                    .findFirst()
                    .or(SnapshotStoreAdapter::findMismatch);
        } catch (LinkageError | ReflectiveOperationException e) {
            return Optional.of(e.toString());
        }
    }

    private static String frameworkVersion() {
        if (!hasEventSourcing()) {
            throw new IllegalStateException(
                    "myelin-axon-framework needs the dependency org.axonframework:axon-eventsourcing");
        }
        return readVersion(
                EventStorageEngine.class, "/META-INF/maven/org.axonframework/axon-eventsourcing/pom.properties");
    }

    private static boolean hasEventSourcing() {
        try {
            return EventStorageEngine.class.isInterface();
        } catch (NoClassDefFoundError _) {
            return false;
        }
    }

    private static String readVersion(Class<?> neighbour, String resource) {
        try (InputStream stream = neighbour.getResourceAsStream(resource)) {
            var properties = new Properties();
            if (stream != null) {
                properties.load(stream);
            }
            return properties.getProperty("version");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}

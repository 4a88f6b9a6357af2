package myelin.axon.internal.framework;

import com.google.common.reflect.AbstractInvocationHandler;
import com.google.common.reflect.Reflection;
import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;
import myelin.axon.internal.connection.Futures;
import myelin.axon.internal.events.Engine;
import myelin.axon.internal.events.StoredSnapshot;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.conversion.Converter;
import org.axonframework.eventsourcing.eventstore.Position;
import org.axonframework.messaging.core.QualifiedName;

/**
 * Presents an {@link Engine}'s snapshots as the framework's {@code SnapshotStore}. That interface appeared in 5.1, and
 * its methods got a further parameter in 5.3, so this is a dynamic proxy.
 */
public final class SnapshotStoreAdapter extends AbstractInvocationHandler {
    private static final Optional<Class<?>> STORE =
            Framework.findClass("org.axonframework.eventsourcing.snapshot.store.SnapshotStore");
    private static final Optional<Class<?>> SNAPSHOT =
            Framework.findClass("org.axonframework.eventsourcing.snapshot.api.Snapshot");
    private static final Set<String> METHODS = Set.of("load", "store", "describeTo");

    private final Engine engine;
    private final Converter converter;

    private SnapshotStoreAdapter(Engine engine, Converter converter) {
        this.engine = engine;
        this.converter = converter;
    }

    /** Registers a snapshot store, unless the framework has none or the application has its own. */
    public static void register(ComponentRegistry registry, Function<Configuration, Engine> engine) {
        STORE.ifPresent(type -> register(registry, type, engine));
    }

    static Optional<String> findMismatch() {
        if (STORE.isEmpty()) {
            return Optional.empty();
        }
        Framework.reflect(SnapshotStoreAdapter::snapshotConstructor);
        return Stream.of(STORE.get().getMethods())
                .filter(method -> Modifier.isAbstract(method.getModifiers()) && !METHODS.contains(method.getName()))
                .map(method -> "the connector lacks " + method)
                .findAny();
    }

    @Override
    protected Object handleInvocation(Object proxy, Method method, Object[] arguments) throws Throwable {
        if (method.isDefault()) {
            return InvocationHandler.invokeDefault(proxy, method, arguments);
        }
        return switch (method.getName()) {
            case "load" -> Futures.of(() -> load((QualifiedName) arguments[0], arguments[1]));
            case "store" -> Futures.of(() -> store((QualifiedName) arguments[0], arguments[1], arguments[2]));
            default -> null;
        };
    }

    private static <T> void register(
            ComponentRegistry registry, Class<T> type, Function<Configuration, Engine> engine) {
        registry.registerIfNotPresent(
                type,
                configuration -> Reflection.newProxy(
                        type,
                        new SnapshotStoreAdapter(
                                engine.apply(configuration), Framework.generalConverter(configuration))));
    }

    private Object load(QualifiedName name, Object id) {
        StoredSnapshot stored = engine.loadSnapshot(name, id.toString());
        if (stored == null) {
            return null;
        }
        return Framework.reflect(() -> snapshotConstructor()
                .newInstance(
                        stored.position(), stored.version(), stored.data(), stored.timestamp(), stored.metadata()));
    }

    @SuppressWarnings("unchecked")
    private Void store(QualifiedName name, Object id, Object snapshot) {
        var stored = new StoredSnapshot(
                (Position) member(snapshot, "position"),
                (String) member(snapshot, "version"),
                converter.convert(member(snapshot, "payload"), byte[].class),
                (Instant) member(snapshot, "timestamp"),
                (Map<String, String>) member(snapshot, "metadata"));
        engine.storeSnapshot(name, id.toString(), stored);
        return null;
    }

    private static Object member(Object snapshot, String name) {
        return Framework.reflect(() -> snapshot.getClass().getMethod(name).invoke(snapshot));
    }

    private static Constructor<?> snapshotConstructor() throws NoSuchMethodException {
        return SNAPSHOT.orElseThrow()
                .getConstructor(Position.class, String.class, Object.class, Instant.class, Map.class);
    }
}

package myelin.axon.internal.framework;

import com.google.common.base.Suppliers;
import com.google.common.base.Throwables;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.conversion.Converter;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.Position;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.messaging.core.GenericMessage;
import org.axonframework.messaging.core.HandlerExecutionException;
import org.axonframework.messaging.core.Message;
import org.axonframework.messaging.eventhandling.EventMessage;

/** Reaches the classes and methods that some versions of the framework lack, or have elsewhere. */
public final class Framework {
    /** The last entry of a source, which carries the marker. It moved in 5.1.1. */
    private static final Supplier<EventMessage> TERMINAL_EVENT = Suppliers.memoize(() -> findClass(
                    "org.axonframework.eventsourcing.eventstore.TerminalEventMessage")
            .or(() -> findClass("org.axonframework.messaging.eventhandling.TerminalEventMessage"))
            .map(type -> (EventMessage) reflect(() -> type.getField("INSTANCE").get(null)))
            .orElseThrow(() -> new LinkageError("TerminalEventMessage is missing")));

    /** From 5.1 on, a message can carry its converter. Null before. */
    private static final Method WITH_CONVERTER = Stream.of(GenericMessage.class.getMethods())
            .filter(method -> method.getName().equals("withConverter"))
            .findAny()
            .orElse(null);

    /** From 5.3 on, so can the details of an error. */
    private static final Class<?>[] CONVERTING_DETAILS = {
        String.class, Throwable.class, Object.class, Converter.class, boolean.class
    };

    private Framework() {}

    public static EventMessage terminalEvent() {
        return TERMINAL_EVENT.get();
    }

    /** Returns a message whose {@code payloadAs(type)} uses {@code converter}, if the framework supports that. */
    public static Message withConverter(GenericMessage message, Converter converter) {
        return WITH_CONVERTER == null ? message : (Message) reflect(() -> WITH_CONVERTER.invoke(message, converter));
    }

    /** Creates an exception whose {@code getDetails(type)} uses {@code converter}, if the framework supports that. */
    public static <E extends HandlerExecutionException> E withDetails(
            Class<E> type, String message, Throwable cause, Object details, Converter converter) {
        boolean canConvert = Stream.of(type.getConstructors())
                .anyMatch(constructor -> Arrays.equals(constructor.getParameterTypes(), CONVERTING_DETAILS));
        return reflect(() -> canConvert
                ? type.getConstructor(CONVERTING_DETAILS).newInstance(message, cause, details, converter, false)
                : type.getConstructor(String.class, Throwable.class, Object.class)
                        .newInstance(message, cause, details));
    }

    /** Returns the details of a handler's error, as they were thrown. */
    public static Object detailsOf(Throwable error) {
        return HandlerExecutionException.resolveDetails(error).orElse(null);
    }

    /** Returns where a source starts. From 5.1 on, the framework has already resolved any snapshot to a position. */
    @SuppressWarnings("removal")
    public static Position startOf(SourcingCondition condition) {
        return condition.start();
    }

    /** Returns whether AxonTestFixture is starting the application. It disables only the enhancers that it knows by name. */
    public static boolean isStartedByTestFixture() {
        return StackWalker.getInstance()
                .walk(frames -> frames.map(StackWalker.StackFrame::getClassName)
                        .anyMatch("org.axonframework.test.fixture.AxonTestFixture"::equals));
    }

    /** Returns the converter of snapshots, which has had a type of its own since 5.1. */
    static Converter generalConverter(Configuration configuration) {
        Class<?> type =
                findClass("org.axonframework.conversion.GeneralConverter").orElse(Converter.class);
        return (Converter) configuration.getComponent(type);
    }

    static Optional<Class<?>> findClass(String name) {
        try {
            return Optional.of(Class.forName(name, false, EventStorageEngine.class.getClassLoader()));
        } catch (ClassNotFoundException _) {
            return Optional.empty();
        }
    }

    /** Runs reflective code, and throws what its target has thrown. */
    static <T> T reflect(Callable<T> action) {
        try {
            return action.call();
        } catch (InvocationTargetException e) {
            Throwables.throwIfUnchecked(e.getCause());
            throw new IllegalStateException(e.getCause());
        } catch (Exception e) {
            throw new LinkageError(e.toString(), e);
        }
    }
}

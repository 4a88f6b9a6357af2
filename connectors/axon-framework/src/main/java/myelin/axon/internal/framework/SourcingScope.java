package myelin.axon.internal.framework;

import com.google.common.reflect.AbstractInvocationHandler;
import com.google.common.reflect.Reflection;
import java.lang.reflect.Method;
import java.util.function.Supplier;
import myelin.axon.internal.events.Decision;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.eventsourcing.eventstore.EventStoreTransaction;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;

/**
 * Tells the engine which decision a source belongs to. From 5.0.2 to 5.2, the framework does not pass the {@code
 * ProcessingContext} on, so a decorator of the event store puts the decision into a scoped value for the
 * duration of the call. The interfaces of the decorator differ between versions too, so it is a dynamic proxy.
 */
public final class SourcingScope {
    private static final ScopedValue<Decision> CURRENT = ScopedValue.newInstance();

    private SourcingScope() {}

    /** Returns the decision that is sourcing an entity on this thread, or null. */
    public static Decision current() {
        return CURRENT.isBound() ? CURRENT.get() : null;
    }

    public static EventStore decorate(EventStore store) {
        return proxy(EventStore.class, store, (method, arguments, proceed) -> {
            Object result = proceed.get();
            Decision decision =
                    method.getName().equals("transaction") ? Decision.of((ProcessingContext) arguments[0]) : null;
            return decision == null ? result : decorate((EventStoreTransaction) result, decision);
        });
    }

    /**
     * The other form of {@code source} reports a position, at which its caller stores a snapshot. One that was built
     * from the cache could bring erased data back, so that form is left out.
     */
    private static EventStoreTransaction decorate(EventStoreTransaction transaction, Decision decision) {
        return proxy(EventStoreTransaction.class, transaction, (method, arguments, proceed) -> {
            if (!method.getName().equals("source") || arguments.length != 1) {
                return proceed.get();
            }
            return ScopedValue.where(CURRENT, decision).call(proceed::get);
        });
    }

    private interface Advice {
        Object around(Method method, Object[] arguments, Supplier<Object> proceed);
    }

    private static <T> T proxy(Class<T> type, T target, Advice advice) {
        return Reflection.newProxy(type, new AbstractInvocationHandler() {
            @Override
            protected Object handleInvocation(Object proxy, Method method, Object[] arguments) {
                return advice.around(
                        method, arguments, () -> Framework.reflect(() -> method.invoke(target, arguments)));
            }
        });
    }
}

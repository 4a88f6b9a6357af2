package myelin.axon.internal;

import java.time.Clock;
import myelin.axon.Deadlines;
import myelin.axon.Myelin;
import myelin.axon.MyelinSettings;
import myelin.axon.internal.commands.MyelinCommandBus;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.events.DeadlineScheduler;
import myelin.axon.internal.events.Engine;
import myelin.axon.internal.events.EntityCache;
import myelin.axon.internal.framework.FrameworkCheck;
import myelin.axon.internal.framework.SnapshotStoreAdapter;
import myelin.axon.internal.framework.SourcingScope;
import myelin.axon.internal.framework.StorageEngineAdapter;
import myelin.axon.internal.processors.ProcessorControl;
import myelin.axon.internal.queries.MyelinQueryBus;
import org.axonframework.common.configuration.ComponentDefinition;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.common.configuration.DecoratorDefinition;
import org.axonframework.common.lifecycle.Phase;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.eventsourcing.eventstore.TagResolver;
import org.axonframework.messaging.commandhandling.CommandBus;
import org.axonframework.messaging.core.MessageTypeResolver;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.queryhandling.QueryBus;

/** Registers the connector's components, and their places in the application's start and shutdown. */
public final class Assembly {
    /** Before the enhancers that offer a JPA or in-memory store, and after those of the application. */
    public static final int ENHANCER_ORDER = Integer.MAX_VALUE - 10_000;

    /** Inside every other decorator, so that interceptors, retries and tracing also apply to remote messages. */
    private static final int BUS_ORDER = Integer.MIN_VALUE + 10;

    private Assembly() {}

    /** Only the first call for an application has an effect. Since 5.1, enhancers run again for each module. */
    public static void register(ComponentRegistry registry, MyelinSettings properties) {
        if (registry.hasComponent(Settings.class)) {
            return;
        }
        Settings settings = Settings.parse(properties::get);
        registry.registerComponent(ComponentDefinition.ofType(Settings.class).withInstance(settings));
        if (settings.isEnabled()) {
            FrameworkCheck.run();
            Components.register(registry, settings);
        }
    }

    /** A class of its own, which is not linked before the framework has passed the check. */
    private static final class Components {
        static void register(ComponentRegistry registry, Settings settings) {
            registry.registerComponent(ComponentDefinition.ofType(Connections.class)
                    .withBuilder(_ -> new Connections(settings))
                    .onStart(Phase.EXTERNAL_CONNECTIONS, Connections::start)
                    .onShutdown(Phase.OUTBOUND_COMMAND_CONNECTORS, Connections::finishOutbound)
                    .onShutdown(Phase.EXTERNAL_CONNECTIONS, Connections::close));
            boolean storesEvents = settings.hasEventStore()
                    && !registry.hasComponent(EventStorageEngine.class)
                    && !registry.hasComponent(EventStore.class);
            registry.registerComponent(Myelin.class, configuration -> new Contexts(configuration, storesEvents));
            if (storesEvents) {
                registerEventStore(registry, settings);
            }
            registerBuses(registry, storesEvents);
            registry.registerComponent(ComponentDefinition.ofType(ProcessorControl.class)
                    .withBuilder(configuration -> new ProcessorControl(
                            configuration.getComponent(Connections.class), contexts(configuration)::engineOf))
                    .onStart(Phase.INSTRUCTION_COMPONENTS, (configuration, control) -> {
                        control.start(configuration);
                    })
                    .onShutdown(Phase.INSTRUCTION_COMPONENTS, ProcessorControl::stop));
        }

        private static void registerEventStore(ComponentRegistry registry, Settings settings) {
            registry.registerComponent(ComponentDefinition.ofType(Engine.class)
                    .withBuilder(configuration -> Engine.of(
                            settings.eventStorage(),
                            configuration.getComponent(Connections.class),
                            settings.context(),
                            configuration.getComponent(EventConverter.class)))
                    .onStart(Phase.EXTERNAL_CONNECTIONS + 1, Engine::start));
            registry.registerComponent(
                    EventStorageEngine.class,
                    configuration -> new StorageEngineAdapter(configuration.getComponent(Engine.class)));
            SnapshotStoreAdapter.register(registry, configuration -> configuration.getComponent(Engine.class));
            registry.registerIfNotPresent(
                    Deadlines.class,
                    configuration -> new DeadlineScheduler(
                            configuration.getComponent(Engine.class),
                            configuration.getComponent(MessageTypeResolver.class),
                            configuration.getComponent(TagResolver.class),
                            configuration.getOptionalComponent(Clock.class).orElseGet(Clock::systemUTC)));
            if (settings.cacheBytesMax() > 0) {
                registry.registerComponent(
                        EntityCache.class,
                        configuration -> new EntityCache(configuration.getComponent(Connections.class)));
                registry.registerDecorator(
                        EventStore.class, 0, (configuration, name, store) -> SourcingScope.decorate(store));
            }
        }

        private static void registerBuses(ComponentRegistry registry, boolean storesEvents) {
            registry.registerDecorator(DecoratorDefinition.forType(CommandBus.class)
                    .<MyelinCommandBus>with(
                            (configuration, name, local) -> new MyelinCommandBus(local, configuration, storesEvents))
                    .order(BUS_ORDER)
                    .onStart(
                            Phase.INBOUND_COMMAND_CONNECTOR,
                            bus -> bus.handlers().start())
                    .onShutdown(
                            Phase.INBOUND_COMMAND_CONNECTOR,
                            bus -> bus.handlers().stop()));
            registry.registerDecorator(DecoratorDefinition.forType(QueryBus.class)
                    .<MyelinQueryBus>with((configuration, name, local) -> new MyelinQueryBus(local, configuration))
                    .order(BUS_ORDER)
                    .onStart(
                            Phase.INBOUND_QUERY_CONNECTOR, bus -> bus.handlers().start())
                    .onShutdown(
                            Phase.INBOUND_QUERY_CONNECTOR, bus -> bus.handlers().stop()));
        }

        private static Contexts contexts(Configuration configuration) {
            return (Contexts) configuration.getComponent(Myelin.class);
        }
    }
}

package myelin.axon.support;

import java.lang.reflect.Method;
import java.util.UUID;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import myelin.axon.MyelinEnhancer;
import myelin.axon.MyelinSettings;
import org.axonframework.common.configuration.ComponentBuilder;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.configuration.CommandHandlingModule;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;
import org.axonframework.messaging.eventhandling.processing.streaming.pooled.PooledStreamingEventProcessorConfiguration;
import org.axonframework.messaging.queryhandling.configuration.QueryHandlingModule;

/** Builds applications with the methods that all supported versions of the framework have, under whichever name. */
public final class Configurers {
    private Configurers() {}

    public static EventSourcingConfigurer connected(MyelinSettings settings) {
        return EventSourcingConfigurer.create()
                .componentRegistry(registry -> registry.registerEnhancer(new MyelinEnhancer(settings)));
    }

    public static EventSourcingConfigurer withCommandHandlers(EventSourcingConfigurer configurer, Object handlers) {
        var module =
                CommandHandlingModule.named("commands-" + UUID.randomUUID()).commandHandlers();
        addAnnotated(CommandHandlingModule.CommandHandlerPhase.class, module, handlers);
        return configurer.registerCommandHandlingModule(module);
    }

    public static EventSourcingConfigurer withQueryHandlers(EventSourcingConfigurer configurer, Object handlers) {
        var module = QueryHandlingModule.named("queries-" + UUID.randomUUID()).queryHandlers();
        addAnnotated(QueryHandlingModule.QueryHandlerPhase.class, module, handlers);
        return configurer.registerQueryHandlingModule(module);
    }

    @SuppressWarnings("removal")
    public static EventSourcingConfigurer withProcessor(
            EventSourcingConfigurer configurer,
            String name,
            Object handlers,
            BiFunction<
                            Configuration,
                            PooledStreamingEventProcessorConfiguration,
                            PooledStreamingEventProcessorConfiguration>
                    customization) {
        var module = EventProcessorModule.pooledStreaming(name)
                .eventHandlingComponents(components -> components.autodetected(any -> handlers))
                .customized(customization);
        return configurer.messaging(messaging -> messaging.eventProcessing(
                processing -> processing.pooledStreaming(pooled -> pooled.processor(module))));
    }

    private static void addAnnotated(Class<?> phase, Object module, Object handlers) {
        Method method = Stream.of(phase.getMethods())
                .filter(candidate -> candidate.getName().matches("(annotated|autodetected)\\w+HandlingComponent"))
                .findAny()
                .orElseThrow();
        try {
            method.invoke(module, (ComponentBuilder<Object>) any -> handlers);
        } catch (ReflectiveOperationException e) {
            throw new AssertionError(e);
        }
    }
}

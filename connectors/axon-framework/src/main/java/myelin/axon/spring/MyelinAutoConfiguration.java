package myelin.axon.spring;

import com.google.common.collect.Maps;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import myelin.axon.Myelin;
import myelin.axon.MyelinEnhancer;
import myelin.axon.MyelinSettings;
import myelin.axon.internal.Settings;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;

/**
 * Gives the framework's starter a {@link MyelinEnhancer} with the settings of the environment, and adds the health
 * indicator {@code myelin} to the actuator.
 */
@AutoConfiguration
public class MyelinAutoConfiguration {
    private static final Logger logger = LoggerFactory.getLogger(MyelinAutoConfiguration.class);
    private static final String SERVERS = "axon.axonserver.servers";

    MyelinAutoConfiguration() {}

    @Bean
    @ConditionalOnMissingBean
    MyelinSettings myelinSettings(Environment environment) {
        Binder binder = Binder.get(environment);
        checkNames(binder);
        return MyelinSettings.from(name -> switch (name) {
            // YAML can write it as a list.
            case SERVERS ->
                binder.bind(SERVERS, Bindable.listOf(String.class))
                        .map(servers -> String.join(",", servers))
                        .orElse(null);
            case "axon.axonserver.component-name" ->
                environment.getProperty(name, environment.getProperty("spring.application.name", ""));
            default -> environment.getProperty(name);
        });
    }

    @Bean
    @ConditionalOnMissingBean
    MyelinEnhancer myelinEnhancer(MyelinSettings settings) {
        return new MyelinEnhancer(settings);
    }

    /** Other connectors have further properties below {@code axon.axonserver}, so those are not errors. */
    private static void checkNames(Binder binder) {
        List<String> own = unknownBelow("axon.myelin.", binder);
        if (!own.isEmpty()) {
            throw new IllegalArgumentException("Unknown property %s. Use one of %s"
                    .formatted(
                            own.getFirst(),
                            Settings.names().stream()
                                    .filter(name -> name.startsWith("axon.myelin."))
                                    .toList()));
        }
        List<String> shared = unknownBelow("axon.axonserver.", binder);
        if (!shared.isEmpty()) {
            logger.warn("The connector ignores {}. Check the spelling, or remove them", shared);
        }
    }

    /** Spring accepts several spellings of a name, which all have the same letters. */
    private static List<String> unknownBelow(String prefix, Binder binder) {
        UnaryOperator<String> letters = name -> name.toLowerCase(Locale.ROOT).replaceAll("[^a-z]", "");
        Set<String> known = Settings.names().stream().map(letters).collect(Collectors.toSet());
        return binder
                .bind(prefix.substring(0, prefix.length() - 1), Bindable.mapOf(String.class, String.class))
                .orElse(Map.of())
                .keySet()
                .stream()
                .map(key -> prefix + key)
                .filter(name -> !name.startsWith("axon.myelin.test.") && !known.contains(letters.apply(name)))
                .toList();
    }

    private static boolean isUp(Map<String, Myelin.ConnectionState> states) {
        return !states.isEmpty() && states.values().stream().allMatch(Myelin.ConnectionState::isConnected);
    }

    private static Map<String, String> details(Map<String, Myelin.ConnectionState> states) {
        return Maps.transformValues(states, Myelin.ConnectionState::detail);
    }

    /** The framework registers the {@link Myelin} bean too late for a condition on it, hence the providers. */
    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
    @ConditionalOnProperty(
            name = {"axon.axonserver.enabled", "management.health.myelin.enabled"},
            matchIfMissing = true)
    static class SpringBoot3Health {
        @Bean
        HealthIndicator myelinHealthIndicator(ObjectProvider<Myelin> myelin) {
            return () -> {
                var states = myelin.getObject().connections();
                return (isUp(states) ? Health.up() : Health.down())
                        .withDetails(details(states))
                        .build();
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
    @ConditionalOnMissingClass("org.springframework.boot.actuate.health.HealthIndicator")
    @ConditionalOnProperty(
            name = {"axon.axonserver.enabled", "management.health.myelin.enabled"},
            matchIfMissing = true)
    static class SpringBoot4Health {
        @Bean
        org.springframework.boot.health.contributor.HealthIndicator myelinHealthIndicator(
                ObjectProvider<Myelin> myelin) {
            return () -> {
                var states = myelin.getObject().connections();
                return org.springframework.boot.health.contributor.Health.status(isUp(states) ? "UP" : "DOWN")
                        .withDetails(details(states))
                        .build();
            };
        }
    }
}

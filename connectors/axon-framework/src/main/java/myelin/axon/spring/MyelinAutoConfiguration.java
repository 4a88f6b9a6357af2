package myelin.axon.spring;

import com.google.common.collect.Maps;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import myelin.axon.Myelin;
import myelin.axon.MyelinEnhancer;
import myelin.axon.MyelinSettings;
import myelin.axon.internal.Settings;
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
    private static final String SERVERS = "axon.axonserver.servers";
    private static final String OWN_PREFIX = "axon.myelin";

    MyelinAutoConfiguration() {}

    @Bean
    @ConditionalOnMissingBean
    MyelinSettings myelinSettings(Environment environment) {
        Binder binder = Binder.get(environment);
        rejectUnknownProperties(binder);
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

    /** Spring accepts several spellings of a name, which all have the same letters. */
    private static void rejectUnknownProperties(Binder binder) {
        UnaryOperator<String> letters = name -> name.toLowerCase(Locale.ROOT).replaceAll("[^a-z]", "");
        Set<String> known = Settings.names().stream().map(letters).collect(Collectors.toSet());
        for (String key : binder.bind(OWN_PREFIX, Bindable.mapOf(String.class, String.class))
                .orElse(Map.of())
                .keySet()) {
            if (!key.startsWith("test.") && !known.contains(letters.apply(OWN_PREFIX + key))) {
                throw new IllegalArgumentException(
                        "Unknown property %s.%s. Use one of %s".formatted(OWN_PREFIX, key, Settings.names()));
            }
        }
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

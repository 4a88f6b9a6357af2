package myelin.axon;

import java.util.Locale;
import java.util.Objects;
import java.util.function.UnaryOperator;
import myelin.axon.internal.Settings;

/**
 * The properties of the connector, by their full names. An instance is immutable. The values are checked when the
 * application is configured.
 *
 * <pre>{@code
 * var settings = MyelinSettings.fromSystem().withServers("node-1,node-2,node-3").withContext("shop");
 * configurer.componentRegistry(registry -> registry.registerEnhancer(new MyelinEnhancer(settings)));
 * }</pre>
 */
public final class MyelinSettings {
    private final UnaryOperator<String> lookup;

    private MyelinSettings(UnaryOperator<String> lookup) {
        this.lookup = Objects.requireNonNull(lookup);
    }

    /**
     * {@return settings that come from system properties, or else from environment variables} The variable for {@code
     * axon.axonserver.ssl-enabled} is {@code AXON_AXONSERVER_SSL_ENABLED}.
     */
    public static MyelinSettings fromSystem() {
        return from(name -> System.getProperty(
                name, System.getenv(name.replaceAll("[.-]", "_").toUpperCase(Locale.ROOT))));
    }

    /**
     * Returns settings from any source.
     *
     * @param lookup returns the value of a property or null, as {@code properties::getProperty} does
     * @return the settings
     */
    public static MyelinSettings from(UnaryOperator<String> lookup) {
        return new MyelinSettings(lookup);
    }

    /**
     * Looks up a property.
     *
     * @param name its full name
     * @return its value, or null if it is not set
     */
    public String get(String name) {
        return lookup.apply(name);
    }

    /**
     * Sets any property.
     *
     * @param name its full name, such as {@code axon.myelin.local-commands}
     * @param value its value, which is converted with {@code toString}
     * @return a copy with that value
     * @throws IllegalArgumentException if there is no such property
     */
    public MyelinSettings with(String name, Object value) {
        if (!Settings.names().contains(name)) {
            throw new IllegalArgumentException("Unknown property %s. Use one of %s".formatted(name, Settings.names()));
        }
        String text = value.toString();
        return from(wanted -> wanted.equals(name) ? text : get(wanted));
    }

    /**
     * Sets {@code axon.axonserver.servers}.
     *
     * @param servers {@code HOST} or {@code HOST:PORT} of some nodes, separated by commas
     * @return a copy with that value
     */
    public MyelinSettings withServers(String servers) {
        return with("axon.axonserver.servers", servers);
    }

    /**
     * Sets {@code axon.axonserver.context}.
     *
     * @param context the context of the application's events and handlers
     * @return a copy with that value
     */
    public MyelinSettings withContext(String context) {
        return with("axon.axonserver.context", context);
    }

    /**
     * Sets {@code axon.axonserver.component-name}.
     *
     * @param name the name that all instances of the application share
     * @return a copy with that value
     */
    public MyelinSettings withComponentName(String name) {
        return with("axon.axonserver.component-name", name);
    }

    /**
     * Sets {@code axon.axonserver.token}.
     *
     * @param token the application's access token
     * @return a copy with that value
     */
    public MyelinSettings withToken(String token) {
        return with("axon.axonserver.token", token);
    }
}

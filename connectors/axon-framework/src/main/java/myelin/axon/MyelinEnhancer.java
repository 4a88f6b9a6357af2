package myelin.axon;

import java.util.Objects;
import myelin.axon.internal.Assembly;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.common.configuration.ConfigurationEnhancer;

/**
 * Connects an application's event store, buses and processors to Myelin.
 *
 * <p>An application needs one only to give its settings in code. Otherwise they come from the environment of Spring
 * Boot, or from {@link MyelinSettings#fromSystem()}.
 */
public final class MyelinEnhancer implements ConfigurationEnhancer {
    private final MyelinSettings settings;

    /**
     * Creates an enhancer with explicit settings.
     *
     * @param settings the settings
     */
    public MyelinEnhancer(MyelinSettings settings) {
        this.settings = Objects.requireNonNull(settings);
    }

    @Override
    public int order() {
        return Assembly.ENHANCER_ORDER;
    }

    @Override
    public void enhance(ComponentRegistry registry) {
        Assembly.register(registry, settings);
    }
}

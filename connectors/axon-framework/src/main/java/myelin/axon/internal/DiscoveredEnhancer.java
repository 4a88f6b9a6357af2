package myelin.axon.internal;

import myelin.axon.MyelinEnhancer;
import myelin.axon.MyelinSettings;
import myelin.axon.internal.framework.Framework;
import org.axonframework.common.configuration.ComponentRegistry;
import org.axonframework.common.configuration.ConfigurationEnhancer;

/**
 * The enhancer that the framework finds with {@link java.util.ServiceLoader}. It runs after any {@link MyelinEnhancer},
 * and then does nothing. It has a class of its own, because the framework allows one enhancer per class.
 * It leaves unit tests alone, which must not write to whichever node happens to run on the developer's machine.
 */
public final class DiscoveredEnhancer implements ConfigurationEnhancer {
    @Override
    public int order() {
        return Assembly.ENHANCER_ORDER + 1;
    }

    @Override
    public void enhance(ComponentRegistry registry) {
        if (Framework.isStartedByTestFixture()) {
            return;
        }
        Assembly.register(registry, MyelinSettings.fromSystem());
    }
}

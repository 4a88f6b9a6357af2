package myelin.bench;

import org.axonframework.common.configuration.ComponentRegistry;

/** Myelin's connector reads the system properties itself. */
final class Connector {
    static void configure(ComponentRegistry registry) {}
}

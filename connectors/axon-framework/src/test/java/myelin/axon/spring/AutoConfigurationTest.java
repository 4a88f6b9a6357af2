package myelin.axon.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import myelin.axon.Myelin;
import myelin.axon.MyelinEnhancer;
import myelin.axon.internal.Settings;
import myelin.axon.support.NetworkProxy;
import myelin.axon.support.NodeTest;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.actuate.health.Status;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;

/** Tests the auto-configuration without the framework's starter, whose part two beans take. See StarterTest. */
class AutoConfigurationTest extends NodeTest {
    @ImportAutoConfiguration(MyelinAutoConfiguration.class)
    static class Application {
        @Bean(destroyMethod = "shutdown")
        AxonConfiguration axon(MyelinEnhancer enhancer) {
            return EventSourcingConfigurer.create()
                    .componentRegistry(registry -> registry.registerEnhancer(enhancer))
                    .start();
        }

        @Bean
        @org.springframework.context.annotation.Lazy
        Myelin myelin(AxonConfiguration axon) {
            return axon.getComponent(Myelin.class);
        }
    }

    @Test
    void theEnvironmentConfiguresTheConnectorAndTheHealthFollowsTheConnection() {
        NetworkProxy proxy = startProxy();
        String server = proxy.settings().get("axon.axonserver.servers");
        var spring = run(
                "spring.application.name=shop",
                "axon.axonserver.servers[0]=" + server,
                "axon.axonserver.context=" + contextName(),
                "axon.myelin.localCommands=true");
        Settings settings = spring.getBean(AxonConfiguration.class).getComponent(Settings.class);
        assertThat(settings.componentName()).isEqualTo("shop");
        assertThat(settings.handlesCommandsLocally()).isTrue();

        HealthIndicator indicator = spring.getBean("myelinHealthIndicator", HealthIndicator.class);
        assertThat(indicator.health().getStatus()).isEqualTo(Status.UP);
        assertThat(indicator.health().getDetails()).containsEntry(contextName(), server);
        proxy.close();
        eventually().until(() -> indicator.health().getStatus().equals(Status.DOWN));
    }

    @Test
    void aMisspelledPropertyStopsTheStart() {
        assertThatThrownBy(() -> run("axon.myelin.local-command=true"))
                .hasMessageContaining("Unknown property axon.myelin.local-command");
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void theLogNamesIgnoredPropertiesAndExplainsAFailedStart(CapturedOutput output) {
        String servers = "axon.axonserver.servers=" + myelin.settings().get("axon.axonserver.servers");
        assertThatThrownBy(() -> run(servers, "axon.axonserver.context=unknown", "axon.axonserver.tokn=secret"));
        assertThat(output).containsSubsequence("ignores", "axon.axonserver.tokn", "FAILED TO START", "AXONIQ-1302");
        assertThat(output).doesNotContain("secret");
    }

    @Test
    void aDisabledConnectorHasNoHealthIndicator() {
        assertThat(run("axon.axonserver.enabled=false").containsBean("myelinHealthIndicator"))
                .isFalse();
    }

    @Test
    void springBootFindsTheAutoConfiguration() {
        var candidates = org.springframework.boot.context.annotation.ImportCandidates.load(
                org.springframework.boot.autoconfigure.AutoConfiguration.class, null);
        assertThat(candidates).contains(MyelinAutoConfiguration.class.getName());
    }

    private ConfigurableApplicationContext run(String... properties) {
        return closing(new SpringApplicationBuilder(Application.class)
                .web(WebApplicationType.NONE)
                .registerShutdownHook(false)
                .properties(properties)
                .run());
    }
}

package myelin.axon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import myelin.axon.internal.Settings;
import myelin.axon.junit.MyelinExtension;
import myelin.axon.support.Configurers;
import myelin.axon.support.Courses;
import myelin.axon.support.Courses.Enrolled;
import myelin.axon.support.Instance;
import myelin.axon.support.NetworkProxy;
import myelin.axon.support.NodeTest;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.commandhandling.CommandMessage;
import org.axonframework.test.fixture.AxonTestFixture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StartupTest extends NodeTest {
    @RegisterExtension
    final MyelinExtension classic = new MyelinExtension(EventStorage.AGGREGATES);

    @Test
    void aWrongAddressNamesItsProperty() {
        NetworkProxy proxy = startProxy();
        proxy.close();
        assertThatThrownBy(() -> startCaller(proxy.settings().with("axon.myelin.retry-timeout", "1s")))
                .hasStackTraceContaining("Connection refused")
                .hasStackTraceContaining("axon.axonserver.servers");
    }

    @Test
    void tlsToAPlainPortNamesItsPropertyEvenIfAnotherNodeIsDown() {
        NetworkProxy down = startProxy();
        down.close();
        String servers = down.settings().get("axon.axonserver.servers") + ","
                + myelin.settings().get("axon.axonserver.servers");
        MyelinSettings settings = myelin.settings()
                .withServers(servers)
                .with("axon.axonserver.ssl-enabled", true)
                .with("axon.myelin.retry-timeout", "5s");
        assertThatThrownBy(() -> startCaller(settings)).hasStackTraceContaining("axon.axonserver.ssl-enabled=false");
        assertThat(Thread.getAllStackTraces().keySet())
                .as("a failed start lets the process exit")
                .noneMatch(thread -> thread.getName().contains(contextName()));
    }

    @Test
    void anUnknownContextFailsAtOnce() {
        assertThatThrownBy(() ->
                        startCaller(myelin.settings().withContext("unknown").with("axon.myelin.retry-timeout", "1h")))
                .hasStackTraceContaining("AXONIQ-1302")
                .hasStackTraceContaining("axon.axonserver.context");
    }

    @Test
    void aClassicContextNamesBothRemedies() {
        assertThatThrownBy(() -> startCaller(classic.settings().with("axon.myelin.event-storage", "dcb")))
                .hasStackTraceContaining("myelin convert-context")
                .hasStackTraceContaining("axon.myelin.event-storage=aggregates");
    }

    @ParameterizedTest
    @CsvSource({
        "axon.axonserver.servers, 'a,,b'",
        "axon.axonserver.servers, http://a:1",
        "axon.axonserver.servers, a:99999",
        "axon.axonserver.ssl-enabled, yes",
        "axon.axonserver.cert-file, /no/such/file",
        "axon.axonserver.command-threads, 0",
        "axon.myelin.retry-timeout, 5 years",
        "axon.myelin.entity-cache.size, 9999999999GB",
        "axon.myelin.entity-cache.size, 64",
        "axon.myelin.event-storage, tables",
        "axon.myelin.no-such-property, 1"
    })
    void anInvalidPropertyIsNamed(String name, String value) {
        assertThatThrownBy(() -> startCaller(MyelinSettings.from(any -> null).with(name, value)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(name);
    }

    @Test
    void aDisabledConnectorLeavesTheFrameworksDefaults() {
        Instance instance = startHandler(MyelinSettings.from(any -> null).with("axon.axonserver.enabled", false));
        assertThat(instance.enrol("maths", "ada")).isEqualTo(1);
        assertThat(instance.configuration().getOptionalComponent(Myelin.class)).isEmpty();
    }

    @Test
    void theFrameworksTestFixtureConnectsOnlyWithAnExplicitEnhancer() {
        for (boolean isExplicit : List.of(false, true)) {
            var configurer = isExplicit ? Configurers.connected(myelin.settings()) : EventSourcingConfigurer.create();
            addCommandHandlers(configurer, new Courses());
            AxonTestFixture fixture = AxonTestFixture.with(configurer);
            closing(fixture::stop);
            fixture.given()
                    .event(new Enrolled("maths", "ada"))
                    .when()
                    .command(new Courses.Enrol("maths", "bob"))
                    .then()
                    .success();
            assertThat(storedEvents()).isEqualTo(isExplicit ? 2 : 0);
        }
    }

    @Test
    void anApplicationSendsToAndReadsFromAnotherContext() {
        String other = classic.settings().get("axon.axonserver.context");
        startHandler(classic.settings());
        Instance instance = start(myelin.settings(), (configurer, courses) -> {
            configurer.componentRegistry(registry -> registry.registerComponent(
                    TargetContextResolver.class, any -> message -> message instanceof CommandMessage ? other : null));
            Configurers.withProcessor(
                    configurer,
                    "foreign",
                    courses,
                    (configuration, processor) -> processor.eventSource(
                            configuration.getComponent(Myelin.class).eventStore(other, EventStorage.AGGREGATES)));
        });
        instance.enrol("maths", "ada");
        eventually().until(() -> instance.courses().projected.equals(List.of(new Enrolled("maths", "ada"))));
        assertThat(storedEvents()).isZero();
        assertThat(instance.get(Myelin.class).connections()).containsOnlyKeys(contextName(), other);
    }

    @Test
    void noThreadKeepsTheProcessAliveAfterAShutdown() {
        startHandler(myelin.settings()).configuration().shutdown();
        assertThat(Thread.getAllStackTraces().keySet())
                .noneMatch(thread -> thread.getName().contains(contextName()));
    }

    @Test
    void theReferenceListsEveryProperty() throws IOException {
        String page = Files.readString(Path.of("../../docs/reference/java-connector.md"));
        var listed = Pattern.compile("(?m)^\\| `(axon\\.[a-z.-]+)`")
                .matcher(page)
                .results()
                .map(match -> match.group(1));
        assertThat(listed.filter(name -> !name.contains(".test.")))
                .containsExactlyInAnyOrderElementsOf(Settings.names());
    }
}

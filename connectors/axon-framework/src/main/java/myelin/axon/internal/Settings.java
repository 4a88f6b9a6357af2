package myelin.axon.internal;

import com.google.common.net.HostAndPort;
import java.io.File;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import myelin.axon.EventStorage;

/** The parsed properties. Keep docs/reference/java-connector.md in step; a test compares the names. */
public record Settings(
        boolean isEnabled,
        List<HostAndPort> servers,
        String context,
        String componentName,
        String clientId,
        String token,
        Tls tls,
        Duration connectTimeout,
        Heartbeat heartbeat,
        int messageBytesMax,
        int commandThreads,
        int queryThreads,
        int commandLoadFactor,
        boolean hasEventStore,
        EventStorage eventStorage,
        Duration retryTimeout,
        Duration shutdownTimeout,
        boolean handlesCommandsLocally,
        long cacheBytesMax,
        Duration cacheAgeMax) {

    /** Each file is in PEM format, and is null if it is not set. */
    public record Tls(boolean isEnabled, File trustedCertificates, File clientCertificates, File clientKey) {}

    public record Heartbeat(boolean isEnabled, Duration interval, Duration timeout) {}

    private static final int DEFAULT_PORT = 8124;

    /** Throws IllegalArgumentException, which names the property, if a value is invalid. */
    public static Settings parse(UnaryOperator<String> lookup) {
        var shared = new PropertyReader("axon.axonserver.", lookup);
        var own = new PropertyReader("axon.myelin.", lookup);
        String componentName = shared.text("component-name", "application");
        return new Settings(
                shared.flag("enabled", true),
                shared.read("servers", "localhost", "a list of HOST or HOST:PORT", Settings::parseServers),
                shared.headerValue("context", "default"),
                componentName,
                shared.text("client-id", newClientId(componentName)),
                shared.headerValue("token", ""),
                new Tls(
                        shared.flag("ssl-enabled", false),
                        shared.file("cert-file"),
                        own.file("client-cert-file"),
                        own.file("client-key-file")),
                shared.duration("connect-timeout", "5s"),
                new Heartbeat(
                        shared.flag("heartbeat.enabled", true),
                        shared.duration("heartbeat.interval", "2s"),
                        shared.duration("heartbeat.timeout", "5s")),
                messageBytesMax(shared.bytes("max-message-size", "0")),
                shared.count("command-threads", 32),
                shared.count("query-threads", 32),
                shared.count("command-load-factor", 100),
                shared.flag("event-store.enabled", true),
                own.read("event-storage", "dcb", "dcb or aggregates", Settings::parseStorage),
                own.duration("retry-timeout", "30s"),
                own.duration("shutdown-timeout", "20s"),
                own.flag("local-commands", false),
                own.bytes("entity-cache.size", "0"),
                own.duration("entity-cache.max-age", "1m"));
    }

    /** Returns the names of all properties. */
    public static Set<String> names() {
        var names = new TreeSet<String>();
        parse(name -> {
            names.add(name);
            return null;
        });
        return names;
    }

    public Settings {
        require(
                (tls.clientCertificates() == null) == (tls.clientKey() == null),
                "Set both axon.myelin.client-cert-file and axon.myelin.client-key-file, or neither");
        require(
                tls.isEnabled() || tls.clientKey() == null,
                "A client certificate needs TLS. Set axon.axonserver.ssl-enabled=true");
        require(
                cacheBytesMax == 0 || eventStorage == EventStorage.DCB,
                "The entity cache needs a DCB context. Remove axon.myelin.entity-cache.size");
    }

    /** Leaves out the token. */
    @Override
    public String toString() {
        return "Settings[%s in context %s of %s]".formatted(clientId, context, servers);
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }

    private static List<HostAndPort> parseServers(String text) {
        return Stream.of(text.split(",", -1))
                .map(server -> HostAndPort.fromString(server.strip()).withDefaultPort(DEFAULT_PORT))
                .peek(server -> require(server.getHost().matches("[\\w.:%-]+"), "not a host"))
                .toList();
    }

    private static EventStorage parseStorage(String text) {
        return EventStorage.valueOf(text.toUpperCase(Locale.ROOT));
    }

    /** As in Axon Framework, 0 stands for the default of gRPC. */
    private static int messageBytesMax(long bytes) {
        return bytes == 0 ? 4 << 20 : (int) Math.min(bytes, Integer.MAX_VALUE);
    }

    private static String newClientId(String componentName) {
        String prefix = Objects.requireNonNullElse(System.getenv("HOSTNAME"), componentName);
        return prefix + "-" + UUID.randomUUID().toString().substring(0, 8);
    }
}

package myelin.axon.support;

import static org.awaitility.Awaitility.await;

import com.google.protobuf.MessageLite;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import myelin.axon.EventStorage;
import myelin.axon.MyelinSettings;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.wire.admin.ContextAdminServiceGrpc;
import myelin.axon.internal.wire.admin.UpdateContextPropertiesRequest;
import myelin.axon.internal.wire.event.EventStoreGrpc;
import myelin.axon.internal.wire.event.GetLastTokenRequest;
import myelin.axon.junit.MyelinExtension;
import org.awaitility.core.ConditionFactory;
import org.axonframework.common.FutureUtils;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Gives a test a context, applications that stop with it, and an operator's view of the node. */
public abstract class NodeTest {
    @RegisterExtension
    protected final MyelinExtension myelin;

    private final Deque<AutoCloseable> resources = new ArrayDeque<>();
    private Connection operator;

    protected NodeTest() {
        this(EventStorage.DCB);
    }

    protected NodeTest(EventStorage storage) {
        myelin = new MyelinExtension(storage);
    }

    @AfterEach
    final void closeResources() throws Exception {
        for (AutoCloseable resource : resources) {
            resource.close();
        }
    }

    protected final <T extends AutoCloseable> T closing(T resource) {
        resources.push(resource);
        return resource;
    }

    /** Starts an application without handlers, unless {@code customization} adds some. */
    protected final Instance start(
            MyelinSettings settings, BiConsumer<EventSourcingConfigurer, Courses> customization) {
        var courses = new Courses();
        var configurer = Configurers.connected(settings);
        customization.accept(configurer, courses);
        AxonConfiguration configuration = configurer.start();
        resources.push(configuration::shutdown);
        return new Instance(configuration, courses);
    }

    protected final Instance startCaller(MyelinSettings settings) {
        return start(settings, (configurer, courses) -> {});
    }

    protected final Instance startHandler(MyelinSettings settings) {
        return start(settings, NodeTest::addCommandHandlers);
    }

    protected static void addCommandHandlers(EventSourcingConfigurer configurer, Courses courses) {
        configurer.registerEntity(EventSourcedEntityModule.autodetected(String.class, Courses.Course.class));
        Configurers.withCommandHandlers(configurer, courses);
    }

    protected static void addProjection(EventSourcingConfigurer configurer, Courses courses) {
        Configurers.withQueryHandlers(configurer, courses);
        Configurers.withProcessor(
                configurer,
                "students",
                courses,
                (any, processor) -> processor.initialSegmentCount(1).tokenClaimInterval(100));
    }

    protected final NetworkProxy startProxy() {
        return closing(new NetworkProxy(myelin.settings()));
    }

    protected final String contextName() {
        return myelin.settings().get("axon.axonserver.context");
    }

    protected final Connection operator() {
        if (operator == null) {
            operator = closing(new Connections(Settings.parse(myelin.settings().withComponentName("operator")::get)))
                    .own();
        }
        return operator;
    }

    /** Makes a call as an operator, and returns all of its responses. */
    protected final <Q, R extends MessageLite> List<R> list(MethodDescriptor<Q, R> method, Q request) {
        return operator().list(method, request);
    }

    protected final long storedEvents() {
        return 1
                + operator()
                        .call(EventStoreGrpc.getGetLastTokenMethod(), GetLastTokenRequest.getDefaultInstance())
                        .getToken();
    }

    protected final void setContextProperties(Map<String, String> properties) {
        var request = UpdateContextPropertiesRequest.newBuilder().setName(contextName());
        list(
                ContextAdminServiceGrpc.getUpdateContextPropertiesMethod(),
                request.putAllMetaData(properties).build());
    }

    protected static ConditionFactory eventually() {
        return await().pollInterval(Duration.ofMillis(10)).atMost(Duration.ofSeconds(30));
    }

    protected static <T> CompletableFuture<T> inBackground(Supplier<T> work) {
        return CompletableFuture.supplyAsync(work, task -> Thread.ofPlatform().start(task));
    }

    /** Like {@code join}, but throws the cause. */
    protected static <T> T outcomeOf(CompletableFuture<T> future) {
        return FutureUtils.joinAndUnwrap(future);
    }
}

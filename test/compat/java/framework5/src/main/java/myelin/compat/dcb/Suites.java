package myelin.compat.dcb;

import io.axoniq.axonserver.connector.AxonServerConnection;
import io.axoniq.axonserver.connector.AxonServerConnectionFactory;
import io.axoniq.axonserver.connector.impl.ServerAddress;
import io.axoniq.axonserver.grpc.admin.CreateContextRequest;
import java.util.concurrent.TimeUnit;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the JUnit suites against the server on the given port, and prints a line for each test that ran. */
public final class Suites implements TestExecutionListener {

    private static AxonServerConnectionFactory factory;
    private static int contexts;

    public static void main(String[] arguments) {
        factory = AxonServerConnectionFactory.forClient("suites")
                .routingServers(new ServerAddress("localhost", Integer.parseInt(arguments[0])))
                .reconnectInterval(100, TimeUnit.MILLISECONDS)
                .build();
        var request = LauncherDiscoveryRequestBuilder.request().selectors(
                DiscoverySelectors.selectClass(EventChecks.class),
                DiscoverySelectors.selectClass(SnapshotChecks.class),
                DiscoverySelectors.selectClass(TransformationChecks.class),
                DiscoverySelectors.selectClass(StorageEngineSuite.class));
        LauncherFactory.create().execute(request.build(), new Suites());
        System.exit(0);
    }

    /** Creates an empty DCB context, and connects to it. */
    static AxonServerConnection newContext() {
        return newContext(true);
    }

    static AxonServerConnection newContext(boolean isDcb) {
        String name = "dcb" + contexts++;
        var request = CreateContextRequest.newBuilder().setName(name).setReplicationGroupName("default").setDcbContext(isDcb);
        factory.connect("default").adminChannel().createContext(request.build()).join();
        return factory.connect(name);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (result.getThrowable().isPresent()) {
            System.out.println("not ok - " + test.getDisplayName() + ": " + result.getThrowable().get());
            result.getThrowable().get().printStackTrace();
        } else if (test.isTest()) {
            System.out.println("ok - " + test.getDisplayName());
        }
    }
}

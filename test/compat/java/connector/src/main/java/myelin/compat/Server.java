package myelin.compat;

import io.axoniq.axonserver.connector.AxonServerConnection;
import io.axoniq.axonserver.connector.AxonServerConnectionFactory;
import io.axoniq.axonserver.connector.impl.ServerAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** The server under test, and the client connections that were opened to it. With the system property `token`, they use it and TLS. */
final class Server {

    /** The tags `zone` of a cluster's nodes, over which the clients are spread in turn. Null for a single node. */
    private static final String ZONES = System.getProperty("zones");

    private final String host;
    private final int port;
    private final List<AxonServerConnectionFactory> clients = new ArrayList<>();

    Server(String host, int port) {
        this.host = host;
        this.port = port;
    }

    static boolean isCluster() {
        return ZONES != null;
    }

    AxonServerConnection connect(String component, String clientId) {
        return connect(component, clientId, 5000);
    }

    AxonServerConnection connect(String component, String clientId, int queryPermits) {
        AxonServerConnectionFactory.Builder builder = AxonServerConnectionFactory.forClient(component, clientId)
                .routingServers(new ServerAddress(host, port))
                .connectTimeout(5, TimeUnit.SECONDS)
                .reconnectInterval(100, TimeUnit.MILLISECONDS)
                .queryPermits(queryPermits);
        String token = System.getProperty("token");
        if (token != null) {
            builder.token(token).useTransportSecurity();
        }
        if (isCluster()) {
            String[] zones = ZONES.split(",");
            builder.clientTag("zone", zones[clients.size() % zones.length]);
        }
        AxonServerConnectionFactory factory = builder.build();
        clients.add(factory);
        AxonServerConnection connection = factory.connect("default");
        try {
            Checks.eventually("connected", connection::isConnected);
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
        return connection;
    }

    void close() {
        clients.forEach(AxonServerConnectionFactory::shutdown);
    }
}

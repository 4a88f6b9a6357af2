package myelin.axon.internal.connection;

import com.google.common.net.HostAndPort;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.TlsChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.BiConsumer;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.wire.control.ClientIdentification;
import myelin.axon.internal.wire.control.PlatformInfo;
import myelin.axon.internal.wire.control.PlatformOutboundInstruction;
import myelin.axon.internal.wire.control.PlatformServiceGrpc;

/** Finds the node that the cluster assigns to the client, and registers with it. Only one thread may use it. */
final class Dialer {
    /** The protocol level, on which the server's heartbeats and flow control depend. */
    private static final String PROTOCOL_VERSION = "4.6.0";

    private static final io.grpc.Metadata.Key<String> CONTEXT_HEADER = header("AxonIQ-Context");
    private static final io.grpc.Metadata.Key<String> TOKEN_HEADER = header("AxonIQ-Access-Token");

    private final Settings settings;
    private final String context;
    private final Threads threads;
    private final ClientIdentification identification;
    private final BiConsumer<PlatformStream, PlatformOutboundInstruction> instructions;
    private InetSocketAddress lastJoined;

    Dialer(
            Settings settings,
            String context,
            Threads threads,
            BiConsumer<PlatformStream, PlatformOutboundInstruction> instructions) {
        this.settings = settings;
        this.context = context;
        this.threads = threads;
        this.instructions = instructions;
        identification = ClientIdentification.newBuilder()
                .setClientId(settings.clientId())
                .setComponentName(settings.componentName())
                .setVersion(PROTOCOL_VERSION)
                .build();
    }

    /** Tries each server once. Throws an error that says what to do if none works. */
    PlatformStream dial() {
        var failures = new ArrayList<MyelinException>();
        for (InetSocketAddress server : listServers()) {
            try {
                return joinThrough(server);
            } catch (MyelinException e) {
                failures.add(e);
            }
        }
        throw ConnectionAdvice.explain(failures, settings, context);
    }

    /** Lists every IP address of every server in random order, and the node that was just lost last. */
    private List<InetSocketAddress> listServers() {
        var servers = new ArrayList<InetSocketAddress>();
        for (HostAndPort server : settings.servers()) {
            try {
                for (InetAddress ip : InetAddress.getAllByName(server.getHost())) {
                    servers.add(new InetSocketAddress(ip, server.getPort()));
                }
            } catch (UnknownHostException _) {
                servers.add(InetSocketAddress.createUnresolved(server.getHost(), server.getPort()));
            }
        }
        Collections.shuffle(servers);
        servers.sort(Comparator.comparing(server -> server.equals(lastJoined)));
        return servers;
    }

    private PlatformStream joinThrough(InetSocketAddress server) {
        Link asked = connect(server);
        PlatformInfo info;
        try {
            info = new Inbox<PlatformInfo>()
                    .call(asked, PlatformServiceGrpc.getGetPlatformServerMethod(), identification)
                    .takeOnly(settings.connectTimeout());
        } catch (MyelinException e) {
            asked.close(e.getMessage());
            throw e;
        }
        if (info.getSameConnection() || !info.hasPrimary()) {
            return join(asked, server);
        }
        try {
            var node = new InetSocketAddress(
                    info.getPrimary().getHostName(), info.getPrimary().getGrpcPort());
            PlatformStream joined = join(connect(node), node);
            asked.close("the client was assigned to another node");
            return joined;
        } catch (MyelinException _) {
            // Behind a port mapping, the node's own address is unreachable.
            return join(asked, server);
        }
    }

    private PlatformStream join(Link link, InetSocketAddress node) {
        var stream = new PlatformStream(link, identification, instructions);
        try {
            Futures.await(stream.registered(), settings.connectTimeout(), link.address());
        } catch (MyelinException e) {
            stream.close(e.getMessage());
            throw e;
        }
        if (settings.heartbeat().isEnabled()) {
            stream.startHeartbeats(settings.heartbeat(), threads.timer());
        }
        lastJoined = node;
        return stream;
    }

    private Link connect(InetSocketAddress node) {
        String address =
                HostAndPort.fromParts(node.getHostString(), node.getPort()).toString();
        if (node.isUnresolved()) {
            throw Errors.connectionFailed(address + ": unknown host");
        }
        try {
            ManagedChannel channel = NettyChannelBuilder.forAddress(node, credentials())
                    .maxInboundMessageSize(settings.messageBytesMax())
                    .userAgent("myelin-axon-framework")
                    .disableRetry()
                    .build();
            return new Link(channel, address, this::headers, threads);
        } catch (IOException | RuntimeException e) {
            throw ConnectionAdvice.cannotCreateChannel(e, settings, address);
        }
    }

    /** Reads the files for each connection, so that a renewed certificate needs no restart. */
    private ChannelCredentials credentials() throws IOException {
        Settings.Tls tls = settings.tls();
        if (!tls.isEnabled()) {
            return InsecureChannelCredentials.create();
        }
        var builder = TlsChannelCredentials.newBuilder();
        if (tls.trustedCertificates() != null) {
            builder.trustManager(tls.trustedCertificates());
        }
        if (tls.clientKey() != null) {
            builder.keyManager(tls.clientCertificates(), tls.clientKey());
        }
        return builder.build();
    }

    private io.grpc.Metadata headers() {
        var headers = new io.grpc.Metadata();
        headers.put(CONTEXT_HEADER, context);
        if (!settings.token().isEmpty()) {
            headers.put(TOKEN_HEADER, settings.token());
        }
        return headers;
    }

    private static io.grpc.Metadata.Key<String> header(String name) {
        return io.grpc.Metadata.Key.of(name, io.grpc.Metadata.ASCII_STRING_MARSHALLER);
    }
}

package myelin.axon.support;

import com.google.common.net.HostAndPort;
import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import myelin.axon.MyelinSettings;

/** A TCP proxy in front of the node, which loses what a test tells it to, and counts gRPC calls. */
public final class NetworkProxy implements AutoCloseable {
    private static final int PREFACE_BYTES = 24;
    private static final int FRAME_HEADER_BYTES = 9;
    private static final int HEADERS_FRAME = 1;

    private final MyelinSettings direct;
    private final ServerSocket listener;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    /** The sockets to which nothing more is written. */
    private final Set<Socket> silenced = ConcurrentHashMap.newKeySet();

    private final Set<Socket> clients = ConcurrentHashMap.newKeySet();
    private final AtomicInteger calls = new AtomicInteger();
    private final AtomicInteger lostCalls = new AtomicInteger();
    private volatile boolean isRefusing;

    NetworkProxy(MyelinSettings direct) {
        this.direct = direct;
        try {
            listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        spawn(this::accept);
    }

    public MyelinSettings settings() {
        return direct.withServers("127.0.0.1:" + listener.getLocalPort());
    }

    /** Returns how many calls clients have started while {@code work} ran. */
    public int callsDuring(Runnable work) {
        int before = calls.get();
        work.run();
        return calls.get() - before;
    }

    public int lostCalls() {
        return lostCalls.get();
    }

    /** The node still gets the requests on the present connections, but the clients get no responses. */
    public void loseResponses() {
        silenced.addAll(clients);
    }

    /** Nothing passes through the present connections any more, but they stay open. */
    public void freeze() {
        silenced.addAll(sockets);
    }

    /** Closes the present connections. */
    public void cut() {
        sockets.forEach(NetworkProxy::closeQuietly);
    }

    public void refuse(boolean isRefusing) {
        this.isRefusing = isRefusing;
    }

    @Override
    public void close() {
        closeQuietly(listener);
        cut();
    }

    private void accept() throws IOException {
        var node = HostAndPort.fromString(direct.get("axon.axonserver.servers"));
        while (true) {
            Socket client = listener.accept();
            if (isRefusing) {
                client.close();
                continue;
            }
            var server = new Socket(node.getHost(), node.getPort());
            client.setTcpNoDelay(true);
            server.setTcpNoDelay(true);
            clients.add(client);
            sockets.addAll(List.of(client, server));
            spawn(() -> relay(client, server, PREFACE_BYTES));
            spawn(() -> relay(server, client, 0));
        }
    }

    private void relay(Socket from, Socket to, int prefaceBytes) throws IOException {
        try (from;
                to) {
            var input = new DataInputStream(new BufferedInputStream(from.getInputStream()));
            to.getOutputStream().write(input.readNBytes(prefaceBytes));
            while (true) {
                byte[] header = new byte[FRAME_HEADER_BYTES];
                input.readFully(header);
                int length = java.nio.ByteBuffer.wrap(header).getInt() >>> 8;
                byte[] frame = Arrays.copyOf(header, FRAME_HEADER_BYTES + length);
                input.readFully(frame, FRAME_HEADER_BYTES, length);
                if (prefaceBytes > 0 && header[3] == HEADERS_FRAME) {
                    (silenced.contains(to) ? lostCalls : calls).incrementAndGet();
                }
                if (!silenced.contains(to)) {
                    to.getOutputStream().write(frame);
                }
            }
        }
    }

    private interface Loop {
        void run() throws IOException;
    }

    private static void spawn(Loop loop) {
        Thread.ofPlatform().daemon().start(() -> {
            try {
                loop.run();
            } catch (IOException e) {
                // That is how a loop ends.
            }
        });
    }

    private static void closeQuietly(Closeable socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}

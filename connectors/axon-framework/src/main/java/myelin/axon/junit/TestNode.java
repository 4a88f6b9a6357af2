package myelin.axon.junit;

import java.io.EOFException;
import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import myelin.axon.MyelinSettings;

/** The node that the tests of this JVM share. */
final class TestNode {
    private static final String SERVERS = "axon.myelin.test.servers";
    private static final String EXECUTABLE = "axon.myelin.test.executable";
    private static final Duration START_TIMEOUT = Duration.ofSeconds(60);
    private static final Pattern PORT = Pattern.compile("Gateway started on port: (\\d+)");
    private static final int OUTPUT_CHARACTERS_MAX = 8192;

    /**
     * Runs the node in a temporary directory, and removes both when standard input ends. Unlike a shutdown hook, that
     * also works if the JVM is killed.
     */
    private static final String SUPERVISOR = """
            const [fs, path] = [require('fs'), require('path')]
            const [executable, ...args] = process.argv.slice(1)
            const cwd = fs.mkdtempSync(path.join(require('os').tmpdir(), 'myelin-junit-'))
            const file = executable.includes(path.sep) ? path.resolve(executable) : executable
            const [command, ...rest] = file.endsWith('.cjs') ? [process.execPath, file, ...args] : [file, ...args]
            const node = require('child_process').spawn(command, rest, { cwd, stdio: ['ignore', 1, 1] })
            node.on('error', error => console.log(error.message))
            node.on('close', () => process.exit(fs.rmSync(cwd, { recursive: true, force: true, maxRetries: 5 })))
            process.stdin.on('end', () => node.kill('SIGKILL')).resume()
            for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => node.kill('SIGKILL'))
            """;

    /** Holding the process keeps its standard input open. */
    private static Process process;

    private static MyelinSettings settings;

    private TestNode() {}

    /** Returns the settings for the node, which the first call starts unless the tests use a running cluster. */
    static synchronized MyelinSettings settings() {
        if (settings == null) {
            MyelinSettings system = MyelinSettings.fromSystem();
            String servers = system.get(SERVERS);
            settings = servers != null
                    ? system.withServers(servers)
                    : MyelinSettings.from(name -> null)
                            .withServers(
                                    "127.0.0.1:" + start(Objects.requireNonNullElse(system.get(EXECUTABLE), "myelin")));
        }
        return settings;
    }

    private static int start(String executable) {
        var output = new StringBuffer();
        try {
            var builder = new ProcessBuilder(
                    "node",
                    "-e",
                    SUPERVISOR,
                    executable,
                    "start",
                    "--axoniq.axonserver.standalone-dcb=true",
                    "--axoniq.axonserver.hostname=127.0.0.1",
                    "--axoniq.axonserver.port=0",
                    "--axoniq.axonserver.internal-port=0",
                    "--server.port=0");
            // These would configure the node, and could make it join a real cluster.
            builder.environment().keySet().removeIf(name -> name.matches("(AXONIQ|MYELIN)_.*"));
            process = builder.redirectErrorStream(true).start();
            var port = new CompletableFuture<Integer>();
            Thread.ofPlatform().daemon().name("myelin-test-node").start(() -> watch(process, output, port));
            return port.get(START_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (IOException | ExecutionException | TimeoutException | InterruptedException e) {
            if (process != null) {
                process.destroy();
            }
            throw new IllegalStateException(
                    ("Cannot start a node with \"%s\", which needs Node.js. Set the system property %s to the myelin"
                                    + " command, or %s to a running node%n%s")
                            .formatted(executable, EXECUTABLE, SERVERS, output),
                    e);
        }
    }

    /** Keeps reading after the start, so that the node never blocks on its log. */
    private static void watch(Process node, StringBuffer output, CompletableFuture<Integer> port) {
        Integer announced = null;
        try (var lines = node.inputReader()) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                output.append(line).append('\n').delete(0, Math.max(0, output.length() - OUTPUT_CHARACTERS_MAX));
                Matcher matcher = PORT.matcher(line);
                announced = matcher.find() ? Integer.valueOf(matcher.group(1)) : announced;
                if (announced != null && line.contains("Started AxonServer")) {
                    port.complete(announced);
                }
            }
            throw new EOFException("The node has exited");
        } catch (IOException e) {
            port.completeExceptionally(e);
        }
    }
}

package myelin.compat;

import java.util.Scanner;

/**
 * Arguments: host and gRPC port. Each input line names checks to run with new clients, after which "done" is printed. `all` runs the
 * general checks, and `messages` only those of commands and queries.
 * `append COUNT` and `verify COUNT` run before and after a server crash. `restart` and `streams` run during a graceful
 * shutdown.
 */
public final class Main {

    public static void main(String[] arguments) throws Exception {
        int failed = 0;
        for (Scanner input = new Scanner(System.in); input.hasNext(); System.out.println("done")) {
            Server server = new Server(arguments[0], Integer.parseInt(arguments[1]));
            String mode = input.next();
            failed += switch (mode) {
                case "all" -> all(server);
                case "append" -> CrashChecks.append(server, input.nextInt());
                case "messages" -> messages(server);
                case "restart" -> RestartChecks.run(server);
                case "streams" -> RestartChecks.streams(server);
                case "verify" -> CrashChecks.verify(server, input.nextInt());
                default -> throw new IllegalArgumentException(mode);
            };
            server.close();
        }
        System.out.flush();
        System.exit(failed == 0 ? 0 : 1);
    }

    private static int messages(Server server) {
        Checks checks = new Checks();
        CommandChecks.addTo(checks, server);
        QueryChecks.addTo(checks, server);
        return checks.run();
    }

    private static int all(Server server) {
        Checks checks = new Checks();
        EventChecks.addTo(checks, server);
        CommandChecks.addTo(checks, server);
        QueryChecks.addTo(checks, server);
        ControlChecks.addTo(checks, server);
        return checks.run();
    }
}

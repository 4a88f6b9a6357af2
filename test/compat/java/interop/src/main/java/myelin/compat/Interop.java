package myelin.compat;

import io.grpc.testing.integration.TestServiceClient;
import java.util.List;

/** Runs grpc-java's interoperability client once for each case, in one JVM. The arguments are the port and the names of the cases. */
public final class Interop {

    public static void main(String[] arguments) throws Exception {
        for (String name : List.of(arguments).subList(1, arguments.length)) {
            TestServiceClient.main(new String[] {
                "--server_host=127.0.0.1", "--server_port=" + arguments[0], "--use_tls=false", "--test_case=" + name});
            System.out.println("ok - " + name);
        }
    }
}

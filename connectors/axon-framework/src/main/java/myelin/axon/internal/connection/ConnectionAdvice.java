package myelin.axon.internal.connection;

import java.util.List;
import java.util.stream.Collectors;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;

/** Turns the failures of connecting into an error that names the property to correct. */
final class ConnectionAdvice {
    private ConnectionAdvice() {}

    /** Combines the failures of all servers. A refusal, such as a wrong token, says more than a node that is down. */
    static MyelinException explain(List<MyelinException> failures, Settings settings, String context) {
        for (MyelinException failure : failures) {
            if (!Errors.isTransient(failure)) {
                return withAdvice(failure, context);
            }
        }
        String reasons = failures.stream()
                .map(failure -> failure.getMessage().replace("[" + Errors.CONNECTION_FAILED + "] ", ""))
                .distinct()
                .collect(Collectors.joining("; "));
        String message = "Cannot connect to Myelin at %s (%s). %s"
                .formatted(settings.servers(), reasons, adviceFor(reasons, settings.tls()));
        return new MyelinException(Errors.CONNECTION_FAILED, message, failures.getLast());
    }

    static MyelinException cannotCreateChannel(Exception cause, Settings settings, String address) {
        String advice = settings.tls().isEnabled()
                ? "The certificates must be in PEM format, and the key unencrypted in PKCS #8 format, as"
                        + " \"openssl pkcs8 -topk8 -nocrypt\" writes it"
                : "Check axon.axonserver.servers";
        String message = "Cannot connect to %s: %s. %s".formatted(address, cause.getMessage(), advice);
        return new MyelinException(Errors.INVALID_VALUE, message, cause);
    }

    private static MyelinException withAdvice(MyelinException failure, String context) {
        String advice =
                switch (failure.code()) {
                    case Errors.TOKEN_MISSING, Errors.TOKEN_INVALID ->
                        "Set axon.axonserver.token to the token of an application that has a role in context "
                                + context;
                    case Errors.CONTEXT_NOT_FOUND -> "The application's own context is axon.axonserver.context";
                    case Errors.UNSUPPORTED -> "Check that axon.axonserver.servers names the gRPC port of Myelin";
                    default -> null;
                };
        return advice == null
                ? failure
                : new MyelinException(
                        failure.code(), failure.getMessage().replaceFirst("\\.?$", ". ") + advice, failure);
    }

    private static String adviceFor(String reasons, Settings.Tls tls) {
        if (reasons.matches("(?s).*(Connection refused|unknown host|did not respond|AXONIQ-).*")) {
            return "Check that a node is running, and that axon.axonserver.servers names its gRPC port, 8124 by default";
        }
        return tls.isEnabled()
                ? "Check that the node uses TLS on that port, that axon.axonserver.cert-file has its CA, and that its"
                        + " certificate names that host. If it requires mutual TLS, set axon.myelin.client-cert-file"
                        + " and axon.myelin.client-key-file"
                : "Check that axon.axonserver.servers names the gRPC port, 8124 by default. If the node uses TLS, set"
                        + " axon.axonserver.ssl-enabled=true";
    }
}

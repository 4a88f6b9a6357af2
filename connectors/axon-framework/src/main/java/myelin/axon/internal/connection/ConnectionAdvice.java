package myelin.axon.internal.connection;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;

/** Turns the failures of connecting into an error that names the property to correct. */
final class ConnectionAdvice {
    private static final String CHECK_PORT = "Check that axon.axonserver.servers names the gRPC port, 8124 by default";

    /** A failure that has only one cause. {@code pattern} finds it in the messages of Netty and of the TLS libraries. */
    private record Symptom(String pattern, String advice) {}

    /** The first match counts. Netty shows unexpected bytes in hexadecimal, in which 485454502f is "HTTP/". */
    private static final List<Symptom> SYMPTOMS = List.of(
            new Symptom(
                    ": 485454502f|NO_APPLICATION_PROTOCOL|no_application_protocol|Failed ALPN",
                    "That is not the port for clients. " + CHECK_PORT),
            new Symptom(
                    "not an SSL/TLS record",
                    "That port does not use TLS. Enable TLS on the node, or set axon.axonserver.ssl-enabled=false"),
            new Symptom(
                    "valid certification path|trust anchors|Signature does not match",
                    "The node's certificate is not trusted. Set axon.axonserver.cert-file to the certificate of its CA"),
            new Symptom(
                    "No subject alternative|No name matching",
                    "The node's certificate is for another host. Use a name from the certificate in"
                            + " axon.axonserver.servers"),
            new Symptom(
                    "KEY_VALUES_MISMATCH",
                    "axon.myelin.client-key-file must be the key of axon.myelin.client-cert-file"),
            new Symptom(
                    "CERTIFICATE_REQUIRED|certificate_required",
                    "The node requires mutual TLS. Set axon.myelin.client-cert-file and axon.myelin.client-key-file"));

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
                .formatted(settings.servers(), withoutNoise(reasons), adviceFor(reasons, settings.tls()));
        return new MyelinException(Errors.CONNECTION_FAILED, message, failures.getLast());
    }

    static MyelinException cannotCreateChannel(Exception cause, Settings settings, String address) {
        String advice = settings.tls().isEnabled()
                ? "The certificates must be in PEM format, and the key unencrypted in PKCS #8 format, as"
                        + " \"openssl pkcs8 -topk8 -nocrypt\" writes it"
                : "Check axon.axonserver.servers";
        String message = "Cannot connect to %s (%s). %s".formatted(address, cause.getMessage(), advice);
        return new MyelinException(Errors.INVALID_VALUE, message, cause);
    }

    private static MyelinException withAdvice(MyelinException failure, String context) {
        String advice = switch (failure.code()) {
            case Errors.TOKEN_MISSING, Errors.TOKEN_INVALID ->
                "Set axon.axonserver.token to the token of an application that has a role in context " + context;
            case Errors.CONTEXT_NOT_FOUND ->
                "The application's own context is axon.axonserver.context. \"myelin register-context -c %s --dcb\" creates it"
                        .formatted(context);
            case Errors.UNSUPPORTED -> "Check that axon.axonserver.servers names the gRPC port of Myelin";
            default -> null;
        };
        return advice == null
                ? failure
                : new MyelinException(
                        failure.code(), failure.getMessage().replaceFirst("\\.?$", ". ") + advice, failure);
    }

    /** Removes the names of exception classes, and Netty's dumps. The cause still has them. */
    private static String withoutNoise(String reasons) {
        return reasons.replaceAll("(\\w+\\.)+[\\w$]*Exception: |: \\p{XDigit}{32,}|\\s*Channel Pipeline: \\[.*?]", "");
    }

    /** A node that responds in the wrong way says more than one that is down. */
    private static String adviceFor(String reasons, Settings.Tls tls) {
        for (Symptom symptom : SYMPTOMS) {
            if (Pattern.compile(symptom.pattern()).matcher(reasons).find()) {
                return symptom.advice();
            }
        }
        if (reasons.matches("(?s).*(Connection refused|unknown host|did not respond|AXONIQ-).*")) {
            return "Check that a node is running, and that axon.axonserver.servers names its gRPC port, 8124 by default";
        }
        // The node has closed the connection without saying why.
        if (!tls.isEnabled()) {
            return CHECK_PORT + ". If the node uses TLS, set axon.axonserver.ssl-enabled=true";
        }
        return tls.clientKey() == null
                ? CHECK_PORT + ". If the node requires mutual TLS, set axon.myelin.client-cert-file and"
                        + " axon.myelin.client-key-file"
                : CHECK_PORT + ", that the node trusts the CA of axon.myelin.client-cert-file, and that no"
                        + " certificate has expired";
    }
}

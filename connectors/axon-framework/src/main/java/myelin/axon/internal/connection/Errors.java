package myelin.axon.internal.connection;

import com.google.common.base.Throwables;
import io.grpc.Status;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import myelin.axon.MyelinException;
import myelin.axon.internal.wire.ErrorMessage;

/** Creates and classifies the errors of calls. docs/reference/errors.md explains the codes. */
public final class Errors {
    public static final String OTHER = "AXONIQ-0001";
    public static final String TOKEN_MISSING = "AXONIQ-1000";
    public static final String TOKEN_INVALID = "AXONIQ-1001";
    public static final String UNSUPPORTED = "AXONIQ-1002";
    public static final String INSTRUCTION_FAILED = "AXONIQ-1004";
    public static final String CONTEXT_NOT_FOUND = "AXONIQ-1302";
    public static final String OVERLOADED = "AXONIQ-1900";
    public static final String INVALID_SEQUENCE = "AXONIQ-2000";
    public static final String REQUEST_TOO_LARGE = "AXONIQ-2001";
    public static final String RECEIPT_REFUSED = "AXONIQ-2011";
    public static final String GENERATION_ENDED = "AXONIQ-2021";
    public static final String INVALID_VALUE = "AXONIQ-2311";
    public static final String CONNECTION_FAILED = "AXONIQ-3001";
    public static final String RESPONSE_TOO_LARGE = "AXONIQ-3002";
    public static final String NO_COMMAND_HANDLER = "AXONIQ-4000";
    public static final String HANDLER_LOST = "AXONIQ-4001";
    public static final String COMMAND_FAILED = "AXONIQ-4002";
    public static final String COMMAND_CONFLICT = "AXONIQ-4004";
    public static final String COMMAND_FAILED_FOR_GOOD = "AXONIQ-4005";
    public static final String NO_QUERY_HANDLER = "AXONIQ-5000";
    public static final String QUERY_FAILED = "AXONIQ-5001";
    public static final String QUERY_FAILED_FOR_GOOD = "AXONIQ-5003";
    public static final String FAILED_AFTER_COMMIT = "AXONIQ-6101";
    public static final String INTERRUPTED = "AXONIQ-9500";
    public static final String REPLICATION_TIMEOUT = "AXONIQ-10003";

    /** A lost connection, an election or a stopping node. */
    private static final Set<String> TRANSIENT =
            Set.of("AXONIQ-1100", "AXONIQ-1400", "AXONIQ-1500", "AXONIQ-2100", CONNECTION_FAILED, "AXONIQ-6000");

    /** The codes with which a call can end although its change is, or will be, committed. */
    private static final Set<String> INCONCLUSIVE =
            Set.of(OTHER, "AXONIQ-1500", CONNECTION_FAILED, FAILED_AFTER_COMMIT, INTERRUPTED, REPLICATION_TIMEOUT);

    /** The server identifies a failed DCB condition only by this text. */
    private static final String CONDITION_NOT_MET = "Consistency condition is not met.";

    private static final io.grpc.Metadata.Key<String> CODE_TRAILER =
            io.grpc.Metadata.Key.of("AxonIQ-ErrorCode", io.grpc.Metadata.ASCII_STRING_MARSHALLER);

    private Errors() {}

    /** Returns whether the same call may soon succeed. */
    public static boolean isTransient(MyelinException error) {
        return TRANSIENT.contains(error.code());
    }

    /** Returns whether a write may take effect although it has failed with this error. */
    public static boolean isInconclusive(MyelinException error) {
        return INCONCLUSIVE.contains(error.code())
                && !isConditionFailure(error)
                && Status.fromThrowable(error).getCode() != Status.Code.INVALID_ARGUMENT;
    }

    public static boolean isConditionFailure(MyelinException error) {
        return error.code().equals(OTHER) && error.getMessage().endsWith(CONDITION_NOT_MET);
    }

    public static boolean hasCode(Throwable error, String... codes) {
        return error instanceof MyelinException e && List.of(codes).contains(e.code());
    }

    public static MyelinException connectionFailed(String message) {
        return new MyelinException(CONNECTION_FAILED, message, null);
    }

    public static MyelinException responseMissing() {
        return connectionFailed("A call has ended without its response");
    }

    /** Also restores the thread's interrupt status. */
    public static MyelinException interrupted(InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new MyelinException(INTERRUPTED, "Interrupted while waiting for Myelin", cause);
    }

    /** Strips the wrappers that futures add. */
    public static Throwable unwrap(Throwable error) {
        boolean isWrapper = error instanceof CompletionException || error instanceof ExecutionException;
        return isWrapper && error.getCause() != null ? unwrap(error.getCause()) : error;
    }

    /** Converts the failure of a future. */
    public static MyelinException from(Throwable error) {
        Throwable cause = unwrap(error);
        return cause instanceof MyelinException known ? known : new MyelinException(OTHER, cause.toString(), cause);
    }

    /** Converts an error that the server has sent within a message. */
    public static MyelinException of(ErrorMessage error) {
        return new MyelinException(
                error.getErrorCode().isEmpty() ? OTHER : error.getErrorCode(), error.getMessage(), null);
    }

    /** Converts the status with which a call to {@code address} has ended. The cause of the result has that status. */
    static MyelinException of(Status status, io.grpc.Metadata trailers, String address) {
        var cause = status.asRuntimeException();
        String description = Objects.requireNonNullElse(
                status.getDescription(), status.getCode().name());
        // gRPC itself enforces the limits on the size of messages, in the client and on the node.
        if (status.getCode() == Status.Code.RESOURCE_EXHAUSTED && description.contains("exceeds maximum size")) {
            return new MyelinException(
                    RESPONSE_TOO_LARGE, description + ". Raise axon.axonserver.max-message-size", cause);
        }
        String code = trailers == null ? null : trailers.get(CODE_TRAILER);
        if (status.getCode() == Status.Code.RESOURCE_EXHAUSTED && (code == null || code.equals(OTHER))) {
            return new MyelinException(REQUEST_TOO_LARGE, description, cause);
        }
        if (code != null) {
            return new MyelinException(code, description, cause);
        }
        String reason = status.getCause() == null
                ? description
                : Throwables.getRootCause(status.getCause()).toString();
        boolean isUnsupported = status.getCode() == Status.Code.UNIMPLEMENTED;
        return new MyelinException(isUnsupported ? UNSUPPORTED : CONNECTION_FAILED, address + ": " + reason, cause);
    }
}

package myelin.axon.internal.messages;

import com.google.common.base.Ascii;
import com.google.common.base.Throwables;
import com.google.protobuf.MessageLite;
import java.util.List;
import java.util.Objects;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.wire.ErrorMessage;
import myelin.axon.internal.wire.SerializedObject;
import org.axonframework.messaging.core.HandlerExecutionException;
import org.axonframework.messaging.core.RemoteExceptionDescription;
import org.axonframework.messaging.core.RemoteHandlingException;
import org.axonframework.messaging.core.RemoteNonTransientHandlingException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A handler's error as it travels to the caller. {@code details} is the default instance if there are none. */
public record Failure(ErrorMessage error, SerializedObject details) {
    private static final Logger logger = LoggerFactory.getLogger(Failure.class);

    /** The location of the errors that the server creates. Their codes overlap with those of handlers. */
    private static final String SERVER = "AxonServer";

    private static final int MESSAGE_CHARACTERS_MAX = 4096;
    private static final int CAUSES_MAX = 10;

    public static Failure of(String code, Throwable thrown, String clientId, Codec codec) {
        var error = ErrorMessage.newBuilder()
                .setErrorCode(code)
                .setLocation(clientId)
                .setMessage(messageOf(thrown));
        Throwables.getCausalChain(thrown).stream()
                .limit(CAUSES_MAX)
                .forEach(cause -> error.addDetails(messageOf(cause)));
        Object details = Framework.detailsOf(thrown);
        try {
            return new Failure(
                    error.build(),
                    details == null ? SerializedObject.getDefaultInstance() : codec.encodeDetails(details));
        } catch (RuntimeException e) {
            logger.warn("Sending an error without its details, which cannot be converted", e);
            return new Failure(error.build(), SerializedObject.getDefaultInstance());
        }
    }

    /** Other clients leave the code out of the error message. */
    public static Failure received(String code, ErrorMessage error, SerializedObject details) {
        return new Failure(
                code.isEmpty() ? error : error.toBuilder().setErrorCode(code).build(), details);
    }

    public static String messageOf(Throwable thrown) {
        String message = Objects.requireNonNullElse(
                thrown.getMessage(), thrown.getClass().getName());
        return Ascii.truncate(message, MESSAGE_CHARACTERS_MAX, "...");
    }

    /** Throws AXONIQ-3002 for a message that would make the server end the stream that all handlers share. */
    public static <M extends MessageLite> M checkSize(M message, Settings settings) {
        // The envelope of the stream needs a few bytes.
        if (message.getSerializedSize() > settings.messageBytesMax() - 16) {
            throw tooLarge(settings);
        }
        return message;
    }

    public static MyelinException tooLarge(Settings settings) {
        return new MyelinException(
                Errors.RESPONSE_TOO_LARGE,
                "The handler has run, but its response exceeds %d bytes. Raise axon.axonserver.max-message-size, and"
                                .formatted(settings.messageBytesMax())
                        + " axoniq.axonserver.max-message-size on the nodes",
                null);
    }

    public String code() {
        return error.getErrorCode();
    }

    public boolean isFromServer() {
        return error.getLocation().equals(SERVER);
    }

    public boolean hasDetails() {
        return !details.getType().isEmpty();
    }

    /** Returns the exception that a caller gets for an error of the handler itself. */
    public <E extends HandlerExecutionException> E toException(Class<E> type, Codec codec) {
        return Framework.withDetails(
                type, error.getMessage(), remoteCause(), Codec.decodeDetails(details), codec.converter());
    }

    /** Returns a cause that lists the handler's exceptions, and that tells a {@code RetryScheduler} whether to retry. */
    public RuntimeException remoteCause() {
        List<String> causes = error.getDetailsCount() == 0 ? List.of(error.getMessage()) : error.getDetailsList();
        var description = new RemoteExceptionDescription(causes);
        return code().equals(Errors.COMMAND_FAILED_FOR_GOOD) || code().equals(Errors.QUERY_FAILED_FOR_GOOD)
                ? new RemoteNonTransientHandlingException(description)
                : new RemoteHandlingException(description);
    }
}

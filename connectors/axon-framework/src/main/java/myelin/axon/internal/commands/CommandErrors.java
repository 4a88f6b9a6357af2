package myelin.axon.internal.commands;

import myelin.axon.MyelinException;
import myelin.axon.OutcomeUnknownException;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import org.axonframework.common.ExceptionUtils;
import org.axonframework.eventsourcing.eventstore.AppendEventsTransactionRejectedException;
import org.axonframework.messaging.commandhandling.CommandDispatchException;
import org.axonframework.messaging.commandhandling.CommandExecutionException;
import org.axonframework.messaging.commandhandling.NoHandlerForCommandException;
import org.axonframework.modelling.ConcurrencyException;

/** Decides which exception the caller of a command gets. It is the same whether or not the handler is local. */
final class CommandErrors {
    private CommandErrors() {}

    /** Returns the code under which a handler's error travels. */
    static String codeOf(Throwable error) {
        if (Errors.hasCode(error, Errors.FAILED_AFTER_COMMIT)) {
            return Errors.FAILED_AFTER_COMMIT;
        }
        if (ExceptionUtils.findException(error, OutcomeUnknownException.class).isPresent()) {
            // As with myelin-client. To every caller, it is neither a conflict nor an error of the handler.
            return Errors.REPLICATION_TIMEOUT;
        }
        if (Framework.detailsOf(error) == null && isConflict(error)) {
            return Errors.COMMAND_CONFLICT;
        }
        if (error instanceof MyelinException infrastructure) {
            return infrastructure.code();
        }
        return ExceptionUtils.isExplicitlyNonTransient(error) ? Errors.COMMAND_FAILED_FOR_GOOD : Errors.COMMAND_FAILED;
    }

    static RuntimeException toException(Failure failure, Codec codec) {
        String message = failure.error().getMessage();
        if (failure.code().equals(Errors.NO_COMMAND_HANDLER)) {
            return new NoHandlerForCommandException(message);
        }
        return switch (failure.isFromServer() ? "" : failure.code()) {
            case Errors.COMMAND_FAILED, Errors.COMMAND_FAILED_FOR_GOOD ->
                failure.toException(CommandExecutionException.class, codec);
            case Errors.COMMAND_CONFLICT -> new ConcurrencyException(message, failure.remoteCause());
            default -> new CommandDispatchException(message, Errors.of(failure.error()));
        };
    }

    /** Like {@link #toException}, but the cause and the details are the handler's own objects. */
    static RuntimeException toLocalException(Throwable error, Codec codec) {
        String message = Failure.messageOf(error);
        return switch (codeOf(error)) {
            case Errors.COMMAND_FAILED, Errors.COMMAND_FAILED_FOR_GOOD ->
                Framework.withDetails(
                        CommandExecutionException.class, message, error, Framework.detailsOf(error), codec.converter());
            // The framework's own exception counts as non-transient, so as a cause it would stop a RetryScheduler.
            case Errors.COMMAND_CONFLICT -> new ConcurrencyException(message);
            default -> new CommandDispatchException(message, error);
        };
    }

    /** Converts the failure of a later step, such as the commit of a database, which the caller must not take for a rejection. */
    static MyelinException afterAppend(Throwable cause) {
        String message = "The command's events were stored, but a later step has failed: " + Failure.messageOf(cause);
        return new MyelinException(Errors.FAILED_AFTER_COMMIT, message, cause);
    }

    static CommandDispatchException notSent(Throwable cause) {
        return new CommandDispatchException("The command was not sent. " + cause.getMessage(), cause);
    }

    /** Converts the failure of the call itself. */
    static CommandDispatchException lost(Throwable error) {
        Throwable cause = Errors.unwrap(error);
        String prefix = Errors.hasCode(cause, Errors.CONNECTION_FAILED, Errors.RESPONSE_TOO_LARGE)
                ? "The command may or may not have been handled. "
                : "";
        return new CommandDispatchException(prefix + cause.getMessage(), cause);
    }

    private static boolean isConflict(Throwable error) {
        return ExceptionUtils.findException(error, AppendEventsTransactionRejectedException.class)
                        .isPresent()
                || ExceptionUtils.findException(error, ConcurrencyException.class)
                        .isPresent();
    }
}

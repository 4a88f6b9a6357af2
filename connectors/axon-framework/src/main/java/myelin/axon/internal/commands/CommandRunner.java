package myelin.axon.internal.commands;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import myelin.axon.Idempotency;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Futures;
import myelin.axon.internal.events.Decision;
import myelin.axon.internal.events.EntityCache;
import org.axonframework.messaging.commandhandling.CommandBus;
import org.axonframework.messaging.commandhandling.CommandHandler;
import org.axonframework.messaging.commandhandling.CommandMessage;
import org.axonframework.messaging.commandhandling.CommandResultMessage;
import org.axonframework.messaging.commandhandling.GenericCommandMessage;
import org.axonframework.messaging.commandhandling.GenericCommandResultMessage;
import org.axonframework.messaging.core.GenericMessage;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.Metadata;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;

/**
 * Runs a command on the local bus, again if it has decided on a stale entity, and recognizes a duplicate.
 *
 * @param cache null if it is off
 * @param commits continues the units of work whose handlers finish asynchronously
 */
record CommandRunner(
        CommandBus local, Connections connections, EntityCache cache, boolean storesEvents, Executor commits) {
    /** Takes a decision through the local bus, which creates the unit of work. */
    private static final class Carrier extends GenericCommandMessage {
        private final CommandMessage command;
        private final Decision decision;

        Carrier(CommandMessage command, Decision decision) {
            super(command, command.routingKey().orElse(null), command.priority().orElse(0));
            this.command = command;
            this.decision = decision;
        }
    }

    private record DecidingHandler(CommandHandler handler, Executor commits) implements CommandHandler {
        @Override
        public MessageStream.Single<CommandResultMessage> handle(CommandMessage command, ProcessingContext context) {
            if (!(command instanceof Carrier carrier)) {
                // Ignoring that would silently turn off idempotency keys.
                throw new IllegalStateException("The command bus that the Myelin connector decorates has replaced the"
                        + " command. Change commands in an interceptor instead");
            }
            carrier.decision.attachTo(context);
            var handled = handler.handle(carrier.command, context).asCompletableFuture();
            var result = new CompletableFuture<CommandResultMessage>();
            // Since 5.1, a command that waits for another with its routing key runs within the completion of that one.
            // If it also committed there, a queue of them would overflow the stack, and block the key for good.
            handled.whenCompleteAsync(
                    (entry, error) -> {
                        if (error == null) {
                            result.complete(entry == null ? null : entry.message());
                        } else {
                            result.completeExceptionally(error);
                        }
                    },
                    handled.isDone() ? Runnable::run : commits);
            return MessageStream.fromFuture(result);
        }
    }

    void subscribe(QualifiedName name, CommandHandler handler) {
        local.subscribe(name, new DecidingHandler(handler, commits));
    }

    /** Runs the handler on this thread. The result is null if it returns nothing. */
    CompletableFuture<CommandResultMessage> run(CommandMessage command) {
        if (!storesEvents && command.metadata().containsKey(Idempotency.KEY)) {
            return CompletableFuture.failedFuture(new IllegalStateException(
                    "Cannot honour the idempotency key of %s, because its handler's event store is not in Myelin"
                            .formatted(command.type().name())));
        }
        return run(command, Decision.first(command, connections, cache));
    }

    private CompletableFuture<CommandResultMessage> run(CommandMessage command, Decision decision) {
        return Futures.of(() -> local.dispatch(new Carrier(command, decision), null))
                .thenCompose(result -> result)
                .exceptionallyCompose(error -> {
                    if (decision.hasStored()) {
                        return CompletableFuture.failedFuture(CommandErrors.afterAppend(Errors.unwrap(error)));
                    }
                    decision.reviewFailure();
                    if (decision.duplicateOf().isPresent()) {
                        return CompletableFuture.completedFuture(
                                duplicateResult(decision.duplicateOf().getAsLong()));
                    }
                    return decision.isStale() ? run(command, decision.next()) : CompletableFuture.failedFuture(error);
                });
    }

    private static CommandResultMessage duplicateResult(long position) {
        var metadata = Metadata.with(Idempotency.DUPLICATE_OF, String.valueOf(position));
        return new GenericCommandResultMessage(new GenericMessage(new MessageType(Void.class), null, metadata));
    }
}

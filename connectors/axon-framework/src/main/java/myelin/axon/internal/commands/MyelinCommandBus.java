package myelin.axon.internal.commands;

import java.util.concurrent.CompletableFuture;
import myelin.axon.TargetContextResolver;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Connection;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.events.EntityCache;
import myelin.axon.internal.framework.Framework;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.messages.HandlerPool;
import myelin.axon.internal.messages.HandlerRegistry;
import myelin.axon.internal.wire.ProcessingKey;
import myelin.axon.internal.wire.command.Command;
import myelin.axon.internal.wire.command.CommandResponse;
import myelin.axon.internal.wire.command.CommandServiceGrpc;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.common.infra.ComponentDescriptor;
import org.axonframework.messaging.commandhandling.CommandBus;
import org.axonframework.messaging.commandhandling.CommandDispatchException;
import org.axonframework.messaging.commandhandling.CommandHandler;
import org.axonframework.messaging.commandhandling.CommandMessage;
import org.axonframework.messaging.commandhandling.CommandPriorityCalculator;
import org.axonframework.messaging.commandhandling.CommandResultMessage;
import org.axonframework.messaging.commandhandling.GenericCommandMessage;
import org.axonframework.messaging.commandhandling.GenericCommandResultMessage;
import org.axonframework.messaging.commandhandling.RoutingStrategy;
import org.axonframework.messaging.core.GenericMessage;
import org.axonframework.messaging.core.QualifiedName;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;

/** Sends commands through Myelin, and passes those that it delivers to the local bus. */
public final class MyelinCommandBus implements CommandBus {
    private final Connections connections;
    private final Codec codec;
    private final TargetContextResolver contexts;
    private final RoutingStrategy routing;
    private final CommandPriorityCalculator priorities;
    private final CommandRunner runner;
    private final HandlerPool pool;
    private final HandlerRegistry handlers;

    /** {@code storesEvents} tells whether the application's event store is in Myelin. */
    public MyelinCommandBus(CommandBus local, Configuration configuration, boolean storesEvents) {
        connections = configuration.getComponent(Connections.class);
        codec = new Codec(configuration.getComponent(MessageConverter.class));
        contexts =
                configuration.getOptionalComponent(TargetContextResolver.class).orElse(message -> null);
        routing = configuration.getComponent(RoutingStrategy.class);
        priorities = configuration.getComponent(CommandPriorityCalculator.class);
        EntityCache cache =
                configuration.getOptionalComponent(EntityCache.class).orElse(null);
        Settings settings = connections.settings();
        // Not the handlers' pool, whose threads may all be waiting for their units of work.
        var commits =
                new HandlerPool(settings.commandThreads(), connections.threads().named("commit"));
        runner = new CommandRunner(local, connections, cache, storesEvents, commits.continuations());
        pool = new HandlerPool(settings.commandThreads(), connections.threads().named("command"));
        handlers = new HandlerRegistry(
                connections, "command", () -> new CommandHandlerStream(settings, codec, pool, runner));
    }

    public HandlerRegistry handlers() {
        return handlers;
    }

    @Override
    public CommandBus subscribe(QualifiedName name, CommandHandler handler) {
        runner.subscribe(name, handler);
        handlers.add(name.name());
        return this;
    }

    @Override
    public CompletableFuture<CommandResultMessage> dispatch(CommandMessage command, ProcessingContext context) {
        return connections.outbound().track(() -> {
            Connection connection = connections.get(contexts.resolve(command));
            CommandMessage routed = withRouting(command);
            // During a shutdown, a running handler may need another that only this instance has.
            boolean isLocal =
                    (connections.settings().handlesCommandsLocally() || handlers.isStopped() && pool.isOwnThread())
                            && connection == connections.own()
                            && handlers.contains(command.type().name());
            return isLocal ? handleLocally(routed) : send(connection, routed);
        });
    }

    @Override
    public void describeTo(ComponentDescriptor descriptor) {
        descriptor.describeWrapperOf(runner.local());
        descriptor.describeProperty("context", connections.settings().context());
    }

    /** Before 5.2, a command loses its routing key and priority when an interceptor adds metadata. */
    private CommandMessage withRouting(CommandMessage command) {
        if (command.routingKey().isPresent() && command.priority().isPresent()) {
            return command;
        }
        return new GenericCommandMessage(
                command,
                command.routingKey().orElseGet(() -> routing.getRoutingKey(command)),
                command.priority().orElseGet(() -> priorities.determinePriority(command)));
    }

    private CompletableFuture<CommandResultMessage> handleLocally(CommandMessage command) {
        return runner.run(command)
                .thenApply(this::withConverter)
                .exceptionallyCompose(error ->
                        CompletableFuture.failedFuture(CommandErrors.toLocalException(Errors.unwrap(error), codec)));
    }

    /** A result that has travelled has its converter too. */
    private CommandResultMessage withConverter(CommandResultMessage result) {
        if (result == null || result.payload() == null) {
            return result;
        }
        var message = new GenericMessage(result.identifier(), result.type(), result.payload(), result.metadata());
        return new GenericCommandResultMessage(Framework.withConverter(message, codec.converter()));
    }

    private CompletableFuture<CommandResultMessage> send(Connection connection, CommandMessage command) {
        Command request = encode(command);
        var response = connection
                .whenConnected()
                .thenCompose(link -> link.call(CommandServiceGrpc.getDispatchMethod(), request)
                        .exceptionallyCompose(error -> CompletableFuture.failedFuture(CommandErrors.lost(error))));
        pool.growDuring(response);
        return response.handleAsync(this::decode, connection.threads().callbacks());
    }

    private Command encode(CommandMessage command) {
        Settings settings = connections.settings();
        return Command.newBuilder()
                .setMessageIdentifier(command.identifier())
                .setName(command.type().name())
                .setTimestamp(System.currentTimeMillis())
                .setPayload(codec.encode(command))
                .putAllMetaData(Codec.encodeMetadata(command.metadata()))
                .addProcessingInstructions(Codec.instruction(
                        ProcessingKey.ROUTING_KEY,
                        Codec.text(command.routingKey().orElse(command.identifier()))))
                .addProcessingInstructions(Codec.instruction(
                        ProcessingKey.PRIORITY, Codec.number(command.priority().orElse(0))))
                .setClientId(settings.clientId())
                .setComponentName(settings.componentName())
                .build();
    }

    /** Returns null for a response with neither a payload nor metadata, as the local bus does for a void handler. */
    private CommandResultMessage decode(CommandResponse response, Throwable error) {
        if (error != null) {
            Throwable cause = Errors.unwrap(error);
            throw cause instanceof CommandDispatchException lost ? lost : CommandErrors.notSent(cause);
        }
        if (!response.getErrorCode().isEmpty()) {
            throw CommandErrors.toException(
                    Failure.received(response.getErrorCode(), response.getErrorMessage(), response.getPayload()),
                    codec);
        }
        if (!Codec.hasValue(response.getPayload()) && response.getMetaDataCount() == 0) {
            return null;
        }
        return new GenericCommandResultMessage(
                codec.decodeResult(response.getMessageIdentifier(), response.getPayload(), response.getMetaDataMap()));
    }
}

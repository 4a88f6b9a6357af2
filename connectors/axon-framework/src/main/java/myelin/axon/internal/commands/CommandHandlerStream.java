package myelin.axon.internal.commands;

import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Call;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.connection.Link;
import myelin.axon.internal.messages.Codec;
import myelin.axon.internal.messages.Failure;
import myelin.axon.internal.messages.HandlerPool;
import myelin.axon.internal.messages.HandlerStream;
import myelin.axon.internal.wire.FlowControl;
import myelin.axon.internal.wire.MetaDataValue;
import myelin.axon.internal.wire.ProcessingKey;
import myelin.axon.internal.wire.command.Command;
import myelin.axon.internal.wire.command.CommandProviderInbound;
import myelin.axon.internal.wire.command.CommandProviderOutbound;
import myelin.axon.internal.wire.command.CommandResponse;
import myelin.axon.internal.wire.command.CommandServiceGrpc;
import myelin.axon.internal.wire.command.CommandSubscription;
import org.axonframework.common.IdentifierFactory;
import org.axonframework.messaging.commandhandling.CommandMessage;
import org.axonframework.messaging.commandhandling.CommandResultMessage;
import org.axonframework.messaging.commandhandling.GenericCommandMessage;
import org.axonframework.messaging.core.Message;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Receives commands on a network thread, and runs them in the pool (CommandService.OpenStream). */
final class CommandHandlerStream extends HandlerStream<CommandProviderOutbound, CommandProviderInbound> {
    private static final Logger logger = LoggerFactory.getLogger(CommandHandlerStream.class);

    /** Few, because the server can reroute only the commands that it has not delivered. */
    private static final int PERMITS = 256;

    private final Settings settings;
    private final Codec codec;
    private final HandlerPool pool;
    private final CommandRunner runner;

    CommandHandlerStream(Settings settings, Codec codec, HandlerPool pool, CommandRunner runner) {
        super(PERMITS);
        this.settings = settings;
        this.codec = codec;
        this.pool = pool;
        this.runner = runner;
    }

    @Override
    public void onMessage(CommandProviderInbound message) {
        switch (message.getRequestCase()) {
            case ACK -> acknowledged(message.getAck());
            case COMMAND -> accept(message.getCommand());
            default -> {}
        }
    }

    @Override
    protected Call<CommandProviderOutbound, CommandProviderInbound> openCall(Link link) {
        return link.open(CommandServiceGrpc.getOpenStreamMethod(), this);
    }

    @Override
    protected CommandProviderOutbound subscription(String instructionId, String name, boolean isWanted) {
        var subscription = CommandSubscription.newBuilder()
                .setMessageId(instructionId)
                .setCommand(name)
                .setClientId(settings.clientId())
                .setComponentName(settings.componentName())
                .setLoadFactor(settings.commandLoadFactor());
        var message = CommandProviderOutbound.newBuilder().setInstructionId(instructionId);
        return (isWanted ? message.setSubscribe(subscription) : message.setUnsubscribe(subscription)).build();
    }

    @Override
    protected CommandProviderOutbound grant(int permits) {
        return CommandProviderOutbound.newBuilder()
                .setFlowControl(FlowControl.newBuilder()
                        .setClientId(settings.clientId())
                        .setPermits(permits))
                .build();
    }

    private void accept(Command command) {
        work().begin();
        int priority = Codec.priorityIn(command.getProcessingInstructionsList());
        try {
            pool.submit(priority, command.getSerializedSize(), () -> handle(command, priority));
        } catch (MyelinException e) {
            consumed();
            respond(command, null, e);
        }
    }

    private void handle(Command command, int priority) {
        consumed();
        // Its caller has been told that the handler was lost, and may already have sent it elsewhere.
        if (ended().isDone()) {
            work().end();
            return;
        }
        try {
            runner.run(decode(command, priority)).whenComplete((result, error) -> respond(command, result, error));
        } catch (RuntimeException | Error e) {
            respond(command, null, e);
        }
    }

    private CommandMessage decode(Command command, int priority) {
        String routingKey = Codec.find(command.getProcessingInstructionsList(), ProcessingKey.ROUTING_KEY)
                .map(MetaDataValue::getTextValue)
                .orElse(null);
        Message message = codec.decode(
                command.getMessageIdentifier(), command.getName(), command.getPayload(), command.getMetaDataMap());
        return new GenericCommandMessage(message, routingKey, priority);
    }

    private void respond(Command command, CommandResultMessage result, Throwable error) {
        CommandResponse response;
        try {
            response = Failure.checkSize(error == null ? success(command, result) : failure(command, error), settings);
        } catch (RuntimeException e) {
            logger.warn("Cannot send the response to command {}", command.getName(), e);
            response = failure(command, e);
        }
        send(CommandProviderOutbound.newBuilder().setCommandResponse(response).build());
        work().end();
    }

    /** A result without a value has no payload, because Axon Framework 4 cannot read an empty one. */
    private CommandResponse success(Command command, CommandResultMessage result) {
        var response = responseTo(command);
        if (result != null) {
            response.putAllMetaData(Codec.encodeMetadata(result.metadata()));
        }
        if (result != null && result.payload() != null) {
            // Only the connector of 5.0 sends no timestamp.
            response.setPayload(codec.encodeResult(result, command.getTimestamp() == 0));
        }
        return response.build();
    }

    private CommandResponse failure(Command command, Throwable error) {
        Throwable cause = Errors.unwrap(error);
        logger.debug("Command {} has failed", command.getName(), cause);
        var failure = Failure.of(CommandErrors.codeOf(cause), cause, settings.clientId(), codec);
        var response = responseTo(command).setErrorCode(failure.code()).setErrorMessage(failure.error());
        return (failure.hasDetails() ? response.setPayload(failure.details()) : response).build();
    }

    private static CommandResponse.Builder responseTo(Command command) {
        return CommandResponse.newBuilder()
                .setMessageIdentifier(IdentifierFactory.getInstance().generateIdentifier())
                .setRequestIdentifier(command.getMessageIdentifier());
    }
}

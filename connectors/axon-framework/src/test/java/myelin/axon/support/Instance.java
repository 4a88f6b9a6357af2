package myelin.axon.support;

import java.util.List;
import java.util.stream.Stream;
import org.axonframework.common.FutureUtils;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.eventstore.EventStore;
import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.commandhandling.gateway.CommandResult;
import org.axonframework.messaging.core.HandlerExecutionException;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.Metadata;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.messaging.core.unitofwork.UnitOfWorkFactory;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.axonframework.messaging.queryhandling.gateway.QueryGateway;

/** A running application. */
public record Instance(AxonConfiguration configuration, Courses courses) {
    public <T> T get(Class<T> type) {
        return configuration.getComponent(type);
    }

    public CommandResult send(Object command, Metadata metadata) {
        return get(CommandGateway.class).send(command, metadata, null);
    }

    /** Returns the seat, or throws what the gateway reports. */
    public int enrol(String course, String student) {
        return FutureUtils.joinAndUnwrap(send(new Courses.Enrol(course, student), Metadata.emptyInstance())
                .resultAs(Integer.class));
    }

    /** Stores the events in one transaction. */
    public void publish(Object... events) {
        FutureUtils.joinAndUnwrap(get(UnitOfWorkFactory.class)
                .create()
                .executeWithResult(context -> get(EventStore.class).publish(context, messages(events))));
    }

    public static List<EventMessage> messages(Object... events) {
        return Stream.of(events)
                .<EventMessage>map(event -> new GenericEventMessage(new MessageType(event.getClass()), event))
                .toList();
    }

    public List<String> students(String course) {
        return FutureUtils.joinAndUnwrap(
                get(QueryGateway.class).queryMany(new Courses.FindStudents(course), String.class, null));
    }

    /** Converts the details of an error, in a way that all versions support. */
    public <T> T detailsOf(Throwable error, Class<T> type) {
        return get(MessageConverter.class)
                .convert(HandlerExecutionException.resolveDetails(error).orElseThrow(), type);
    }
}

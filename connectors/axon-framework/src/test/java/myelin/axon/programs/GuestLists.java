package myelin.axon.programs;

import java.lang.reflect.Proxy;
import java.sql.SQLException;
import myelin.axon.programs.Shows.Booked;
import org.axonframework.common.configuration.Configuration;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.core.conversion.MessageConverter;
import org.axonframework.messaging.core.unitofwork.TransactionalUnitOfWorkFactory;
import org.axonframework.messaging.core.unitofwork.UnitOfWorkFactory;
import org.axonframework.messaging.eventhandling.EventHandlingComponent;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;

/**
 * The read model of {@link BoxOffice}. It commits with its tokens and is not idempotent, so an event that is skipped,
 * repeated or reordered leaves a trace.
 */
public record GuestLists(Database database) {
    private static final int SEGMENTS = 4;

    @EventHandler
    public void on(Booked event) throws SQLException {
        String sql = "INSERT INTO guest_lists VALUES (?, ARRAY[?])"
                + " ON CONFLICT (show) DO UPDATE SET guests = guest_lists.guests || excluded.guests";
        try (var statement = database.getConnection().prepareStatement(sql)) {
            statement.setString(1, event.show());
            statement.setString(2, event.guest());
            statement.executeUpdate();
        }
    }

    @SuppressWarnings("removal")
    void addTo(EventSourcingConfigurer configurer) {
        var module = EventProcessorModule.pooledStreaming("guest-lists")
                .eventHandlingComponents(
                        components -> components.autodetected(any -> this).decorated(GuestLists::sequencedByShow))
                .customized((configuration, processor) -> processor
                        .tokenStore(database.tokenStore(configuration.getComponent(MessageConverter.class)))
                        .unitOfWorkFactory(new TransactionalUnitOfWorkFactory(
                                database, configuration.getComponent(UnitOfWorkFactory.class)))
                        .initialSegmentCount(SEGMENTS)
                        // Both instances always have a segment, and each can take over from the other.
                        .maxClaimedSegments(SEGMENTS - 1)
                        .batchSize(20)
                        .tokenClaimInterval(500)
                        .claimExtensionThreshold(1000));
        configurer.messaging(messaging -> messaging.eventProcessing(
                processing -> processing.pooledStreaming(pooled -> pooled.processor(module))));
    }

    /** The annotation for sequencing policies is not in the same package in all versions. */
    private static EventHandlingComponent sequencedByShow(
            Configuration configuration, EventHandlingComponent handlers) {
        var converter = configuration.getComponent(MessageConverter.class);
        return (EventHandlingComponent) Proxy.newProxyInstance(
                GuestLists.class.getClassLoader(),
                new Class<?>[] {EventHandlingComponent.class},
                (proxy, method, arguments) -> method.getName().equals("sequenceIdentifierFor")
                        ? ((EventMessage) arguments[0])
                                .payloadAs(Booked.class, converter)
                                .show()
                        : method.invoke(handlers, arguments));
    }
}

package myelin.compat.counter;

import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.axonframework.axonserver.connector.AxonServerConfiguration;
import org.axonframework.axonserver.connector.AxonServerConnectionManager;
import org.axonframework.axonserver.connector.event.AggregateBasedAxonServerEventStorageEngine;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.messaging.core.unitofwork.UnitOfWorkFactory;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.modelling.StateManager;

/** The Counter aggregate from the Axon Framework 4 application, ported to a version 5 entity. Input and output are the same. */
@EventSourcedEntity(tagKey = "Counter")
public class Counter {

    private int value;

    @EntityCreator
    public Counter() {}

    @EventSourcingHandler
    void on(Counted event) {
        value++;
    }

    public static class Projection {
        @EventHandler
        public void on(Counted event) {
            System.out.println("projected " + event.update());
        }
    }

    public static void main(String[] arguments) {
        var server = new AxonServerConfiguration();
        server.setServers(arguments[0]);
        server.setReconnectInterval(200);
        var configurer = EventSourcingConfigurer.create()
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Counter.class))
                .componentRegistry(registry -> registry.registerComponent(AxonServerConfiguration.class, c -> server));
        if (arguments[1].equals("5-by-aggregate")) {
            configurer.registerEventStorageEngine(c -> new AggregateBasedAxonServerEventStorageEngine(
                    c.getComponent(AxonServerConnectionManager.class).getConnection(), c.getComponent(EventConverter.class)));
        }
        if (arguments.length > 2) {
            server.setContext(arguments[2]);
            configurer.messaging(messaging -> messaging.eventProcessing(processing -> processing.pooledStreaming(
                    pooled -> pooled.defaults(processor -> processor.initialSegmentCount(1))
                            .defaultProcessor("projection", handlers -> handlers.autodetected(c -> new Projection())))));
        }
        var application = configurer.start();
        var entities = application.getComponent(StateManager.class);
        if (arguments.length > 2) System.out.println("projecting");
        for (var input = new Scanner(System.in); input.hasNext(); System.out.println("done")) {
            String id = input.next();
            String update = input.next();
            try {
                application.getComponent(UnitOfWorkFactory.class).create()
                        .executeWithResult(work -> entities.loadEntity(Counter.class, id, work)
                                .thenAccept(counter -> EventAppender.forContext(work).append(new Counted(id, counter.value, update))))
                        .get(10, TimeUnit.SECONDS);
                System.out.println("confirmed " + update);
            } catch (Exception failure) {
                System.out.println("failed " + failure);
            }
        }
        Runtime.getRuntime().halt(0);
    }
}

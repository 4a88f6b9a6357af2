package myelin.shop;

import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.config.ProcessingGroup;
import org.axonframework.modelling.saga.EndSaga;
import org.axonframework.modelling.saga.SagaEventHandler;
import org.axonframework.modelling.saga.StartSaga;
import org.axonframework.spring.stereotype.Saga;

/** Is open from when an order is placed until it is paid. A repeated start would open a second saga, and ship the order twice. */
@Saga
@ProcessingGroup("shipping")
public class Shipping {
    public String order;

    @StartSaga(forceNew = true)
    @SagaEventHandler(associationProperty = "order")
    void on(Order.Placed event) {
        order = event.order;
    }

    @EndSaga
    @SagaEventHandler(associationProperty = "order")
    void on(Order.Paid event, CommandGateway commands) {
        commands.sendAndWait(Order.Change.of(order, "shipped"));
    }
}

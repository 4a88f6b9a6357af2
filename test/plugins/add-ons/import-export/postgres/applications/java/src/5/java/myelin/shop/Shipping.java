package myelin.shop;

import org.axonframework.messaging.commandhandling.gateway.CommandGateway;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.springframework.jdbc.core.JdbcTemplate;

/** Stands in for a saga, which version 5 lacks. It has a row for each order from when that is placed until it is paid. */
public record Shipping(JdbcTemplate database) {
    @EventHandler
    public void on(Order.Changed event, ProcessingContext context) {
        if (event.key().endsWith("/placed")) database.update("INSERT INTO shipping VALUES (?)", event.order());
        if (!event.key().endsWith("/paid")) return;
        int open = database.update("DELETE FROM shipping WHERE id = ?", event.order());
        for (int i = 0; i < open; i++) context.component(CommandGateway.class).sendAndWait(new Order.Change(event.order(), "shipped"));
    }
}

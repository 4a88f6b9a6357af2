package myelin.compat.rentals;

import org.axonframework.config.ProcessingGroup;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.ResetHandler;
import org.axonframework.queryhandling.QueryHandler;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;

@Component
@ProcessingGroup("view")
public class View {
    public record Count(String of) {}

    private final JdbcTemplate database;

    View(JdbcTemplate database) {
        this.database = database;
    }

    @EventHandler
    void on(Rental.Rented event) {
        database.update("INSERT INTO rentals VALUES (?)", event.id());
    }

    @ResetHandler
    void reset() {
        database.update("DELETE FROM rentals");
    }

    @QueryHandler
    Integer handle(Count query) {
        return database.queryForObject("SELECT count(*) FROM rentals", Integer.class);
    }
}

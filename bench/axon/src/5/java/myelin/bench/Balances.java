package myelin.bench;

import java.util.ArrayList;
import java.util.List;
import java.util.function.IntConsumer;
import myelin.bench.Account.Deposited;
import org.axonframework.messaging.core.Context.ResourceKey;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.springframework.jdbc.core.JdbcTemplate;

/** A projection with a row for each account. It writes a batch of events in one round trip, and in the same transaction as their token. */
public class Balances {
    private static final ResourceKey<List<Object[]>> ROWS = ResourceKey.withLabel("rows");
    private static final String UPSERT =
            "INSERT INTO balances VALUES (?, ?) ON CONFLICT (account) DO UPDATE SET balance = balances.balance + excluded.balance";

    private final JdbcTemplate database;
    private final IntConsumer onCommit;

    Balances(JdbcTemplate database, IntConsumer onCommit) {
        this.database = database;
        this.onCommit = onCommit;
        database.execute("CREATE TABLE balances (account text PRIMARY KEY, balance bigint NOT NULL)");
    }

    @EventHandler
    public void on(Deposited event, ProcessingContext context) {
        context.computeResourceIfAbsent(ROWS, () -> {
            List<Object[]> rows = new ArrayList<>();
            context.runOnPrepareCommit(c -> database.batchUpdate(UPSERT, rows));
            context.runOnAfterCommit(c -> onCommit.accept(rows.size()));
            return rows;
        }).add(new Object[] {event.account(), event.payment().amount()});
    }

    /** Also deletes the token, because version 5.0 cannot reset a processor. */
    void reset() {
        database.execute("TRUNCATE balances, TokenEntry");
    }

    long accountsWith(long balance) {
        return database.queryForObject("SELECT count(*) FROM balances WHERE balance = ?", Long.class, balance);
    }
}

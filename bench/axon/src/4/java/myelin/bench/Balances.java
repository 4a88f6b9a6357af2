package myelin.bench;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntConsumer;
import myelin.bench.Account.Deposited;
import org.axonframework.common.jdbc.ConnectionProvider;
import org.axonframework.common.jdbc.JdbcException;
import org.axonframework.eventhandling.EventHandler;
import org.axonframework.eventhandling.ResetHandler;
import org.axonframework.messaging.unitofwork.UnitOfWork;

/** A projection with a row for each account. It writes a batch of events in one round trip, and in the same transaction as their token. */
public class Balances {
    private static final String UPSERT =
            "INSERT INTO balances VALUES (?, ?) ON CONFLICT (account) DO UPDATE SET balance = balances.balance + excluded.balance";

    private final ConnectionProvider database;
    private final IntConsumer onCommit;

    Balances(ConnectionProvider database, IntConsumer onCommit) throws SQLException {
        this.database = database;
        this.onCommit = onCommit;
        execute("CREATE TABLE balances (account text PRIMARY KEY, balance bigint NOT NULL)");
    }

    @EventHandler
    void on(Deposited event, UnitOfWork<?> unitOfWork) {
        unitOfWork.getOrComputeResource("deposits", name -> {
            List<Deposited> batch = new ArrayList<>();
            unitOfWork.onPrepareCommit(u -> write(batch));
            unitOfWork.afterCommit(u -> onCommit.accept(batch.size()));
            return batch;
        }).add(event);
    }

    @ResetHandler
    void reset() throws SQLException {
        execute("TRUNCATE balances");
    }

    long accountsWith(long balance) throws SQLException {
        try (var connection = database.getConnection(); var statement = connection.createStatement()) {
            var rows = statement.executeQuery("SELECT count(*) FROM balances WHERE balance = " + balance);
            rows.next();
            return rows.getLong(1);
        }
    }

    private void write(List<Deposited> batch) {
        try (var connection = database.getConnection(); var statement = connection.prepareStatement(UPSERT)) {
            for (Deposited event : batch) {
                statement.setString(1, event.account());
                statement.setLong(2, event.payment().amount());
                statement.addBatch();
            }
            statement.executeBatch();
        } catch (SQLException e) {
            throw new JdbcException("cannot update the balances", e);
        }
    }

    private void execute(String sql) throws SQLException {
        try (var connection = database.getConnection(); var statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }
}

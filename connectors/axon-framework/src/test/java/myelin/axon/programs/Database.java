package myelin.axon.programs;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import org.axonframework.common.jdbc.ConnectionProvider;
import org.axonframework.common.jdbc.JdbcException;
import org.axonframework.conversion.Converter;
import org.axonframework.messaging.core.unitofwork.transaction.Transaction;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStoreConfiguration;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.PostgresTokenTableFactory;

/** Gives each thread a connection to PostgreSQL, and runs units of work in its transactions, as Spring would. */
final class Database implements ConnectionProvider, TransactionManager {
    private static final Duration CLAIM_TIMEOUT = Duration.ofSeconds(3);

    private interface Step {
        void run() throws SQLException;
    }

    private final String url;
    private final ThreadLocal<Connection> connections = new ThreadLocal<>();
    private final ThreadLocal<Boolean> isInTransaction = ThreadLocal.withInitial(() -> false);

    Database(String url) {
        this.url = url;
    }

    /** Closing the result has no effect. A broken connection is replaced only between transactions. */
    @Override
    public Connection getConnection() throws SQLException {
        if (!isInTransaction.get()
                && (connections.get() == null || connections.get().isClosed())) {
            connections.set(connect());
        }
        Connection connection = connections.get();
        return (Connection) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {Connection.class}, (proxy, method, arguments) -> {
                    try {
                        return method.getName().equals("close") ? null : method.invoke(connection, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    /** A nested transaction is part of the outer one. */
    @Override
    public Transaction startTransaction() {
        boolean isNested = isInTransaction.get();
        if (!isNested) {
            unchecked(() -> getConnection().setAutoCommit(false));
            isInTransaction.set(true);
        }
        Connection connection = connections.get();
        return new Transaction() {
            @Override
            public void commit() {
                end(connection::commit);
            }

            @Override
            public void rollback() {
                end(connection::rollback);
            }

            private void end(Step step) {
                if (!isNested && isInTransaction.get()) {
                    isInTransaction.set(false);
                    unchecked(step);
                    unchecked(() -> connection.setAutoCommit(true));
                }
            }
        };
    }

    /** Creates the token store and its table. */
    JdbcTokenStore tokenStore(Converter converter) {
        try {
            var constructor = JdbcTokenStore.class.getConstructors()[0];
            Class<?> source = constructor.getParameterTypes()[0];
            var store = (JdbcTokenStore) constructor.newInstance(
                    source.isInstance(this) ? this : executorProvider(source),
                    converter,
                    JdbcTokenStoreConfiguration.DEFAULT.claimTimeout(CLAIM_TIMEOUT));
            store.createSchema(PostgresTokenTableFactory.INSTANCE);
            return store;
        } catch (ReflectiveOperationException e) {
            throw new AssertionError(e);
        }
    }

    /** Later versions of the token store take a TransactionalExecutorProvider, which 5.0.1 lacks. */
    private Object executorProvider(Class<?> type) throws ReflectiveOperationException {
        Object executor = Class.forName("org.axonframework.common.jdbc.ConnectionExecutor")
                .getConstructor(ConnectionProvider.class)
                .newInstance(this);
        return Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> executor);
    }

    private Connection connect() throws SQLException {
        Connection connection = DriverManager.getConnection(url);
        try (var statement = connection.createStatement()) {
            // Otherwise a frozen instance would keep the locks on its tokens.
            statement.execute("SET idle_in_transaction_session_timeout = " + CLAIM_TIMEOUT.toMillis());
        }
        return connection;
    }

    private static void unchecked(Step step) {
        try {
            step.run();
        } catch (SQLException e) {
            throw new JdbcException(e.getMessage(), e);
        }
    }
}

package myelin.axon.programs.interop;

import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import javax.sql.DataSource;
import org.axonframework.common.jdbc.ConnectionProvider;
import org.axonframework.conversion.Converter;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.GenericTokenTableFactory;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStoreConfiguration;

/** Creates a JDBC token store, whose source of connections differs between the versions of the framework. */
final class TokenTable {
    private static final String EXECUTORS =
            "org.axonframework.messaging.core.unitofwork.transaction.jdbc.JdbcTransactionalExecutorProvider";

    private TokenTable() {}

    static JdbcTokenStore open(DataSource database, Converter converter) {
        try {
            Constructor<?> constructor = JdbcTokenStore.class.getConstructors()[0];
            Class<?> type = constructor.getParameterTypes()[0];
            Object connections = type == ConnectionProvider.class
                    ? (ConnectionProvider) database::getConnection
                    : withoutUnitOfWork(type, database);
            var store = (JdbcTokenStore)
                    constructor.newInstance(connections, converter, JdbcTokenStoreConfiguration.DEFAULT);
            store.createSchema(GenericTokenTableFactory.INSTANCE);
            return store;
        } catch (ReflectiveOperationException e) {
            throw new AssertionError(e);
        }
    }

    /** Gives each statement a transaction of its own, because the peer has no transaction manager. */
    private static Object withoutUnitOfWork(Class<?> type, DataSource database) throws ReflectiveOperationException {
        Object executors =
                Class.forName(EXECUTORS).getConstructor(DataSource.class).newInstance(database);
        InvocationHandler handler = (proxy, method, arguments) -> method.invoke(executors, new Object[] {null});
        return Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler);
    }
}

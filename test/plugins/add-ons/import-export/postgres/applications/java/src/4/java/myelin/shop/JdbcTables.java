package myelin.shop;

import java.sql.SQLException;
import javax.sql.DataSource;
import org.axonframework.eventhandling.deadletter.jdbc.DeadLetterSchema;
import org.axonframework.eventhandling.deadletter.jdbc.GenericDeadLetterTableFactory;
import org.axonframework.eventhandling.tokenstore.jdbc.PostgresTokenTableFactory;
import org.axonframework.eventhandling.tokenstore.jdbc.TokenSchema;
import org.axonframework.eventsourcing.eventstore.jdbc.EventSchema;
import org.axonframework.eventsourcing.eventstore.jdbc.PostgresEventTableFactory;
import org.axonframework.modelling.saga.repository.jdbc.PostgresSagaSqlSchema;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;

/** Creates the tables of the JDBC stores. Those of the JPA stores are left to Hibernate. */
@Component
@Profile("jdbc")
@ConditionalOnProperty("shop.create-tables")
class JdbcTables {
    JdbcTables(DataSource database) throws SQLException {
        var sagas = new PostgresSagaSqlSchema();
        var letters = new GenericDeadLetterTableFactory() {
            @Override
            protected String serializedDataType() {
                return "bytea";
            }
        };
        try (var connection = database.getConnection()) {
            PostgresEventTableFactory.INSTANCE.createDomainEventTable(connection, new EventSchema()).execute();
            PostgresEventTableFactory.INSTANCE.createSnapshotEventTable(connection, new EventSchema()).execute();
            PostgresTokenTableFactory.INSTANCE.createTable(connection, new TokenSchema()).execute();
            sagas.sql_createTableSagaEntry(connection).execute();
            sagas.sql_createTableAssocValueEntry(connection).execute();
            letters.createTableStatement(connection, DeadLetterSchema.defaultSchema()).executeBatch();
        }
    }
}

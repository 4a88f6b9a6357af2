package myelin.axon.support;

import java.util.List;
import org.axonframework.messaging.core.unitofwork.transaction.Transaction;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;

/** Stands for the transactions of an application's database. */
public final class TestTransactions {
    private TestTransactions() {}

    /** Returns a manager that adds "commit" or "rollback" to {@code log}. Its interface differs between versions. */
    public static TransactionManager recordingIn(List<String> log) {
        var transaction = new Transaction() {
            @Override
            public void commit() {
                log.add("commit");
            }

            @Override
            public void rollback() {
                log.add("rollback");
            }
        };
        return () -> transaction;
    }
}

package myelin.compat.framework;

import java.util.concurrent.TimeUnit;
import myelin.compat.framework.Ledger.ApprovalWanted;
import myelin.compat.framework.Ledger.Approve;
import myelin.compat.framework.Ledger.Approved;
import org.axonframework.commandhandling.gateway.CommandGateway;
import org.axonframework.config.ProcessingGroup;
import org.axonframework.modelling.saga.EndSaga;
import org.axonframework.modelling.saga.SagaEventHandler;
import org.axonframework.modelling.saga.StartSaga;

/** Approves each number for which an `ApprovalWanted` event is published. */
@ProcessingGroup("approvals")
public class ApprovalSaga {

    private transient CommandGateway commands;

    @jakarta.inject.Inject
    public void setCommands(CommandGateway commands) {
        this.commands = commands;
    }

    /** Retries the command until it succeeds. */
    @StartSaga
    @SagaEventHandler(associationProperty = "number")
    public void on(ApprovalWanted event) throws InterruptedException {
        for (int attempt = 1; ; attempt++) {
            try {
                commands.sendAndWait(new Approve(event.ledgerId(), event.number()), 10, TimeUnit.SECONDS);
                return;
            } catch (RuntimeException failed) {
                if (attempt == 100) {
                    throw failed;
                }
                Thread.sleep(100);
            }
        }
    }

    @EndSaga
    @SagaEventHandler(associationProperty = "number")
    public void on(Approved event) {
    }
}

package myelin.compat.framework;

import static org.axonframework.modelling.command.AggregateLifecycle.apply;

import java.util.HashSet;
import java.util.Set;
import org.axonframework.commandhandling.CommandHandler;
import org.axonframework.eventsourcing.EventSourcingHandler;
import org.axonframework.modelling.command.AggregateIdentifier;
import org.axonframework.modelling.command.TargetAggregateIdentifier;

/** An aggregate that records numbers. Every tenth number needs an approval. */
public class Ledger {

    /** How often a command handler received each number. */
    static final Numbers HANDLED = new Numbers();

    record Open(@TargetAggregateIdentifier String ledgerId) {
    }

    record Write(@TargetAggregateIdentifier String ledgerId, int number) {
    }

    record Approve(@TargetAggregateIdentifier String ledgerId, int number) {
    }

    record Opened(String ledgerId) {
    }

    record Written(String ledgerId, int number) {
    }

    record ApprovalWanted(String ledgerId, int number) {
    }

    record Approved(String ledgerId, int number) {
    }

    @AggregateIdentifier
    private String ledgerId;
    private final Set<Integer> approved = new HashSet<>();

    public Ledger() {
    }

    @CommandHandler
    public Ledger(Open command) {
        apply(new Opened(command.ledgerId()));
    }

    @CommandHandler
    public int handle(Write command) {
        HANDLED.add(command.number());
        apply(new Written(ledgerId, command.number()));
        if (command.number() % 10 == 0) {
            apply(new ApprovalWanted(ledgerId, command.number()));
        }
        return command.number();
    }

    /** The same command may arrive again, because the saga retries it until it succeeds. */
    @CommandHandler
    public void handle(Approve command) {
        if (!approved.contains(command.number())) {
            apply(new Approved(ledgerId, command.number()));
        }
    }

    @EventSourcingHandler
    public void on(Opened event) {
        ledgerId = event.ledgerId();
    }

    @EventSourcingHandler
    public void on(Approved event) {
        approved.add(event.number());
    }
}

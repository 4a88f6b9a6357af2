package myelin.axon.programs.interop;

import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.messaging.commandhandling.annotation.Command;

/** The messages. The peer of version 4 has classes of the same names. */
public final class Api {
    private Api() {}

    public record Quote(String outcome) {}

    /** With the annotation, the default name would lack the enclosing class. */
    @Command(name = "Api$Locate", routingKey = "key")
    public record Locate(String key) {}

    public record Deposit(String account, int cents) {}

    /** The test handles it, while an entity is loaded. */
    public record Interfere() {}

    public record Emit(String update) {}

    public record FindPrice(String outcome) {}

    public record FindName() {}

    public record ListPrices(int count) {}

    public record ListNames() {}

    public record StreamPrices(int count) {}

    public record Price(int cents) {}

    public record Refusal(String code) {}

    public record Deposited(@EventTag(key = "Account") String account, int cents) {}
}

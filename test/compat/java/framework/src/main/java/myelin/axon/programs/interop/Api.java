package myelin.axon.programs.interop;

import org.axonframework.commandhandling.RoutingKey;

/** The messages. They have the names of those in the tests of our connector, hence the package. */
public final class Api {

    public record Quote(String outcome) {}

    public record Locate(@RoutingKey String key) {}

    public record Deposit(String account, int cents) {}

    public record Interfere() {}

    public record Emit(String update) {}

    public record FindPrice(String outcome) {}

    public record FindName() {}

    public record ListPrices(int count) {}

    public record ListNames() {}

    public record StreamPrices(int count) {}

    public record Price(int cents) {}

    public record Refusal(String code) {}

    public record Deposited(String account, int cents) {}
}

package myelin.compat.counter;

/** The application with Axon Framework 5 has a class with the same name. */
public record Counted(String counter, int value, String update) {
}

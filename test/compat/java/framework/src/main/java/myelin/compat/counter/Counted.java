package myelin.compat.counter;

/** The Axon Framework 5 application has a class with the same name. */
public record Counted(String counter, int value, String update) {
}

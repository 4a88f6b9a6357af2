package myelin.compat.counter;

import org.axonframework.eventsourcing.annotation.EventTag;

/** The application with Axon Framework 4 has a class with the same name. The key of the tag is the type of its aggregate. */
public record Counted(@EventTag(key = "Counter") String counter, int value, String update) {}

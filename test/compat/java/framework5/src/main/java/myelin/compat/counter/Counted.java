package myelin.compat.counter;

import org.axonframework.eventsourcing.annotation.EventTag;

/** The Axon Framework 4 application has a class with the same name. The tag's key is the aggregate type used there. */
public record Counted(@EventTag(key = "Counter") String counter, int value, String update) {}

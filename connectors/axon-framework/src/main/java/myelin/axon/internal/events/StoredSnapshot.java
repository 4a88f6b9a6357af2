package myelin.axon.internal.events;

import java.time.Instant;
import java.util.Map;
import org.axonframework.eventsourcing.eventstore.Position;

/** An entity's state from the events before {@code position}, in serialized form. */
public record StoredSnapshot(
        Position position, String version, byte[] data, Instant timestamp, Map<String, String> metadata) {}

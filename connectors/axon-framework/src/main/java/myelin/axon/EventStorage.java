package myelin.axon;

/** How a context stores its events. */
public enum EventStorage {
    /** By tag, with a dynamic consistency boundary. It needs a DCB context. */
    DCB,

    /** By aggregate and sequence number, as Axon Framework 4 does. An event has at most one tag. */
    AGGREGATES
}

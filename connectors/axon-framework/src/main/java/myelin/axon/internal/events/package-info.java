/**
 * The event store. {@link myelin.axon.internal.events.Engine} has what both kinds of storage share. Sourcing and
 * committing block the thread of the unit of work, as JDBC does, so that a handler stays in its transaction.
 */
package myelin.axon.internal.events;

package myelin.axon.internal.events;

import com.google.common.hash.Hashing;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import myelin.axon.Idempotency;
import myelin.axon.MyelinException;
import myelin.axon.OutcomeUnknownException;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.wire.FindReceiptRequest;
import myelin.axon.internal.wire.Receipt;
import myelin.axon.internal.wire.ReceiptsGrpc;
import myelin.axon.internal.wire.event.dcb.SequencedEvent;
import myelin.axon.internal.wire.event.dcb.TaggedEvent;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.GlobalIndexConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.commandhandling.CommandMessage;
import org.axonframework.messaging.core.Context;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.EventCriterion;

/**
 * One run of a command handler, as far as the event store is concerned: the keys that its append carries, and the
 * cached entities on which it rests. A run that turns out to be stale or a duplicate is rolled back.
 */
public final class Decision {
    private static final Context.ResourceKey<Decision> RESOURCE_KEY = Context.ResourceKey.withLabel("myelinDecision");
    /** Precedes the mark in the id of a command that an idempotency rule names (ADR 61). */
    private static final String MARK_SEPARATOR = "~myelin~";

    /** Each run is more careful than the one before, and the last cannot be stale. */
    private enum Mode {
        CACHED,
        CAUGHT_UP,
        UNCACHED
    }

    /** Rolls the unit of work back. It never reaches the caller. */
    private static final class Abandoned extends RuntimeException {
        private static final long serialVersionUID = 1;

        Abandoned(String reason) {
            super("Rolled back, because " + reason, null, false, false);
        }
    }

    private final Connections connections;
    private final EntityCache cache;
    private final Mode mode;
    private final String key;
    private final String commandId;
    private final List<EntityCache.Entity> entities = new CopyOnWriteArrayList<>();
    /** Those that were served without a read, and that nothing has confirmed yet. */
    private final List<EntityCache.Entity> unconfirmed = new CopyOnWriteArrayList<>();

    private final AtomicReference<EntityCache.Generation> generation = new AtomicReference<>();
    private volatile AppendCondition condition;
    private volatile boolean hasDeadlines;
    private volatile boolean isSettled;
    private volatile boolean isStale;
    private volatile boolean hasStored;
    private volatile Receipt original;

    private Decision(Connections connections, EntityCache cache, Mode mode, String key, String commandId) {
        this.connections = connections;
        this.cache = cache;
        this.mode = mode;
        this.key = key;
        this.commandId = commandId;
    }

    /** Returns the first run of a command. {@code cache} is null if it is off. */
    public static Decision first(CommandMessage command, Connections connections, EntityCache cache) {
        String given = command.metadata().get(Idempotency.KEY);
        // The hash gives each command name its own keys, and fits the server's limit on their length.
        String key = given == null || given.isEmpty()
                ? null
                : Hashing.sha256()
                        .hashString(command.type().name() + "\0" + given, StandardCharsets.UTF_8)
                        .toString();
        String commandId = command.identifier().contains(MARK_SEPARATOR) ? command.identifier() : "";
        return new Decision(connections, cache, cache == null ? Mode.UNCACHED : Mode.CACHED, key, commandId);
    }

    /** Returns the decision of a unit of work, or null if it does not handle a command. */
    public static Decision of(ProcessingContext context) {
        return context == null ? null : context.getResource(RESOURCE_KEY);
    }

    /** Returns the run that follows a stale one. */
    public Decision next() {
        return new Decision(connections, cache, Mode.values()[mode.ordinal() + 1], key, commandId);
    }

    /** Call it before the handler runs. */
    public void attachTo(ProcessingContext context) {
        context.putResource(RESOURCE_KEY, this);
        if (key != null || mode == Mode.CACHED) {
            context.runOn(CommitPhase.CONFIRM_DECISION, _ -> confirmBeforeCommit());
        }
    }

    /** Finds out whether the handler has failed because the run was stale or a duplicate. It may block. */
    public void reviewFailure() {
        if (!isSettled) {
            confirm();
        }
    }

    /** Returns whether the run was rolled back, and the handler must decide again. */
    public boolean isStale() {
        return isStale;
    }

    /** Returns whether the run has stored its events, which no later failure undoes. */
    public boolean hasStored() {
        return hasStored;
    }

    /** Returns the position of the first event of an earlier run with the same idempotency key, if one was found. */
    public OptionalLong duplicateOf() {
        return original == null ? OptionalLong.empty() : OptionalLong.of(original.getFirstToken());
    }

    /** Returns an entity from the cache, after reading what this run requires. Returns null if it cannot be cached. */
    EntityCache.Entity load(EventCriteria criteria) {
        if (mode != Mode.UNCACHED && generation.get() == null) {
            generation.compareAndSet(null, cache.generation());
        }
        EntityCache.Generation cached = generation.get();
        EntityCache.Entity known = cached == null ? null : cached.get(criteria);
        if (cached == null || known != null && known.events() == null) {
            return null;
        }
        boolean isServedUnread = known != null && mode == Mode.CACHED;
        EntityCache.Entity entity = isServedUnread ? known : cached.read(criteria, known);
        if (entity != null) {
            entities.add(entity);
        }
        if (isServedUnread) {
            unconfirmed.add(entity);
        }
        return entity;
    }

    /** Records that the run has events, and returns the generation for their condition, or the empty string. */
    String willAppend(AppendCondition appendCondition) {
        condition = appendCondition;
        return entities.isEmpty() ? "" : generation.get().id();
    }

    /** Records that the run schedules deadlines, which a failed append would not undo. */
    void willSchedule() {
        hasDeadlines = true;
    }

    /** Runs the append with the command's keys. Throws like {@link Append#run}, and if the run must be rolled back. */
    Receipt commit(Append append) {
        // Only this append may be repeated from here on, because running the handler again could double its events.
        isSettled = true;
        Receipt receipt;
        try {
            receipt = append.run(key, commandId);
        } catch (Append.Conflict e) {
            isStale = !unconfirmed.isEmpty();
            throw e;
        } catch (MyelinException e) {
            if (Errors.hasCode(e, Errors.GENERATION_ENDED) && !(e instanceof OutcomeUnknownException)) {
                generation.get().end();
                isStale = true;
            }
            throw e;
        }
        if (receipt.getIsRepeat()) {
            original = receipt;
            throw new Abandoned("the command has already taken effect");
        }
        hasStored = true;
        return receipt;
    }

    /** Adds the stored events to the cached entities. The condition has proven that no other event came in between. */
    void cacheAppended(List<TaggedEventMessage<?>> events, List<TaggedEvent> encoded, Receipt receipt) {
        if (receipt.getGeneration().isEmpty()) {
            return;
        }
        for (EntityCache.Entity entity : entities) {
            if (!isCovered(entity)) {
                continue;
            }
            var own = new ArrayList<SequencedEvent>();
            for (int i = 0; i < events.size(); i++) {
                TaggedEventMessage<?> event = events.get(i);
                if (entity.criteria().matches(event.event().type().qualifiedName(), event.tags())) {
                    own.add(SequencedEvent.newBuilder()
                            .setSequence(receipt.getFirstToken() + i)
                            .setEvent(encoded.get(i).getEvent())
                            .build());
                }
            }
            generation.get().put(entity.with(own, receipt.getFirstToken() + events.size()), receipt.getGeneration());
        }
    }

    /** An append confirms the run by itself, unless something must not happen before it, or its condition is too weak. */
    private void confirmBeforeCommit() {
        if (condition != null && !hasDeadlines && unconfirmed.stream().allMatch(this::isCovered)) {
            return;
        }
        confirm();
        if (isStale || original != null) {
            throw new Abandoned(isStale ? "a cached entity was stale" : "the command has already taken effect");
        }
    }

    /** If no event follows the cached ones, the handler would decide the same again, so it need not run twice. */
    private void confirm() {
        isSettled = true;
        for (EntityCache.Entity entity : unconfirmed) {
            EntityCache.Entity latest = generation.get().read(entity.criteria(), entity);
            isStale |=
                    latest == null || latest.events().size() > entity.events().size();
        }
        if (key != null) {
            var request = FindReceiptRequest.newBuilder().setKey(key).build();
            Receipt found = connections.own().call(ReceiptsGrpc.getFindMethod(), request);
            original = found.getCount() > 0 ? found : null;
        }
    }

    /** Returns whether the append fails if the entity has further events. A handler can override its condition. */
    private boolean isCovered(EntityCache.Entity entity) {
        Set<EventCriterion> checked = DcbEngine.flatten(condition.criteria());
        Set<EventCriterion> read = DcbEngine.flatten(entity.criteria());
        return GlobalIndexConsistencyMarker.position(condition.consistencyMarker()) <= entity.marker()
                && (checked.isEmpty() || !read.isEmpty() && checked.containsAll(read));
    }
}

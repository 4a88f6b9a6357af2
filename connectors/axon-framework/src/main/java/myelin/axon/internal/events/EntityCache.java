package myelin.axon.internal.events;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.common.primitives.Ints;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import myelin.axon.MyelinException;
import myelin.axon.internal.Settings;
import myelin.axon.internal.connection.Connections;
import myelin.axon.internal.connection.Errors;
import myelin.axon.internal.wire.event.dcb.SequencedEvent;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.EventCriterion;

/**
 * The events and markers of the entities that commands have used. It is bounded in bytes and in age, and all of it
 * belongs to one generation of the context (ADR 64).
 */
public final class EntityCache {
    /** Estimated memory of an entity or of a decoded event, apart from its content. */
    private static final int OBJECT_BYTES = 512;
    /** How long the cache stays off after the server has issued no generation, as during an erasure or an upgrade. */
    private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long SWEEP_INTERVAL_MS_MAX = 5000;

    /**
     * All matching events before {@code marker}. {@code events} is null for an entity that is too large to cache. The
     * age counts from when they were first read, so that nothing stays in memory for longer than the bound.
     */
    record Entity(EventCriteria criteria, List<SequencedEvent> events, long marker, long bytes, long readNanos) {
        Entity with(List<SequencedEvent> later, long newMarker) {
            List<SequencedEvent> all = later.isEmpty()
                    ? events
                    : Stream.concat(events.stream(), later.stream()).toList();
            long laterBytes = later.stream().mapToLong(EntityCache::bytesOf).sum();
            return new Entity(criteria, all, newMarker, bytes + laterBytes, readNanos);
        }
    }

    private final Connections connections;
    private final Settings settings;
    private final AtomicReference<Generation> current = new AtomicReference<>();
    private volatile long pausedUntilNanos = System.nanoTime();

    public EntityCache(Connections connections) {
        this.connections = connections;
        settings = connections.settings();
        // No erasure reaches an idle application, so expired entities must not wait for the next command.
        long intervalMs = Math.clamp(settings.cacheAgeMax().toMillis() / 4, 1, SWEEP_INTERVAL_MS_MAX);
        connections
                .threads()
                .timer()
                .scheduleWithFixedDelay(this::sweep, intervalMs, intervalMs, TimeUnit.MILLISECONDS);
    }

    /** Returns the current generation, or null if nothing may be cached now. */
    Generation generation() {
        Generation generation = current.get();
        if (generation != null || System.nanoTime() - pausedUntilNanos < 0) {
            return generation;
        }
        // A read of its own, so that every cached event is read by a call that has checked the generation.
        var read = new DcbRead(connections.own(), EventCriteria.havingAnyTag(), Long.MAX_VALUE, "");
        read.next();
        if (read.generation().isEmpty()) {
            pausedUntilNanos = System.nanoTime() + PAUSE_NANOS;
        } else {
            current.compareAndSet(null, new Generation(read.generation(), read.marker()));
        }
        return current.get();
    }

    /** Returns the estimated memory of the cached entities. */
    public long bytes() {
        Generation generation = current.get();
        return generation == null
                ? 0
                : generation.entities.asMap().values().stream()
                        .mapToLong(Entity::bytes)
                        .sum();
    }

    private void sweep() {
        Generation generation = current.get();
        if (generation != null) {
            generation.entities.asMap().values().removeIf(this::hasExpired);
        }
    }

    private boolean hasExpired(Entity entity) {
        return System.nanoTime() - entity.readNanos() >= settings.cacheAgeMax().toNanos();
    }

    private static long bytesOf(SequencedEvent event) {
        return OBJECT_BYTES + event.getSerializedSize();
    }

    /** A period in which the same read returns the same events, and the entities that were read in it. */
    final class Generation {
        private final Cache<Set<EventCriterion>, Entity> entities = CacheBuilder.newBuilder()
                // More segments would each get only a share of the size.
                .concurrencyLevel(1)
                .maximumWeight(settings.cacheBytesMax())
                .<Set<EventCriterion>, Entity>weigher((criteria, entity) -> Ints.saturatedCast(entity.bytes()))
                .build();
        private final long entityBytesMax = settings.cacheBytesMax() / 8;
        private String id;
        private long marker;

        private Generation(String id, long marker) {
            this.id = id;
            this.marker = marker;
        }

        /** Returns the server's name for the generation, which covers the markers of all entities. */
        synchronized String id() {
            return id;
        }

        /** Returns the cached entity, or null. */
        Entity get(EventCriteria criteria) {
            Entity entity = entities.getIfPresent(DcbEngine.flatten(criteria));
            return entity == null || hasExpired(entity) ? null : entity;
        }

        /**
         * Reads the events that {@code known} lacks, or all if it is null, and caches the entity. Returns null if the
         * entity is too large, or if the generation has ended.
         */
        Entity read(EventCriteria criteria, Entity known) {
            Entity base = known != null ? known : new Entity(criteria, List.of(), 0, OBJECT_BYTES, System.nanoTime());
            var read = new DcbRead(connections.own(), criteria, base.marker(), id());
            try {
                var later = new ArrayList<SequencedEvent>();
                long bytes = base.bytes();
                for (SequencedEvent event = read.next(); event != null; event = read.next()) {
                    later.add(event);
                    bytes += bytesOf(event);
                    if (bytes > entityBytesMax) {
                        markTooLarge(criteria);
                        return null;
                    }
                }
                if (read.generation().isEmpty()) {
                    end();
                    return null;
                }
                return put(base.with(later, read.marker()), read.generation());
            } catch (MyelinException e) {
                if (!Errors.hasCode(e, Errors.GENERATION_ENDED)) {
                    throw e;
                }
                end();
                return null;
            } finally {
                read.close();
            }
        }

        /** Caches an entity unless a newer state of it is cached. {@code newId} came with its marker. */
        Entity put(Entity entity, String newId) {
            synchronized (this) {
                if (entity.marker() > marker) {
                    marker = entity.marker();
                    id = newId;
                }
            }
            if (entity.bytes() > entityBytesMax) {
                markTooLarge(entity.criteria());
            } else {
                entities.asMap()
                        .merge(
                                DcbEngine.flatten(entity.criteria()),
                                entity,
                                (old, added) -> old.marker() > added.marker() && !hasExpired(old) ? old : added);
            }
            return entity;
        }

        /** Drops all entities. The next command starts a new generation. */
        void end() {
            current.compareAndSet(this, null);
        }

        private void markTooLarge(EventCriteria criteria) {
            entities.put(
                    DcbEngine.flatten(criteria),
                    new Entity(criteria, null, Long.MAX_VALUE, OBJECT_BYTES, System.nanoTime()));
        }
    }
}

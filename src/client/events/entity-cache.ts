/** Keeps the events of the states that decisions have read, so that the next decision appends without reading (ADR 64). */
import type { SequencedEvent, TaggedEvent } from '../../wire/generated/dcb.js'
import type { Session } from '../calls/session.js'
import { onAbort } from '../calls/waiting.js'
import { withData } from '../messages.js'
import type { StoredEvent } from '../types.js'
import { type EncodedCriteria, matches } from './criteria.js'

/** Estimated memory of an entity or an event, without its texts. */
const OBJECT_BYTES = 256
/** An entity may take this share of the cache. */
const ENTITY_SHARE_MAX = 1 / 8
const SWEEP_INTERVAL_MS_MAX = 5000

/** A period in which the same read returns the same events. */
interface Generation {
  /** The server's name for it, which covers all events below `marker`. It is empty until the first read has finished. */
  id: string
  marker: number
}

/** The payload is a string with a character for each byte, which no handler can change, and which retains no larger buffer. */
type CachedEvent = Omit<StoredEvent, 'bytes' | 'data'> & { readonly payload: string }

/** All events that match the criteria of one state, below a marker. */
export class Entity {
  /** Undefined if they are too large to cache. */
  #events: CachedEvent[] | undefined = []
  bytes: number
  marker = 0

  constructor(
    readonly key: string,
    /** When its oldest event entered the cache. */
    readonly readAtMs: number,
    private readonly bytesMax: number
  ) {
    this.bytes = OBJECT_BYTES + key.length
  }

  get isTooLarge(): boolean {
    return this.#events === undefined
  }

  get lastPosition(): number {
    return this.#events?.at(-1)?.position ?? -1
  }

  /** Returns new copies of the events. */
  events(): StoredEvent[] {
    return this.#events!.map(({ id, type, version, payload, metadata, timestamp, position }) => {
      const bytes = Buffer.from(payload, 'latin1')
      return withData({ id, type, version, bytes, metadata: { ...metadata }, timestamp, position })
    })
  }

  /** Adds an event. Call it only before the entity is cached, because other decisions may be using it from then on. */
  add({ sequence: position, event }: SequencedEvent): void {
    if (this.#events === undefined) return
    const { identifier: id, name: type, version, payload, metadata, timestamp } = event!
    let characters = id.length + type.length + version.length
    for (const name in metadata) characters += OBJECT_BYTES / 8 + name.length + metadata[name]!.length
    this.bytes += OBJECT_BYTES + payload.length + 2 * characters
    if (this.bytes > this.bytesMax) {
      this.#events = undefined
      this.bytes = OBJECT_BYTES + this.key.length
    } else
      this.#events.push({
        id,
        type,
        version,
        payload: payload.toString('latin1'),
        metadata: { ...metadata },
        timestamp,
        position
      })
  }

  copy(): Entity {
    const copy = new Entity(this.key, this.readAtMs, this.bytesMax)
    copy.#events = this.#events?.slice()
    copy.bytes = this.bytes
    return copy
  }
}

/** The entities of a decision's states, in their order. */
export interface Basis {
  readonly entities: readonly Entity[]
  readonly generation: Generation
}

/** Is bounded in bytes and in age, and holds the entities of only one generation. */
export class EntityCache {
  /** The least recently used comes first. */
  readonly #entities = new Map<string, Entity>()
  #generation: Generation = { id: '', marker: 0 }
  #bytes = 0
  #sweeper: { cancel(): void } | undefined

  constructor(
    private readonly session: Session,
    private readonly limits: { readonly maxBytes: number; readonly maxAgeMs: number }
  ) {
    onAbort([session.closed], () => this.clear())
  }

  /** Returns the cached entities, and a marker below which they have all their events and no others. Returns undefined if there is none. */
  find(keys: readonly string[]): (Basis & { readonly marker: number }) | undefined {
    const entities: Entity[] = []
    for (const key of keys) {
      const entity = this.#get(key)
      if (entity === undefined || entity.isTooLarge) return undefined
      entities.push(entity)
    }
    const marker = Math.min(...entities.map(entity => entity.marker))
    if (entities.some(entity => entity.lastPosition >= marker)) return undefined
    return { entities, generation: this.#generation, marker }
  }

  /** Returns empty entities for a read to fill, or undefined if one of them is known to be too large. */
  begin(keys: readonly string[]): Basis | undefined {
    if (keys.some(key => this.#get(key)?.isTooLarge)) return undefined
    const nowMs = this.session.options.clock.monotonicMs()
    const entities = keys.map(key => new Entity(key, nowMs, this.limits.maxBytes * ENTITY_SHARE_MAX))
    return { entities, generation: this.#generation }
  }

  /** Caches entities that have all their events below `marker`. `generationId` came with that marker, from a call that named their generation. */
  put({ entities, generation }: Basis, marker: number, generationId: string): void {
    if (generation !== this.#generation || this.session.closed.aborted) return
    if (marker >= generation.marker) {
      generation.id = generationId
      generation.marker = marker
    }
    for (const entity of entities) {
      if ((this.#get(entity.key)?.marker ?? 0) > marker) continue
      entity.marker = marker
      this.#delete(entity.key)
      this.#entities.set(entity.key, entity)
      this.#bytes += entity.bytes
    }
    while (this.#bytes > this.limits.maxBytes) this.#delete(this.#entities.keys().next().value!)
    this.#sweeper ??= this.#scheduleSweep()
  }

  /** Adds a decision's own events, which end at `marker`. Its condition has proven that no other event came in between. */
  extend(
    { entities, generation }: Basis,
    criteria: readonly EncodedCriteria[],
    stored: {
      readonly events: readonly TaggedEvent[]
      readonly marker: number
      readonly generationId: string
    }
  ): void {
    const first = stored.marker - stored.events.length
    const extended = entities.map((entity, i) => {
      const copy = entity.copy()
      for (const [offset, { event, tag }] of stored.events.entries())
        if (matches(criteria[i]!, event!.name, tag)) copy.add({ sequence: first + offset, event })
      return copy
    })
    this.put({ entities: extended, generation }, stored.marker, stored.generationId)
  }

  /** Drops all entities, unless that generation has been replaced already. */
  end({ generation }: Basis): void {
    if (generation === this.#generation) this.clear()
  }

  clear(): void {
    this.#generation = { id: '', marker: 0 }
    this.#entities.clear()
    this.#bytes = 0
    this.#sweeper?.cancel()
    this.#sweeper = undefined
  }

  #get(key: string): Entity | undefined {
    const entity = this.#entities.get(key)
    return entity === undefined || this.#hasExpired(entity) ? undefined : entity
  }

  #delete(key: string): void {
    this.#bytes -= this.#entities.get(key)?.bytes ?? 0
    this.#entities.delete(key)
  }

  #hasExpired({ readAtMs }: Entity): boolean {
    return this.session.options.clock.monotonicMs() - readAtMs >= this.limits.maxAgeMs
  }

  /** No erasure reaches an idle client, so expired entities must not wait for the next decision. */
  #scheduleSweep(): { cancel(): void } {
    return this.session.options.clock.after(Math.min(this.limits.maxAgeMs / 4, SWEEP_INTERVAL_MS_MAX), () => {
      for (const entity of this.#entities.values()) if (this.#hasExpired(entity)) this.#delete(entity.key)
      this.#sweeper = this.#entities.size > 0 ? this.#scheduleSweep() : undefined
    })
  }
}

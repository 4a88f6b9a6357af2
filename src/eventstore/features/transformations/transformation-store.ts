import type { StateServices } from '../../core/feature.js'
import { decodeStaged, encodeStaged, type StagedEvent } from '../../core/staged-events.js'
import { bucketForContext, decodeSortable, encodeSortable, writeKey } from '../../core/state/keys.js'
import type { Erasure } from './erasure.js'
import type { Transformation } from './transformation.js'

/** The state store key kind for transformations. The byte after the key space selects a `Section`. */
export const TransformationKeyKind = { transformation: 0x78 } as const

export const Section = {
  /** Suffix: transformation number. Value: the finished transformation, as JSON. */
  ended: 1,
  /** Suffix: transformation number and token. Value: the replacement, as a staged event. */
  change: 2,
  /** No suffix. Value: a marker for the last compaction that this replica has finished. */
  erased: 3,
  /** Suffix: erasure number. Value: the `Erasure`, as JSON. */
  erasure: 4
} as const

/** The replacement for one stored event. */
export interface EventChange extends StagedEvent {
  readonly token: number
}

/** All changes from the start of a range up to the token `next` (exclusive). */
export interface ChangePage {
  readonly changes: readonly EventChange[]
  readonly next: number
}

const PAGE_CHANGES_MAX = 128
const PAGE_BYTES_MAX = 1024 * 1024

/**
 * Stores transformations and their changes. Each replica deletes a change from the state store as soon as its own files contain the change,
 * so the keys differ between replicas. Keys and files together yield the same events on every replica, and in a state transfer or backup.
 */
export class TransformationStore {
  constructor(private readonly context: Pick<StateServices, 'options' | 'overlay' | 'keySpace'>) {}

  putFinished(ended: Transformation): void {
    this.#putRecord(Section.ended, ended)
  }

  /** Returns up to `limit` transformations whose number is below `number`, newest first. */
  before(number: number, limit: number): Promise<Transformation[]> {
    return this.#recordsBefore(Section.ended, number, limit)
  }

  putErasure(erasure: Erasure): void {
    this.#putRecord(Section.erasure, erasure)
  }

  /** Returns up to `limit` erasures whose number is below `number`, newest first. */
  erasuresBefore(number: number, limit: number): Promise<Erasure[]> {
    return this.#recordsBefore(Section.erasure, number, limit)
  }

  putChanges(
    { number }: Transformation,
    tokens: readonly number[],
    events: readonly Buffer[],
    stamp?: string
  ): void {
    const bucket = this.#bucket(Section.change)
    for (const [i, token] of tokens.entries())
      this.context.overlay.put(
        bucket,
        changeSuffix(number, token),
        encodeStaged({ event: events[i]!, stamp })
      )
  }

  /** Returns the first page of changes with `from` ≤ token < `to`. */
  async changes({ number, extent }: Transformation, from: number, to: number): Promise<ChangePage> {
    const limit = Math.min(PAGE_CHANGES_MAX, Math.ceil(PAGE_BYTES_MAX / extent.eventBytesMax))
    const range = { gte: changeSuffix(number, from), lt: changeSuffix(number, to), limit }
    const items = await this.context.overlay.range(this.#bucket(Section.change), range)
    const changes = items.map(({ suffix, value }) => ({
      token: decodeSortable(suffix, 8),
      ...decodeStaged(value)
    }))
    return { changes, next: changes.length < limit ? to : changes.at(-1)!.token + 1 }
  }

  /** Returns the number of the oldest transformation that still has stored changes. */
  async oldestWithChanges(): Promise<number | undefined> {
    const [first] = await this.context.overlay.range(this.#bucket(Section.change), { limit: 1 })
    return first && decodeSortable(first.suffix)
  }

  /** Deletes changes from the state store. A checkpoint must have flushed them first. */
  deleteChanges({ number }: Transformation, changes: readonly EventChange[]): Promise<void> {
    const bucket = this.#bucket(Section.change)
    const batch = this.context.options.store.batch()
    for (const { token } of changes) batch.delete(Buffer.concat([bucket, changeSuffix(number, token)]))
    return batch.write({ sync: false })
  }

  async hasErased(compaction: number): Promise<boolean> {
    const mark = await this.context.options.store.get(this.#bucket(Section.erased))
    return mark?.equals(this.#erasureMarker(compaction)) === true
  }

  putErased(compaction: number): Promise<void> {
    const { store } = this.context.options
    return writeKey(store, this.#bucket(Section.erased), this.#erasureMarker(compaction), { sync: true })
  }

  #putRecord(section: number, record: { readonly number: number }): void {
    const value = Buffer.from(JSON.stringify(record))
    this.context.overlay.put(this.#bucket(section), encodeSortable(record.number), value)
  }

  async #recordsBefore<Item>(section: number, number: number, limit: number): Promise<Item[]> {
    const range = { lt: encodeSortable(number), reverse: true, limit }
    const items = await this.context.overlay.range(this.#bucket(section), range)
    return items.map(({ value }) => JSON.parse(value.toString('utf8')) as Item)
  }

  /** The marker includes the journal ID. A state transfer copies the sender's marker, which must not be mistaken for this node's own. */
  #erasureMarker(compaction: number): Buffer {
    const { keySpace, options } = this.context
    return Buffer.from([compaction, keySpace, options.sequencer.recoveredLog?.identity].join())
  }

  #bucket(section: number): Buffer {
    const bucket = bucketForContext(TransformationKeyKind.transformation, this.context.keySpace)
    return Buffer.concat([bucket, Buffer.of(section)])
  }
}

function changeSuffix(number: number, token: number): Buffer {
  return Buffer.concat([encodeSortable(number), encodeSortable(token)])
}

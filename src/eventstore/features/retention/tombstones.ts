import { hash } from 'node:crypto'
import { ServerError } from '../../../wire/index.js'
import type { StateServices } from '../../core/feature.js'
import { type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import { bucketForContext } from '../../core/state/keys.js'
import type { Criteria, DeletedEventMatcher } from '../../core/tags/criteria.js'
import {
  AGGREGATE_TAG_KEY,
  decodeKeyField,
  encodeTerm,
  type Term,
  termKeyField
} from '../../core/tags/terms.js'

/**
 * Records that events with a given tag or name have been deleted.
 *
 * - `key`: the first 12 bytes of the SHA-256 of the tag value or name, followed by the tag key as encoded in a `Term`.
 * - `value`: the `u48` token of the last such event. For `AGGREGATE_TAG_KEY`, the aggregate type follows, encoded like a tag key.
 */
export interface Tombstone {
  readonly key: Buffer
  readonly value: Buffer
}

/** The state store key kind for tombstones. */
export const TOMBSTONE_KEY_KIND = 0x76

const HASH_BYTES = 12
const TOKEN_BYTES = 6
/** One more than the number of tag keys that an aggregate may have (see `findTagKeysByValue`). */
const KEYS_MAX = 1001

/** Creates the tombstone for a term. If the term's key is `AGGREGATE_TAG_KEY`, `typeTag` is the tag that holds the aggregate type. */
export function createTombstone(term: Term, token: number, typeTag?: Term): Tombstone {
  const value = Buffer.allocUnsafe(TOKEN_BYTES)
  value.writeUIntBE(token, 0, TOKEN_BYTES)
  return {
    key: keyOf(term),
    value:
      typeTag === undefined ? value : Buffer.concat([value, Buffer.from(termKeyField(typeTag), 'latin1')])
  }
}

/**
 * Stores and queries tombstones, which are replicated state. Without them, an entity whose events were deleted would look like an entity
 * that never had events.
 */
export class Tombstones implements DeletedEventMatcher {
  constructor(
    private readonly context: Pick<StateServices, 'segments' | 'overlay' | 'keySpace'>,
    private readonly retention: {
      readonly tombstonesWritten: number
      readonly tombstonesLostBefore: number
      readonly ignoresDeleted: boolean
    }
  ) {}

  get areRelevant(): boolean {
    const { tombstonesWritten, ignoresDeleted } = this.retention
    return tombstonesWritten > 0 && !ignoresDeleted
  }

  /** Stores a tombstone, which may be a view into a log entry. Call this only from `apply`. */
  put({ key, value }: Tombstone): void {
    this.context.overlay.put(...this.#locate(key), Buffer.from(value))
  }

  /**
   * Returns an upper bound on the token of the last matching deleted event, or undefined if there is no match at or after `from`. The bound
   * is exact if each criterion has a single term. A criterion with several terms matches even if those terms occurred on different events.
   * An event whose tombstones were lost matches every criterion.
   */
  async lastMatch(criteria: Criteria, from: number, slicer: TimeSlicer): Promise<number | undefined> {
    const { segments } = this.context
    if (from >= segments.firstToken || this.retention.ignoresDeleted) return undefined
    if (criteria.length === 0) return segments.firstToken - 1
    let last = this.retention.tombstonesLostBefore - 1
    try {
      for (const { tags, names } of this.areRelevant ? criteria : []) {
        let token = names.length === 0 ? Number.POSITIVE_INFINITY : -1
        for (const name of names) token = Math.max(token, await this.#lastToken(name, slicer))
        for (const tag of tags) if (token >= from) token = Math.min(token, await this.#lastToken(tag, slicer))
        last = Math.max(last, token)
      }
    } finally {
      slicer.release()
    }
    return last >= Math.max(from, 0) ? last : undefined
  }

  readError(subject: string, token: number): ServerError {
    return new ServerError(
      'AXONIQ-9000',
      `Retention has deleted events of ${subject}, up to position ${token}. Read from position ${token + 1} or from a snapshot. To skip deleted events, set event.deleted-events=ignore on the context`
    )
  }

  /** Returns the aggregate type of this aggregate's last deleted event. Considers only events appended through the aggregate API. */
  async aggregateType(id: Buffer): Promise<Buffer | undefined> {
    const value = this.areRelevant ? await this.#get(encodeTerm(id, AGGREGATE_TAG_KEY)) : undefined
    return value && decodeKeyField(value.toString('latin1', TOKEN_BYTES))
  }

  /** Returns the keys of the tags with this value on deleted events at or after `from`. Keys stored only as a hash are omitted. */
  async keysWithValue(value: Buffer, from: number): Promise<Buffer[]> {
    if (!this.areRelevant) return []
    const [bucket, prefix] = this.#locate(keyOf(encodeTerm(value)))
    // The range excludes the tombstone of an event name equal to `value`, which has no tag key. It also excludes hashed keys (0xff).
    const range = { gte: Buffer.of(...prefix, 0), lt: Buffer.of(...prefix, 0xff), limit: KEYS_MAX }
    return (await this.context.overlay.range(bucket, range))
      .filter(item => item.value.readUIntBE(0, TOKEN_BYTES) >= from)
      .flatMap(({ suffix }) => decodeKeyField(suffix.toString('latin1', prefix.length)) ?? [])
  }

  async #lastToken(term: Term, slicer: TimeSlicer): Promise<number> {
    if (slicer.spend(WorkCost.key)) await slicer.pause()
    return (await this.#get(term))?.readUIntBE(0, TOKEN_BYTES) ?? -1
  }

  #get(term: Term): Promise<Buffer | undefined> {
    return this.context.overlay.get(...this.#locate(keyOf(term)))
  }

  /** A range read scans all unflushed items in its bucket, so tombstones are spread over 256 buckets by the first byte of their hash. */
  #locate(key: Buffer): [bucket: Buffer, suffix: Buffer] {
    const bucket = bucketForContext(TOMBSTONE_KEY_KIND, this.context.keySpace)
    return [Buffer.concat([bucket, key.subarray(0, 1)]), key.subarray(1)]
  }
}

function keyOf(term: Term): Buffer {
  const bytes = Buffer.from(term, 'latin1')
  const keyAt = term.length - termKeyField(term).length
  const digest = hash('sha256', bytes.subarray(0, keyAt), 'buffer')
  return Buffer.concat([digest.subarray(0, HASH_BYTES), bytes.subarray(keyAt)])
}

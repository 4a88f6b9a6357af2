import { hash } from 'node:crypto'
import { ServerError } from '../../../wire/index.js'
import type { StateCore } from '../../core/feature.js'
import { Cost, type Pace } from '../../core/read/pace.js'
import { contextBucket } from '../../core/state/keys.js'
import type { Criteria, DeletedEvents } from '../../core/tags/criteria.js'
import { AGGREGATE_KEY, decodeKeyPiece, keyPiece, type Term, termOf } from '../../core/tags/terms.js'

/**
 * What remains of the deleted events with one tag or name.
 *
 * * `key`: 12 bytes of the SHA-256 of the tag's value or of the name, then the tag's key as in a `Term`.
 * * `value`: `u48` token of the last such event. Under `AGGREGATE_KEY`, the type of the aggregate follows, like the key of a `Term`.
 */
export interface Tombstone {
  readonly key: Buffer
  readonly value: Buffer
}

export const TOMBSTONE_KEY_KIND = 0x76

const HASH_BYTES = 12
const TOKEN_BYTES = 6
/** More keys than an aggregate may have (`tag-keys.ts`). */
const KEYS_MAX = 1001

/** `typeTag`: for a tag with `AGGREGATE_KEY`, the tag with the type of the aggregate. */
export function tombstoneOf(term: Term, token: number, typeTag?: Term): Tombstone {
  const value = Buffer.allocUnsafe(TOKEN_BYTES)
  value.writeUIntBE(token, 0, TOKEN_BYTES)
  return {
    key: keyOf(term),
    value: typeTag === undefined ? value : Buffer.concat([value, Buffer.from(keyPiece(typeTag), 'latin1')])
  }
}

/** Tells an entity whose events were deleted from one that never had any. Part of the replicated state. */
export class Tombstones implements DeletedEvents {
  constructor(
    private readonly context: Pick<StateCore, 'segments' | 'overlay' | 'keySpace'>,
    private readonly retention: {
      readonly tombstonesWritten: number
      readonly tombstonesLostBefore: number
      readonly ignoresDeleted: boolean
    }
  ) {}

  get areInForce(): boolean {
    const { tombstonesWritten, ignoresDeleted } = this.retention
    return tombstonesWritten > 0 && !ignoresDeleted
  }

  /** Only `apply` calls this. The tombstone may be a view of a log entry. */
  put({ key, value }: Tombstone): void {
    this.context.overlay.put(...this.#locate(key), Buffer.from(value))
  }

  /**
   * Undefined if no deleted event at or after `from` has matched. Otherwise a token after which none has. It is that of the last match
   * if each criterion has one term. Several terms count as a match even if they were on different events. Every event whose
   * tombstones are lost counts as a match.
   */
  async lastMatch(criteria: Criteria, from: number, pace: Pace): Promise<number | undefined> {
    const { segments } = this.context
    if (from >= segments.firstToken || this.retention.ignoresDeleted) return undefined
    if (criteria.length === 0) return segments.firstToken - 1
    let last = this.retention.tombstonesLostBefore - 1
    try {
      for (const { tags, names } of this.areInForce ? criteria : []) {
        let token = names.length === 0 ? Number.POSITIVE_INFINITY : -1
        for (const name of names) token = Math.max(token, await this.#lastToken(name, pace))
        for (const tag of tags) if (token >= from) token = Math.min(token, await this.#lastToken(tag, pace))
        last = Math.max(last, token)
      }
    } finally {
      pace.release()
    }
    return last >= Math.max(from, 0) ? last : undefined
  }

  readError(subject: string, token: number): ServerError {
    return new ServerError(
      'AXONIQ-9000',
      `Retention has deleted events of ${subject}, up to position ${token}: read from position ${token + 1}, or from a snapshot. To read without them, set event.deleted-events=ignore on the context`
    )
  }

  /** The type that the last deleted event from an aggregate call stated for this aggregate. */
  async aggregateType(id: Buffer): Promise<Buffer | undefined> {
    const value = this.areInForce ? await this.#get(termOf(id, AGGREGATE_KEY)) : undefined
    return value && decodeKeyPiece(value.toString('latin1', TOKEN_BYTES))
  }

  /** The keys of the tags with this value on deleted events at or after `from`, without keys that a `Term` only has the hash of. */
  async keysWithValue(value: Buffer, from: number): Promise<Buffer[]> {
    if (!this.areInForce) return []
    const [bucket, prefix] = this.#locate(keyOf(termOf(value)))
    // The name with the same text has no key. A key begins with its length, or with 0xff if it is hashed.
    const range = { gte: Buffer.of(...prefix, 0), lt: Buffer.of(...prefix, 0xff), limit: KEYS_MAX }
    return (await this.context.overlay.range(bucket, range))
      .filter(item => item.value.readUIntBE(0, TOKEN_BYTES) >= from)
      .flatMap(({ suffix }) => decodeKeyPiece(suffix.toString('latin1', prefix.length)) ?? [])
  }

  async #lastToken(term: Term, pace: Pace): Promise<number> {
    if (pace.spend(Cost.key)) await pace.pause()
    return (await this.#get(term))?.readUIntBE(0, TOKEN_BYTES) ?? -1
  }

  #get(term: Term): Promise<Buffer | undefined> {
    return this.context.overlay.get(...this.#locate(keyOf(term)))
  }

  /** A range read visits all unwritten items of its bucket, so the first byte of the hash spreads them over 256 buckets. */
  #locate(key: Buffer): [bucket: Buffer, suffix: Buffer] {
    const bucket = contextBucket(TOMBSTONE_KEY_KIND, this.context.keySpace)
    return [Buffer.concat([bucket, key.subarray(0, 1)]), key.subarray(1)]
  }
}

function keyOf(term: Term): Buffer {
  const bytes = Buffer.from(term, 'latin1')
  const keyAt = term.length - keyPiece(term).length
  const digest = hash('sha256', bytes.subarray(0, keyAt), 'buffer')
  return Buffer.concat([digest.subarray(0, HASH_BYTES), bytes.subarray(keyAt)])
}

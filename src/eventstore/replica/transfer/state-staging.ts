import assert from 'node:assert'
import { retainableSlice } from '../../../kernel/index.js'
import type { KeyValueStore } from '../../../storage/index.js'
import { decodeKeyValues, toAbsoluteKey } from '../../core/state/key-values.js'
import { bucketForContext, prefixEnd } from '../../core/state/keys.js'
import { purgeRange } from '../../core/state/purge.js'
import type { RangeChunk } from './chunks.js'
import { isLastKeyRange, rangeDigest } from './key-space-scan.js'
import type { KeyRangeDigest } from './manifest.js'

const START = Buffer.alloc(0)
const ZERO = Buffer.alloc(1)

/** Stages the keys of an incoming state in the context's unused key space. */
export class StateStaging {
  /** The ranges that this transfer has received or reused, in key order. */
  #done: KeyRangeDigest[] = []
  /** The ranges that earlier attempts received, in key order. */
  #earlier: KeyRangeDigest[] = []
  #nextEarlier = 0
  #at: Buffer = START
  #fragments: Buffer[] = []
  #complete = false

  constructor(
    private readonly store: KeyValueStore,
    private readonly keyKinds: readonly number[],
    readonly keySpace: number,
    private readonly purge: (keySpace: number) => Promise<void>
  ) {}

  /** Whether the last range has been received. */
  get complete(): boolean {
    return this.#complete
  }

  /** Starts a transfer, and returns the ranges from earlier attempts whose keys are still staged. */
  async begin(): Promise<readonly KeyRangeDigest[]> {
    this.#earlier = [...this.#done, ...this.#earlier.slice(this.#nextEarlier)]
    this.#nextEarlier = 0
    this.#done = []
    this.#at = START
    this.#fragments = []
    this.#complete = false
    if (this.#earlier.length === 0) await this.purge(this.keySpace)
    return this.#earlier
  }

  async write(chunk: RangeChunk): Promise<void> {
    assert(!this.#complete, 'no chunk may follow the last range')
    // This key is kept until the transfer ends. As a slice of the chunk, it would pin the whole chunk.
    const end = retainableSlice(chunk.end)
    if (chunk.isUnchanged) this.#reuse(end)
    else {
      this.#fragments.push(Buffer.from(chunk.items))
      if (chunk.hasMore) return
      const items = Buffer.concat(this.#fragments)
      this.#fragments = []
      await this.#replace(end, items)
    }
    this.#at = end
    this.#complete = isLastKeyRange(end)
  }

  #reuse(end: Buffer): void {
    const range = this.#earlier[this.#nextEarlier++]
    assert(range, 'a range can be reused only if it was received earlier')
    assert(range.start.equals(this.#at) && range.end.equals(end), 'ranges must be reused in order')
    this.#done.push(range)
  }

  async #replace(end: Buffer, items: Buffer): Promise<void> {
    const start = this.#at
    if (this.#earlier.length > 0) await this.#removeEarlier(start, end)
    const batch = this.store.batch()
    for (const [key, value] of decodeKeyValues(items)) batch.put(toAbsoluteKey(key, this.keySpace), value)
    if (batch.length === 0) batch.discard()
    else await batch.write({ sync: false })
    this.#done.push({ start, end, digest: rangeDigest(items) })
  }

  /** Deletes all previously staged keys in `(start, end]`, even those of ranges that an interrupted attempt only partly replaced. */
  async #removeEarlier(start: Buffer, end: Buffer): Promise<void> {
    while (this.#nextEarlier < this.#earlier.length && !isAbove(this.#earlier[this.#nextEarlier]!, end))
      this.#nextEarlier++
    for (const kind of this.keyKinds) {
      const bucket = bucketForContext(kind, this.keySpace)
      const startsAbove = start.length > 0 && start[0]! > kind
      const endsBelow = !isLastKeyRange(end) && end[0]! < kind
      if (startsAbove || endsBelow) continue
      const gte = start[0] === kind ? this.#after(start) : bucket
      await purgeRange(this.store, { gte, lt: end[0] === kind ? this.#after(end) : prefixEnd(bucket) })
    }
  }

  #after(relative: Buffer): Buffer {
    return Buffer.concat([toAbsoluteKey(relative, this.keySpace), ZERO])
  }
}

function isAbove(range: KeyRangeDigest, end: Buffer): boolean {
  return !isLastKeyRange(end) && range.start.compare(end) >= 0
}

import type { GroupPosition } from '../../../consensus/index.js'
import type { SegmentSummary } from '../../../storage/index.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import { encodeKeyValue, toRelativeKey } from '../../core/state/key-values.js'
import type { PortableCheckpoint, StateSchema } from '../../core/state-schema.js'

/** A context as of one checkpoint. Its files may grow, but the bytes within the recorded lengths do not change. */
export interface PinnedContext {
  readonly group: number
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  readonly keySpace: number
  /** The sealed segments in token order, followed by the active segment. */
  readonly segments: readonly PinnedSegment[]
  /** Prevents retention from deleting the files, and returns a function that releases them. Must be called in the same tick as `pin`. */
  readonly hold: () => () => void
}

/** One event file of a pinned context. */
export interface PinnedSegment {
  readonly path: string
  readonly summary: SegmentSummary
  /** Streams the segment from another node, starting at byte `from`. Set only if the local file is a stub. */
  readonly fetch?: (from: number) => AsyncIterable<Buffer>
  /** Returns false while the file is known to be corrupt. */
  readonly isIntact: () => boolean
  /** Verifies the whole file and, if it is corrupt, waits for the repair. */
  readonly verify: () => Promise<'intact' | 'repaired' | 'corrupt'>
}

/** A batch of one context's keys and values, encoded with `encodeKeyValue`. */
export interface KeyValueChunk {
  readonly group: number
  readonly items: Buffer
}

const CHUNK_BYTES = 2 * 1024 * 1024
const KEYS_PER_PAUSE = 512

/** A consistent view of several contexts as of one checkpoint, unaffected by later appends. The caller must close it. */
export class PinnedState {
  readonly #iterator: AsyncIterator<readonly [key: Buffer, value: Buffer]>
  readonly #keyKinds: readonly number[]
  readonly #releases: readonly (() => void)[]

  /**
   * Must not run concurrently with a checkpoint. All contexts share one iterator, because a node can have more contexts than the state
   * store allows open iterators.
   */
  constructor(
    { store, schema }: Pick<CoreDeps, 'store'> & { readonly schema: Pick<StateSchema, 'keyKinds'> },
    readonly contexts: readonly PinnedContext[],
    private readonly onClose: () => void
  ) {
    this.#keyKinds = schema.keyKinds
    const range = { gte: Buffer.of(this.#keyKinds[0]!), lt: Buffer.of(this.#keyKinds.at(-1)! + 1) }
    this.#iterator = store.iterate(range)[Symbol.asyncIterator]()
    this.#releases = contexts.map(({ hold }) => hold())
  }

  /** Yields the keys of all pinned contexts, and awaits `pause` after every few milliseconds of work. Can be iterated only once. */
  async *keys(pause: () => Promise<void>): AsyncGenerator<KeyValueChunk> {
    const groups = new Map(this.contexts.map(({ keySpace, group }) => [keySpace, group]))
    // Keeping each item until its chunk is complete would fill the old generation with small buffers.
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
    let chunk = { group: 0, bytes: 0 }
    const finish = (...last: Buffer[]): KeyValueChunk => {
      const { group, bytes } = chunk
      chunk = { group, bytes: 0 }
      return { group, items: Buffer.concat([buffer.subarray(0, bytes), ...last]) }
    }
    let count = 0
    for await (const [key, value] of { [Symbol.asyncIterator]: () => this.#iterator }) {
      if (++count % KEYS_PER_PAUSE === 0) await pause()
      const group = this.#keyKinds.includes(key[0]!) ? groups.get(key.readUInt32BE(1)) : undefined
      if (group === undefined) continue
      if (group !== chunk.group && chunk.bytes > 0) yield finish()
      chunk.group = group
      const item = encodeKeyValue(toRelativeKey(key), value)
      if (chunk.bytes + item.length >= CHUNK_BYTES) yield finish(item)
      else chunk.bytes += item.copy(buffer, chunk.bytes)
    }
    if (chunk.bytes > 0) yield finish()
  }

  async close(): Promise<void> {
    for (const release of this.#releases) release()
    this.onClose()
    await this.#iterator.return?.()
  }
}

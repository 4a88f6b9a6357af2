import type { GroupPosition } from '../../../consensus/index.js'
import type { SegmentSummary } from '../../../storage/index.js'
import type { CorePorts } from '../event-store-options.js'
import type { PortableCheckpoint } from '../state-schema.js'
import { encodeItem } from '../transfer/pieces.js'
import { relativeKey } from '../transfer/state-walk.js'

/** A context at a checkpoint. The files only grow after the lengths that are named here. */
export interface PinnedContext {
  readonly group: number
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  readonly keySpace: number
  /** Full segments in order, then the active one. */
  readonly segments: readonly PinnedSegment[]
  /** Keeps retention from the files until the returned function is called. Must be called in the same turn as the pin. */
  readonly hold: () => () => void
}

export interface PinnedSegment {
  readonly path: string
  readonly summary: SegmentSummary
  /** Set if the file is a stub. Gives the bytes of the segment from another node, from this position on. */
  readonly fetch?: (from: number) => AsyncIterable<Buffer>
  /** False while the file is known to be corrupt. */
  readonly isIntact: () => boolean
  /** Reads the whole file, and waits for its repair if it is corrupt. */
  readonly verify: () => Promise<'intact' | 'repaired' | 'corrupt'>
}

/** Keys of one context with their values, encoded as in a transfer. */
export interface KeyChunk {
  readonly group: number
  readonly items: Buffer
}

const CHUNK_BYTES = 2 * 1024 * 1024
const KEYS_PER_PAUSE = 512

/** Contexts as they were at one checkpoint of the node, while appends go on. Must be closed. */
export class PinnedState {
  readonly #iterator: AsyncIterator<readonly [key: Buffer, value: Buffer]>
  readonly #keyKinds: readonly number[]
  readonly #releases: readonly (() => void)[]

  /** Must run between two checkpoints. One iterator serves all contexts, because a store allows fewer iterators than contexts. */
  constructor(
    { store, schema }: Pick<CorePorts, 'store' | 'schema'>,
    readonly contexts: readonly PinnedContext[],
    private readonly onClose: () => void
  ) {
    this.#keyKinds = schema.keyKinds
    const range = { gte: Buffer.of(this.#keyKinds[0]!), lt: Buffer.of(this.#keyKinds.at(-1)! + 1) }
    this.#iterator = store.iterate(range)[Symbol.asyncIterator]()
    this.#releases = contexts.map(({ hold }) => hold())
  }

  /** The keys of all contexts. Can be read once. `pause` is awaited every few milliseconds of work. */
  async *keys(pause: () => Promise<void>): AsyncGenerator<KeyChunk> {
    const groups = new Map(this.contexts.map(({ keySpace, group }) => [keySpace, group]))
    let chunk = { group: 0, items: [] as Buffer[], bytes: 0 }
    let count = 0
    for await (const [key, value] of { [Symbol.asyncIterator]: () => this.#iterator }) {
      if (++count % KEYS_PER_PAUSE === 0) await pause()
      const group = this.#keyKinds.includes(key[0]!) ? groups.get(key.readUInt32BE(1)) : undefined
      if (group === undefined) continue
      if (group !== chunk.group || chunk.bytes >= CHUNK_BYTES) {
        if (chunk.bytes > 0) yield { group: chunk.group, items: Buffer.concat(chunk.items) }
        chunk = { group, items: [], bytes: 0 }
      }
      const item = encodeItem(relativeKey(key), value)
      chunk.items.push(item)
      chunk.bytes += item.length
    }
    if (chunk.bytes > 0) yield { group: chunk.group, items: Buffer.concat(chunk.items) }
  }

  async close(): Promise<void> {
    for (const release of this.#releases) release()
    this.onClose()
    await this.#iterator.return?.()
  }
}

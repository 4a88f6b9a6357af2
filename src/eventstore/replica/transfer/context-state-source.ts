import type { GroupPosition, StateSource } from '../../../consensus/index.js'
import { withTimeout } from '../../../kernel/index.js'
import { openIfExists } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import type { PinnedContext, PinnedSegment } from '../backup/pinned-state.js'
import { encodeChunk } from './chunks.js'
import { KeySpaceScan } from './key-space-scan.js'
import { decodeInventory, encodeManifest, MANIFEST_FORMAT } from './manifest.js'

const CHUNK_BYTES = 512 * 1024
/** Maximum wait for a file to be verified. The sender is silent meanwhile, so this must stay well below the receiver's timeout. */
const VERIFY_MS_MAX = 5000

/**
 * Sends a context's state, as of its latest checkpoint, to a peer. Appends and later checkpoints do not affect the transfer: files change
 * only beyond the lengths in the manifest, and the iterators read a snapshot of the keys.
 */
export class ContextStateSource implements StateSource {
  readonly position: GroupPosition
  readonly manifest: Buffer
  readonly #scan: KeySpaceScan
  readonly #releaseFiles: () => void
  #released = false

  /** Must run inside `Checkpointer.runExclusive`, in the same event loop tick as the `pin` that returned `pinned`. */
  constructor(
    private readonly options: ContextOptions,
    private readonly pinned: PinnedContext,
    private readonly onRelease: () => void
  ) {
    const { contextId, store, schema } = options
    const { checkpoint, keySpace, segments } = pinned
    this.#scan = new KeySpaceScan(store, schema.keyKinds, keySpace)
    this.#releaseFiles = pinned.hold()
    this.position = pinned.position
    this.manifest = encodeManifest({
      format: MANIFEST_FORMAT,
      contextId,
      segments: segments.map(({ summary }) => summary),
      dropped: segments.filter(({ fetch }) => fetch !== undefined).map(({ summary }) => summary.segment),
      ...schema.savedFeatures(checkpoint)
    })
  }

  async *chunks(have: Buffer): AsyncGenerator<Buffer> {
    const { segments } = this.pinned
    const inventory = decodeInventory(have)
    if (inventory.segments.length !== segments.length)
      throw new ServerError(
        'AXONIQ-2200',
        `A peer's inventory lists ${inventory.segments.length} event segments, but the offered state has ${segments.length}`
      )
    for (const [manifestIndex, segment] of segments.entries())
      yield* this.#chunks(manifestIndex, segment, inventory.segments[manifestIndex]!)
    this.#assertPinned()
    for await (const chunk of this.#scan.chunks(inventory.ranges)) {
      this.#assertPinned()
      yield encodeChunk(chunk)
    }
  }

  release(): void {
    if (this.#released) return
    this.#released = true
    // Closing fails only if the iterators or the store are already closed, in which case there is nothing to release.
    this.#scan.close().catch(() => {})
    this.#releaseFiles()
    this.onRelease()
  }

  async *#chunks(manifestIndex: number, segment: PinnedSegment, from: number): AsyncGenerator<Buffer> {
    const { path, fetch, summary } = segment
    if (from >= summary.fileLength) return
    if (fetch !== undefined) return yield* this.#relay(manifestIndex, from, fetch(from))
    await this.#awaitIntact(segment)
    const file = await openIfExists(this.options.fs, path)
    if (file === undefined) throw deletedError(path)
    try {
      for (let offset = from; offset < summary.fileLength;) {
        this.#assertPinned()
        const bytes = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, summary.fileLength - offset))
        const count = await this.options.readSlots.run(() => file.read(bytes, offset))
        if (count < bytes.length) throw deletedError(path)
        yield encodeChunk({ kind: 'segment', manifestIndex, offset, bytes })
        offset += count
      }
    } finally {
      await file.close()
    }
  }

  /**
   * Verifies a file, but waits at most `VERIFY_MS_MAX` for the result. This is safe because the receiver verifies each file too. If the
   * check finds corruption later, the next transfer attempt sees that result.
   */
  async #awaitIntact({ verify, isIntact, path }: PinnedSegment): Promise<void> {
    await withTimeout({ clock: this.options.clock, timeoutMs: VERIFY_MS_MAX }, () => verify().catch(() => {}))
    if (isIntact()) return
    throw new ServerError(
      'AXONIQ-9000',
      `Event segment ${path} is corrupt, and cannot be sent to a peer until it is repaired. See "myelin status"`
    )
  }

  async *#relay(manifestIndex: number, from: number, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let offset = from
    for await (const bytes of chunks) {
      this.#assertPinned()
      yield encodeChunk({ kind: 'segment', manifestIndex, offset, bytes })
      offset += bytes.length
    }
  }

  #assertPinned(): void {
    if (this.#released)
      throw new ServerError(
        'AXONIQ-9500',
        `The transfer of the state in ${this.options.directory} has already ended`
      )
  }
}

function deletedError(path: string): ServerError {
  return new ServerError(
    'AXONIQ-9000',
    `Event segment ${path} was deleted while it was being sent to a peer; the transfer will restart with the remaining segments`
  )
}

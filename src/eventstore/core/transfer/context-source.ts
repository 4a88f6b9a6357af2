import { join } from 'node:path'
import type { GroupPosition, StateSource } from '../../../consensus/index.js'
import { type Clock, withTimeout } from '../../../kernel/index.js'
import {
  openIfExists,
  type ReadCache,
  type SegmentDirectory,
  type SegmentSummary,
  segmentFileName
} from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { PinnedSegment } from '../backup/pinned-state.js'
import { encodeChunk } from './chunks.js'
import type { KeySpaceScan } from './key-space-scan.js'
import { decodeInventory, encodeManifest, type TransferManifest } from './manifest.js'

export interface ContextSourceOptions extends SegmentDirectory {
  readonly position: GroupPosition
  readonly manifest: TransferManifest
  /** The pinned segments, in manifest order. */
  readonly pinned: readonly PinnedSegment[]
  /** Reads the keys of the state as of `position`. */
  readonly scan: KeySpaceScan
  readonly slots: ReadCache['limiter']
  readonly clock: Clock
  readonly onRelease: () => void
}

const CHUNK_BYTES = 512 * 1024
/** Well below the receiver's timeout for a silent sender. */
const VERIFY_MS_MAX = 5000

/**
 * Sends a context's state, as of its latest checkpoint, to a peer. Appends and later checkpoints do not affect it: files change only beyond
 * the lengths in the manifest, and the iterators read a snapshot of the keys.
 */
export class ContextSource implements StateSource {
  readonly position: GroupPosition
  readonly manifest: Buffer
  #released = false

  constructor(private readonly options: ContextSourceOptions) {
    this.position = options.position
    this.manifest = encodeManifest(options.manifest)
  }

  async *chunks(have: Buffer): AsyncGenerator<Buffer> {
    const { segments } = this.options.manifest
    const inventory = decodeInventory(have)
    if (inventory.segments.length !== segments.length)
      throw new ServerError(
        'AXONIQ-2200',
        `A peer reported on ${inventory.segments.length} event segments, but the offered state has ${segments.length}`
      )
    for (const [manifestIndex, segment] of segments.entries())
      yield* this.#chunks(manifestIndex, segment, inventory.segments[manifestIndex]!)
    this.#assertPinned()
    for await (const chunk of this.options.scan.chunks(inventory.ranges)) {
      this.#assertPinned()
      yield encodeChunk(chunk)
    }
  }

  release(): void {
    if (this.#released) return
    this.#released = true
    // Closing fails only if the iterators or the store are already closed, in which case there is nothing to release.
    this.options.scan.close().catch(() => {})
    this.options.onRelease()
  }

  async *#chunks(manifestIndex: number, segment: SegmentSummary, from: number): AsyncGenerator<Buffer> {
    if (from >= segment.fileLength) return
    const { fetch } = this.options.pinned[manifestIndex]!
    if (fetch !== undefined) return yield* this.#relay(manifestIndex, from, fetch(from))
    await this.#awaitIntact(this.options.pinned[manifestIndex]!)
    const file = await this.#open(segment)
    try {
      for (let offset = from; offset < segment.fileLength; ) {
        this.#assertPinned()
        const bytes = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, segment.fileLength - offset))
        const count = await this.options.slots.run(() => file.read(bytes, offset))
        if (count < bytes.length) throw this.#deletedError(segment)
        yield encodeChunk({ kind: 'segment', manifestIndex, offset, bytes })
        offset += count
      }
    } finally {
      await file.close()
    }
  }

  /**
   * Verifies a file, but does not wait for a slow check. The receiver verifies each file too, and the next attempt will know of any
   * corruption.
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

  async #open(segment: SegmentSummary) {
    const file = await openIfExists(this.options.fs, this.#path(segment))
    if (file === undefined) throw this.#deletedError(segment)
    return file
  }

  #deletedError(segment: SegmentSummary): ServerError {
    return new ServerError(
      'AXONIQ-9000',
      `Event segment ${this.#path(segment)} was deleted while it was being sent to a peer; the transfer will restart with the remaining segments`
    )
  }

  #path({ segment }: SegmentSummary): string {
    return join(this.options.directory, segmentFileName(segment, this.options.suffix))
  }

  #assertPinned(): void {
    if (this.#released)
      throw new ServerError('AXONIQ-9500', `The state in ${this.options.directory} is no longer being sent`)
  }
}

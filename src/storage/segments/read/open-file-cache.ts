import assert from 'node:assert'
import type { OpenFile } from '../../file-system.js'
import { TRAILER_BYTES } from '../format/segment-footer.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import { decodeTrailerSummary, isSameSegment, summarizeSegment } from '../segment-summary.js'

interface Entry {
  readonly opening: Promise<OpenFile>
  file: OpenFile | undefined
  users: number
  onIdle: (() => void) | undefined
}

/** A process-wide LRU cache of the segment files that are open for reading. */
export class OpenFileCache {
  readonly #entries = new Map<Segment, Entry>()

  constructor(readonly openMax: number) {}

  get open(): number {
    return this.#entries.size
  }

  async read(segment: Segment, target: Buffer, position: number): Promise<number> {
    const entry = await this.#acquire(segment)
    try {
      const file = entry.file ?? (await entry.opening)
      const count = await file.read(target, position)
      // If the open file is overwritten with an older version, the descriptor stays valid. Reads would then return erased content.
      if (segment.version > 0) await requireOwnTrailer(segment, file)
      return count
    } finally {
      if (--entry.users === 0) entry.onIdle?.()
    }
  }

  /** Reads synchronously. Returns undefined if the file is not open yet, or needs the trailer check in `read`. */
  readNow(segment: Segment, target: Buffer, position: number): number | undefined {
    if (segment.version > 0) return undefined
    return this.#entries.get(segment)?.file?.readNow(target, position)
  }

  /** Closes the file once its in-flight reads have completed. */
  async close(segment: Segment): Promise<void> {
    assert(
      segment.closed || segment.isOffloaded,
      'a segment must be marked closed or offloaded before its file is closed'
    )
    await this.reopen(segment)
  }

  /** Closes the file once its in-flight reads have completed, so that the next read reopens it. */
  async reopen(segment: Segment): Promise<void> {
    const entry = this.#entries.get(segment)
    if (entry === undefined) return
    this.#entries.delete(segment)
    if (entry.users > 0) await new Promise<void>(resolve => (entry.onIdle = resolve))
    await entry.file?.close()
  }

  async #acquire(segment: Segment): Promise<Entry> {
    const known = this.#entries.get(segment)
    if (known === undefined) await this.#evictIdle()
    assert(!segment.closed, 'the event segments are closed')
    assert(!segment.isOffloaded, 'a stub must not be read as a segment')
    const entry = this.#entries.get(segment) ?? this.#open(segment)
    entry.users++
    this.#entries.delete(segment)
    this.#entries.set(segment, entry)
    return entry
  }

  #open(segment: Segment): Entry {
    const entry: Entry = {
      opening: openOwnFile(segment),
      file: undefined,
      users: 0,
      onIdle: undefined
    }
    entry.opening.then(
      file => {
        entry.file = file
      },
      () => this.#entries.delete(segment)
    )
    return entry
  }

  async #evictIdle(): Promise<void> {
    for (const [segment, entry] of this.#entries) {
      if (this.#entries.size < this.openMax) return
      if (entry.users > 0 || entry.file === undefined) continue
      this.#entries.delete(segment)
      await entry.file.close()
    }
  }
}

async function openOwnFile(segment: Segment): Promise<OpenFile> {
  const file = await segment.fs.open(segment.path, 'read')
  try {
    await requireOwnTrailer(segment, file)
    return file
  } catch (error) {
    await file.close()
    throw error
  }
}

/** Detects a file that was swapped after startup. Only the trailer reveals this: an outdated or foreign file has valid event checksums. */
async function requireOwnTrailer(segment: Segment, file: OpenFile): Promise<void> {
  const expected =
    segment.sealed && segment.written === segment.fileLength ? summarizeSegment(segment) : undefined
  if (expected === undefined || segment.corruption !== undefined) return
  const bytes = Buffer.alloc(TRAILER_BYTES)
  await file.read(bytes, expected.fileLength - TRAILER_BYTES)
  const found = decodeTrailerSummary(bytes, expected.fileLength)
  if (found === undefined || !isSameSegment(found, expected))
    throw corruptSegmentError(segment.path, expected.dataLength, 'its footer is not the expected one')
}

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
  lastUse: number
  onIdle: (() => void) | undefined
}

/** A process-wide LRU cache of the segment files that are open for reading. */
export class OpenFileCache {
  readonly #entries = new Map<Segment, Entry>()
  /** The number of entries that have users. */
  #pinned = 0
  #uses = 0

  constructor(readonly openMax: number) {}

  get open(): number {
    return this.#entries.size
  }

  /** Whether as many files are in use as may be open. Further files are opened regardless, so a read should then use only one. */
  get isFullyPinned(): boolean {
    return this.#pinned >= this.openMax
  }

  isOpen(segment: Segment): boolean {
    return this.#entries.get(segment)?.file !== undefined
  }

  read(segment: Segment, target: Buffer, position: number): Promise<number> {
    return this.pin([segment], ([file]) => file!.read(target, position))
  }

  /** Keeps the files of these segments open while `read` runs. Nothing can offload, replace or remove them until it has finished. */
  async pin<T>(segments: readonly Segment[], read: (files: OpenFile[]) => Promise<T>): Promise<T> {
    const entries: Entry[] = []
    try {
      const files: OpenFile[] = []
      for (const segment of segments) {
        if (!this.#entries.has(segment)) await this.#evictIdle()
        const entry = this.#acquire(segment)
        entries.push(entry)
        files.push(entry.file ?? (await entry.opening))
      }
      const result = await read(files)
      // If the open file is overwritten with an older version, the descriptor stays valid. Reads would then return erased content.
      for (const [i, segment] of segments.entries())
        if (segment.version > 0) await requireOwnTrailer(segment, files[i]!)
      return result
    } finally {
      for (const entry of entries) this.#release(entry)
    }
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

  #acquire(segment: Segment): Entry {
    assert(!segment.closed, 'the event segments are closed')
    assert(!segment.isOffloaded, 'a stub must not be read as a segment')
    const entry = this.#entries.get(segment) ?? this.#open(segment)
    if (entry.users++ === 0) this.#pinned++
    entry.lastUse = ++this.#uses
    this.#entries.set(segment, entry)
    return entry
  }

  #release(entry: Entry): void {
    if (--entry.users > 0) return
    this.#pinned--
    entry.onIdle?.()
  }

  #open(segment: Segment): Entry {
    const entry: Entry = {
      opening: openOwnFile(segment),
      file: undefined,
      users: 0,
      lastUse: 0,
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
    for (const [segment, entry] of [...this.#entries].sort(([, a], [, b]) => a.lastUse - b.lastUse)) {
      if (this.#entries.size < this.openMax) return
      if (entry.users > 0 || entry.file === undefined || this.#entries.get(segment) !== entry) continue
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

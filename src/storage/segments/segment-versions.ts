import assert from 'node:assert'
import { replaceEventFile } from '../gate.js'
import type { EventSource } from './event-cursor.js'
import type { Segment } from './segment.js'
import { newSegment, type SegmentFilesOptions } from './segment-recovery.js'
import { quarantineIfForeign, type RebuildOptions, rebuildSegment } from './segment-repair.js'
import { type RewriteOptions, SegmentRewrite } from './segment-rewrite.js'
import { scanSealed } from './segment-scan.js'
import { writeStub } from './segment-stub.js'
import type { Corrections, SegmentSummary, TransactionVisitor } from './types.js'

/**
 * What transformations do with full, synced segments. A new version takes the place of the old one durably, and completely or not at all.
 * Tokens and positions stay valid, and running reads go on. The caller makes one change at a time, and keeps retention off the files.
 */
export class SegmentVersions {
  constructor(
    private readonly options: SegmentFilesOptions,
    private readonly source: EventSource,
    private readonly onCorruptReplaced: () => void
  ) {}

  /** From now on, cursors and reads by position give the corrected events. */
  correctWith(corrections: Corrections): void {
    this.source.corrections = corrections
  }

  /** Writes the next version of a segment to another file. The returned function puts it in place of the old one. */
  async rewrite(segment: number, options: RewriteOptions): Promise<() => Promise<void>> {
    const old = this.source.segments.ofToken(segment)
    assert(old.sealed && old.writer === undefined, 'only a full, synced segment is rewritten')
    const next = newSegment(this.options, segment)
    await new SegmentRewrite(this.source.blocks, old, next).write(options)
    return () => this.#replace(old, next, options.path)
  }

  /** Assembles a full segment from the records of several sources, in another file. `replace` puts that in place of the present one. */
  async rebuild(options: RebuildOptions): Promise<{ summary: SegmentSummary; replace: () => Promise<void> }> {
    const old = this.source.segments.ofToken(options.wanted.segment)
    assert(old.sealed && old.writer === undefined, 'only a full, synced segment is rebuilt')
    assert(old.nextToken === options.wanted.nextToken, 'a rebuilt segment has the same tokens')
    const summary = await rebuildSegment(this.options.fs, {
      ...options,
      check: () => this.source.blocks.closing.signal.throwIfAborted()
    })
    const next = newSegment(this.options, summary.segment)
    next.adopt(summary)
    const replace = async () => {
      await quarantineIfForeign(this.options, { from: options.path, path: old.path })
      await this.#replace(old, next, options.path)
    }
    return { summary, replace }
  }

  /** Lets a dropped segment stand for the version that another node has written. The new stub is first written to `path`. */
  async adopt(summary: SegmentSummary, path: string): Promise<void> {
    const old = this.source.segments.ofToken(summary.segment)
    assert(old.isDropped && old.nextToken === summary.nextToken, 'only a stub gives way to a stub')
    await writeStub(this.options.fs, path, summary)
    await this.#replace(old, this.#stubOf(summary), path)
  }

  /** Reads and verifies a file that other nodes have, record by record. It need not be the one that the stub here stands for. */
  async scanElsewhere(summary: SegmentSummary, visit: TransactionVisitor): Promise<void> {
    const stub = this.#stubOf(summary)
    await scanSealed(stub, this.source.blocks, visit).finally(() => this.options.cache.forget(stub.cacheId))
  }

  #stubOf(summary: SegmentSummary): Segment {
    const stub = newSegment(this.options, summary.segment)
    stub.isDropped = true
    stub.adopt(summary)
    return stub
  }

  async #replace(old: Segment, next: Segment, path: string): Promise<void> {
    if (old.closed) throw new Error(`${old.path} was replaced or deleted meanwhile`)
    next.written = next.fileLength
    next.index = undefined
    next.recentFrom = Number.POSITIVE_INFINITY
    old.replacement = this.#exchange(old, next, path)
    await old.replacement
    await this.options.fs.syncDirectory(this.options.directory)
  }

  /** The old segment is closed first, so that it never reads the new file. */
  async #exchange(old: Segment, next: Segment, path: string): Promise<void> {
    const { fs, cache } = this.options
    old.closed = true
    try {
      await old.patched
      await cache.files.close(old)
      await replaceEventFile(fs, { from: path, path: next.path }, { kind: 'successor' })
    } catch (error) {
      old.closed = false
      old.replacement = undefined
      throw error
    }
    cache.forget(old.cacheId)
    this.source.segments.replace(old, next)
    this.source.tail.trim(0, next.nextToken)
    if (old.corruption !== undefined) this.onCorruptReplaced()
  }
}

import assert from 'node:assert'
import { replaceEventFile } from '../gate.js'
import type { EventSource } from './event-cursor.js'
import type { Segment } from './segment.js'
import { newSegment, type SegmentFilesOptions } from './segment-recovery.js'
import { type RewriteOptions, SegmentRewrite } from './segment-rewrite.js'
import { writeStub } from './segment-stub.js'
import type { Corrections, SegmentSummary } from './types.js'

/**
 * What transformations do with full, synced segments. A new version takes the place of the old one durably, and completely or not at all.
 * Tokens and positions stay valid, and running reads go on. The caller makes one change at a time, and keeps retention off the files.
 */
export class SegmentVersions {
  constructor(
    private readonly options: SegmentFilesOptions,
    private readonly source: EventSource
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

  /** Lets a dropped segment stand for the version that another node has written. The new stub is first written to `path`. */
  async adopt(summary: SegmentSummary, path: string): Promise<void> {
    const old = this.source.segments.ofToken(summary.segment)
    assert(old.isDropped && old.nextToken === summary.nextToken, 'only a stub gives way to a stub')
    const next = newSegment(this.options, summary.segment)
    next.isDropped = true
    next.nextToken = summary.nextToken
    next.dataLength = summary.dataLength
    next.footerCrc = summary.recordsCrc
    next.version = summary.version ?? 0
    next.seal(summary.fileLength - summary.dataLength)
    await writeStub(this.options.fs, path, summary)
    await this.#replace(old, next, path)
  }

  async #replace(old: Segment, next: Segment, path: string): Promise<void> {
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
  }
}

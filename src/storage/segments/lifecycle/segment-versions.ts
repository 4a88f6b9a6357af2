import assert from 'node:assert'
import { replaceEventFile } from '../../event-file-guard.js'
import { writeStub } from '../format/segment-stub.js'
import type { SegmentReadDeps } from '../read/read-deps.js'
import { scanSealedSegment } from '../read/segment-scan.js'
import { newSegment, type SegmentFilesOptions } from '../recovery/segment-recovery.js'
import { quarantineIfForeign, type RebuildOptions, rebuildSegment } from '../repair/segment-repair.js'
import type { Segment } from '../segment.js'
import type { EventOverlay, SegmentSummary, TransactionVisitor } from '../types.js'
import { type RewriteOptions, SegmentRewriter } from './segment-rewriter.js'

/**
 * Replaces sealed, fsynced segments with new versions, for transformations and repairs. Each replacement is atomic and durable. Tokens and
 * positions stay valid, and in-flight reads continue. The caller must make one change at a time, and must keep retention from touching the
 * files.
 */
export class SegmentVersions {
  constructor(
    private readonly options: SegmentFilesOptions,
    private readonly source: SegmentReadDeps,
    private readonly onCorruptReplaced: () => void
  ) {}

  /** Makes cursors and point reads return corrected events from now on. */
  setOverlay(corrections: EventOverlay): void {
    this.source.corrections = corrections
  }

  /** Writes the next version of a segment to a separate file. Returns a function that replaces the old version with that file. */
  async rewrite(segment: number, options: RewriteOptions): Promise<() => Promise<void>> {
    const old = this.source.segments.segmentForToken(segment)
    assert(old.sealed && old.writer === undefined, 'only a sealed, fsynced segment can be rewritten')
    const next = newSegment(this.options, segment)
    await new SegmentRewriter(this.source.blocks, old, next).write(options)
    return () => this.#replace(old, next, options.path)
  }

  /** Assembles a sealed segment from the records of several sources, in a separate file. `replace` installs it over the current file. */
  async rebuild(options: RebuildOptions): Promise<{ summary: SegmentSummary; replace: () => Promise<void> }> {
    const old = this.source.segments.segmentForToken(options.expected.segment)
    assert(old.sealed && old.writer === undefined, 'only a sealed, fsynced segment can be rebuilt')
    assert(old.nextToken === options.expected.nextToken, 'a rebuilt segment must cover the same tokens')
    const summary = await rebuildSegment(this.options.fs, {
      ...options,
      check: () => this.source.blocks.closing.signal.throwIfAborted()
    })
    const next = newSegment(this.options, summary.segment)
    next.initFromSummary(summary)
    const replace = async () => {
      await quarantineIfForeign(this.options, { from: options.path, path: old.path })
      await this.#replace(old, next, options.path)
    }
    return { summary, replace }
  }

  /** Updates the stub of an offloaded segment after another node has rewritten the segment. `path` is a temporary path for the new stub. */
  async updateStub(summary: SegmentSummary, path: string): Promise<void> {
    const old = this.source.segments.segmentForToken(summary.segment)
    assert(
      old.isOffloaded && old.nextToken === summary.nextToken,
      'a stub can replace only another stub that covers the same tokens'
    )
    await writeStub(this.options.fs, path, summary)
    await this.#replace(old, this.#createStub(summary), path)
  }

  /** Reads and verifies a segment from other nodes, and visits each record. The remote version may differ from that in the local stub. */
  async scanRemote(summary: SegmentSummary, visit: TransactionVisitor): Promise<void> {
    await scanSealedSegment(this.#createStub(summary), this.source.blocks, visit)
  }

  #createStub(summary: SegmentSummary): Segment {
    const stub = newSegment(this.options, summary.segment)
    stub.isOffloaded = true
    stub.initFromSummary(summary)
    return stub
  }

  async #replace(old: Segment, next: Segment, path: string): Promise<void> {
    if (old.closed) throw new Error(`${old.path} has been replaced or deleted`)
    next.written = next.fileLength
    next.index = undefined
    old.replacement = this.#swapFiles(old, next, path)
    await old.replacement
    await this.options.fs.syncDirectory(this.options.directory)
  }

  /** Closes the old `Segment` before the rename, so that its readers never see the new file. */
  async #swapFiles(old: Segment, next: Segment, path: string): Promise<void> {
    const { fs, cache, openFiles } = this.options
    old.closed = true
    try {
      await old.patched
      await openFiles.close(old)
      await replaceEventFile(fs, { from: path, path: next.path }, { kind: 'successor' })
    } catch (error) {
      old.closed = false
      old.replacement = undefined
      throw error
    }
    cache.invalidate()
    this.source.segments.replace(old, next)
    this.source.tail.trim(0, next.nextToken)
    if (old.corruption !== undefined) this.onCorruptReplaced()
  }
}

import { join } from 'node:path'
import type { Logger } from '../../../kernel/index.js'
import { truncateEventFile, unlinkEventFile } from '../../event-file-guard.js'
import { type OpenFile, openIfExists } from '../../file-system.js'
import { StorageCorruptionError } from '../../storage-errors.js'
import { BlockIndex } from '../format/block-index.js'
import {
  countContiguousExtents,
  EXTENT_BYTES,
  isSameExtent,
  type SegmentExtent
} from '../format/segment-extent.js'
import { TRAILER_BYTES } from '../format/segment-footer.js'
import { decodeStub, STUB_BYTES } from '../format/segment-stub.js'
import type { ReadResources } from '../read/read-resources.js'
import { scanRecords } from '../read/record-scan.js'
import { FOREIGN_FILE_REASON, readUnverified, wholeFileCorruption } from '../repair/corruption-scan.js'
import { parseSegmentFileName, Segment, segmentPath, TEMPORARY_FILES } from '../segment.js'
import { corruptSegmentError, isMediaError, UnreadableSegmentError } from '../segment-errors.js'
import { decodeTrailerSummary } from '../segment-summary.js'
import type {
  ManifestEntry,
  QuarantineFileFn,
  SegmentCheckpoint,
  SegmentDirectory,
  SegmentSummary,
  TransactionVisitor
} from '../types.js'
import { matchesManifest } from './segment-identity.js'

export interface SegmentFilesOptions extends SegmentDirectory, ReadResources {
  readonly log: Logger
  /** Overrides `EXTENT_BYTES` in tests. Must never change for a context that has data. */
  readonly extentBytes?: number
  /** According to the checkpoint, all events before this token are deleted. */
  readonly deletedBefore?: number
  /**
   * The expected content of the sealed segments, in token order. A segment has two entries while its file is being replaced. If a file has
   * no entry, recovery trusts the file's footer.
   */
  readonly manifest?: readonly ManifestEntry[]
  readonly quarantineFile?: QuarantineFileFn
}

const START: SegmentCheckpoint = { segment: 0, length: 0, nextToken: 0 }
const INSPECTION_CONCURRENCY = 8
const NO_FOOTER = 'it has no valid footer'

/** Creates the in-memory state of an empty segment. Its file is created by the first write. */
export function newSegment(options: SegmentFilesOptions, firstToken: number): Segment {
  const { fs, directory, suffix, cache } = options
  const segment = new Segment(fs, directory, suffix, firstToken, cache.shared.newId())
  segment.index = new BlockIndex(firstToken)
  segment.extentBytes = options.extentBytes ?? EXTENT_BYTES
  return segment
}

/** Opens the segment files as of a checkpoint. Discards the data beyond the checkpoint, but only after validating the rest. */
export class SegmentRecovery {
  readonly #checkpoint: SegmentCheckpoint
  readonly #manifest = new Map<number, readonly ManifestEntry[]>()

  constructor(
    private readonly options: SegmentFilesOptions,
    checkpoint: SegmentCheckpoint | undefined,
    /** `extents` are the complete extents of the active segment. Recovery skips those that end at or before the offset `tailAt`. */
    private readonly known: { readonly extents: readonly SegmentExtent[]; readonly tailAt: number },
    private readonly visit: TransactionVisitor
  ) {
    this.#checkpoint = checkpoint ?? START
    for (const entry of options.manifest ?? [])
      this.#manifest.set(entry.segment, [...(this.#manifest.get(entry.segment) ?? []), entry])
  }

  /** Returns the sealed segments in token order, followed by the active one. */
  async run(): Promise<Segment[]> {
    const found = await this.#list()
    if (found.length === 0) await this.options.fs.createDirectory(this.options.directory)
    const { deletedBefore = 0 } = this.options
    const sealed = this.#sealedTokens(found)
    const deleted = sealed.filter((_, i) => (sealed[i + 1] ?? this.#checkpoint.segment) <= deletedBefore)
    const segments = await this.#openSealed(sealed.slice(deleted.length))
    const active = await this.#openActive().catch((error: unknown) => {
      const { segment, nextToken, length, recordsCrc } = this.#checkpoint
      if (!(error instanceof StorageCorruptionError) || recordsCrc === undefined) throw error
      const expected = { segment, nextToken, dataLength: length, fileLength: length, recordsCrc }
      throw new UnreadableSegmentError(expected, error)
    })
    try {
      await this.#removeAbove(found)
      for (const [i, token] of deleted.entries()) {
        const nextToken = sealed[i + 1] ?? this.#checkpoint.segment
        const path = segmentPath(this.options, token)
        await unlinkEventFile(this.options.fs, path, { kind: 'expired', nextToken, deletedBefore })
      }
    } catch (error) {
      await active.writer?.close()
      throw error
    }
    return [...segments, active]
  }

  async #list(): Promise<number[]> {
    const { fs, directory, suffix } = this.options
    const names = await fs.list(directory)
    for (const name of TEMPORARY_FILES) if (names.includes(name)) await fs.remove(join(directory, name))
    const tokens = names.map(name => parseSegmentFileName(name, suffix))
    return tokens.filter(token => token !== undefined).sort((a, b) => a - b)
  }

  /**
   * Returns the first tokens of the sealed segments, including segments whose file is missing. Ignores a file that is not in the manifest
   * but starts inside a listed segment, because such a file belongs to another replica.
   */
  #sealedTokens(found: readonly number[]): number[] {
    const { manifest = [], log, directory } = this.options
    const unlisted = found.filter(token => {
      if (this.#manifest.has(token)) return false
      const isStray = manifest.some(({ segment, nextToken }) => segment < token && token < nextToken)
      if (isStray)
        log.warn({ directory, segment: token }, 'ignoring an event file that does not belong to this replica')
      return !isStray
    })
    return [...this.#manifest.keys(), ...unlisted]
      .filter(token => token < this.#checkpoint.segment)
      .sort((a, b) => a - b)
  }

  async #openSealed(tokens: readonly number[]): Promise<Segment[]> {
    const segments: Segment[] = []
    for (let i = 0; i < tokens.length; i += INSPECTION_CONCURRENCY) {
      const group = tokens.slice(i, i + INSPECTION_CONCURRENCY)
      const inspections = group.map((token, at) =>
        this.#inspect(token, tokens[i + at + 1] ?? this.#checkpoint.segment)
      )
      segments.push(...(await Promise.all(inspections)))
    }
    return segments
  }

  /** A corrupt segment does not prevent startup. Reads of that segment fail, but the rest of the context can still be served. */
  async #inspect(firstToken: number, nextSegment: number): Promise<Segment> {
    const segment = newSegment(this.options, firstToken)
    segment.index = undefined
    const { size, summary, isStub } = await this.#readEnd(segment.path)
    const entries = this.#manifest.get(firstToken) ?? []
    const isAccepted =
      summary !== undefined &&
      (await matchesManifest(this.options.fs, { path: segment.path, summary, isStub }, entries))
    const expected = isAccepted ? summary : entries[0]
    if (expected === undefined) {
      const tokens = { segment: firstToken, nextToken: nextSegment }
      segment.initFromSummary({ ...tokens, dataLength: size, fileLength: size, recordsCrc: 0 })
      segment.footerCrc = undefined
      segment.corruption = wholeFileCorruption(tokens, 'proven', NO_FOOTER)
      return segment
    }
    if (expected.segment !== firstToken || expected.nextToken !== nextSegment) {
      const detail = `it contains events ${expected.segment} to ${expected.nextToken - 1}, but the next segment starts with ${nextSegment}`
      throw corruptSegmentError(segment.path, expected.dataLength, `${detail}; a file is missing or misnamed`)
    }
    segment.initFromSummary(expected)
    // The manifest has everything that a stub contains, so the next scrub can rewrite a corrupt stub.
    segment.isOffloaded = isAccepted ? isStub : size === STUB_BYTES
    if (isAccepted || segment.isOffloaded) return segment
    segment.corruption =
      summary === undefined
        ? wholeFileCorruption(expected, 'unproven', size === 0 ? 'the file is missing or empty' : NO_FOOTER)
        : wholeFileCorruption(expected, 'foreign', FOREIGN_FILE_REASON)
    return segment
  }

  async #readEnd(
    path: string
  ): Promise<{ size: number; summary?: SegmentSummary | undefined; isStub: boolean }> {
    const file = await openIfExists(this.options.fs, path)
    if (file === undefined) return { size: 0, isStub: false }
    try {
      const size = await file.size()
      const bytes = await readUnverified(file, Math.max(0, size - TRAILER_BYTES), TRAILER_BYTES)
      const stub = decodeStub(bytes)
      return { size, summary: stub ?? decodeTrailerSummary(bytes, size), isStub: stub !== undefined }
    } finally {
      await file.close()
    }
  }

  async #openActive(): Promise<Segment> {
    const { segment: firstToken, length, nextToken, recordsCrc } = this.#checkpoint
    const segment = newSegment(this.options, firstToken)
    if (length > 0) await this.#scanActive(segment)
    // The checksum covers the whole segment, so it also detects skipped extents that do not belong to this file.
    const isOther =
      (recordsCrc !== undefined && recordsCrc !== segment.chain.value) ||
      !this.known.extents.every((extent, i) => isSameExtent(extent, segment.extents[i]))
    if (segment.nextToken === nextToken && !isOther) return segment
    await segment.writer?.close()
    const detail =
      segment.nextToken === nextToken
        ? 'its records do not match the checkpoint'
        : `its checkpointed records end before token ${segment.nextToken}, but the checkpoint expects ${nextToken}`
    throw corruptSegmentError(segment.path, length, detail)
  }

  async #scanActive(segment: Segment): Promise<void> {
    const { length } = this.#checkpoint
    const file = await this.#openForWriting(segment)
    try {
      const size = await file.size()
      if (size < length) {
        throw corruptSegmentError(
          segment.path,
          size,
          `the file is truncated; the checkpoint expects ${length} bytes`
        )
      }
      await this.#visitAll(segment, file)
      if (size > length)
        await truncateEventFile(file, length, { kind: 'journaled', checkpoint: this.#checkpoint })
    } catch (error) {
      await file.close()
      throw error
    }
    segment.writer = file
  }

  async #visitAll(segment: Segment, file: OpenFile): Promise<void> {
    const { length } = this.#checkpoint
    const read = async (target: Buffer, position: number) => {
      const count = await file.read(target, position).catch((error: unknown) => {
        throw isMediaError(error)
          ? corruptSegmentError(segment.path, position, 'the disk cannot read it', error)
          : error
      })
      if (count < target.length)
        throw corruptSegmentError(segment.path, position + count, 'the file is truncated')
    }
    const { extents, tailAt } = this.known
    if (countContiguousExtents(extents, segment.firstToken) < extents.length)
      throw corruptSegmentError(segment.path, 0, 'its extents are not contiguous')
    segment.resume(extents.filter(extent => extent.length <= tailAt))
    segment.written = length
    const { path, nextToken: firstToken, dataLength: position } = segment
    await scanRecords({ path, firstToken, position, length, read }, (record, recordAt, bytes, at) => {
      segment.add(record, bytes, at)
      this.visit(record, { segment: segment.firstToken, extent: segment.extent, position: recordAt })
    })
  }

  async #openForWriting({ path }: Segment): Promise<OpenFile> {
    const { fs } = this.options
    try {
      return await fs.open(path, 'write')
    } catch (error) {
      throw (await fs.exists(path)) ? error : corruptSegmentError(path, 0, 'the file is missing')
    }
  }

  /** Removes the files beyond the checkpoint, and the active file if none of it is checkpointed. The journal still has their records. */
  async #removeAbove(found: readonly number[]): Promise<void> {
    const { fs, log } = this.options
    const { segment, length } = this.#checkpoint
    for (const token of found) {
      if (token < segment || (token === segment && length > 0)) continue
      const file = segmentPath(this.options, token)
      log.debug({ file }, 'removing an event segment beyond the checkpoint')
      await unlinkEventFile(fs, file, { kind: 'journaled', checkpoint: this.#checkpoint })
    }
  }
}

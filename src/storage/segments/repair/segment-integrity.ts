import { join } from 'node:path'
import { InFlightTracker } from '../../../kernel/index.js'
import { openIfExists } from '../../file-system.js'
import { StorageCorruptionError, StorageIoError } from '../../storage-errors.js'
import { decodeStub, STUB_BYTES } from '../format/segment-stub.js'
import type { SegmentRetention } from '../lifecycle/segment-retention.js'
import type { SegmentVersions } from '../lifecycle/segment-versions.js'
import type { SegmentReadDeps } from '../read/read-deps.js'
import type { SegmentFilesOptions } from '../recovery/segment-recovery.js'
import { REPAIR_FILE, REPLACEMENT_FILE, type Segment } from '../segment.js'
import { UnreadableSegmentError } from '../segment-errors.js'
import { isSameSegment, summarizeSegment } from '../segment-summary.js'
import type { Corruption, CorruptSegment, RecordSource, RepairCoordinator } from '../types.js'
import type { SegmentWriter } from '../write/segment-writer.js'
import { type BeforeReadHook, findCorruption, readUnverified } from './corruption-scan.js'
import { LocalRecordSource, RecordFile } from './record-source.js'
import type { ExpectedSegment } from './segment-assembler.js'
import { patchFile, rebuildSegment, repairRecords } from './segment-repair.js'

interface Dependencies extends Pick<SegmentReadDeps, 'segments' | 'blocks'> {
  readonly retention: SegmentRetention
  readonly versions: SegmentVersions
  readonly writer: SegmentWriter
}

/** Detects, tracks and repairs corruption in open segments. The caller schedules the work, and must run only one repair at a time. */
export class SegmentIntegrity {
  /** Serves this replica's records for local and remote repairs. Excludes files that are known to be foreign or outdated. */
  readonly source = new LocalRecordSource(token => this.#fileOf(token))
  /** Once this is set, a read that hits corruption waits for a repair. */
  repairs: RepairCoordinator | undefined
  readonly #files = new WeakMap<Segment, RecordFile>()
  /** Running checks that were triggered by failed reads. */
  readonly #checks = new Map<Segment, Promise<void>>()
  readonly #corrupt: Set<Segment>
  readonly #running = new InFlightTracker()

  constructor(
    private readonly options: SegmentFilesOptions,
    private readonly dependencies: Dependencies
  ) {
    this.#corrupt = new Set(dependencies.segments.all.filter(({ corruption }) => corruption !== undefined))
  }

  /**
   * The segments that are known to be corrupt, in token order. If only deleted events are corrupt, `ranges` is empty. The segment is still
   * listed in that case, because backups and transfers need the whole file.
   */
  get corrupt(): CorruptSegment[] {
    if (this.#corrupt.size === 0) return []
    const { segments } = this.dependencies
    const { firstToken } = segments
    for (const segment of this.#corrupt)
      if (segment.corruption === undefined || segments.find(segment.firstToken) !== segment)
        this.#corrupt.delete(segment)
    return [...this.#corrupt]
      .filter(({ nextToken }) => nextToken > firstToken)
      .sort((a, b) => a.firstToken - b.firstToken)
      .map(({ firstToken: segment, path, corruption }) => ({
        segment,
        path,
        reason: corruption!.reason,
        ranges: corruption!.ranges
          .filter(([, to]) => to > firstToken)
          .map(([from, to]) => [Math.max(from, firstToken), to] as const)
      }))
  }

  isCorrupt(segment: number): boolean {
    return this.dependencies.segments.find(segment)?.corruption !== undefined
  }

  /** Waits for the segment to be repaired if it is known to be corrupt. Resolves to false if it is still corrupt afterwards. */
  async awaitRepair(segment: number): Promise<boolean> {
    if (this.isCorrupt(segment)) await this.repairs?.wait(segment, this.dependencies.blocks.closing.signal)
    return !this.isCorrupt(segment)
  }

  /**
   * Returns this replica as a source, for use when the result of a repair cannot be verified against the segment's checksum. Returns no
   * source if the segment was rewritten and has lost its footer. The file could then be an older version that still contains erased
   * content.
   */
  localSources(firstToken: number): RecordSource[] {
    const { version = 0, corruption } = this.dependencies.segments.find(firstToken) ?? {}
    return version > 0 && corruption?.identity === 'unproven' ? [] : [this.source]
  }

  /** Verifies the whole file of the segment that starts with this token, and records the result. Rewrites a corrupt stub immediately. */
  check(firstToken: number, throttle?: BeforeReadHook): Promise<void> {
    const segment = this.dependencies.segments.find(firstToken)
    return segment === undefined ? Promise.resolve() : this.#running.track(this.#check(segment, throttle))
  }

  /**
   * Rebuilds a corrupt file from its own intact records and those of other sources. If some events are not available, repairs the records
   * that can be verified and throws StorageCorruptionError. `summaries` supplies the expected content, and is called only if neither the
   * manifest nor a footer does.
   */
  repair(
    firstToken: number,
    others: readonly RecordSource[],
    summaries: () => Promise<readonly ExpectedSegment[]>
  ): Promise<void> {
    const segment = this.dependencies.segments.find(firstToken)
    if (segment?.corruption === undefined) return Promise.resolve()
    return this.#running.track(this.#repair(segment, [this.source, ...others], summaries))
  }

  /**
   * Handles a failed read: resolves if the read should be retried, and otherwise rethrows the error. `known` is the corruption that was
   * known when the read started.
   */
  async recover(segment: Segment, error: unknown, known: Corruption | undefined): Promise<void> {
    const { repairs } = this
    if (segment.replacement !== undefined || segment.isOffloaded) return segment.awaitReplacement(error)
    if (!(error instanceof StorageCorruptionError)) throw error
    // `repairs` is not set yet while the log is replayed at startup. A failure here keeps the replica closed until the file is repaired.
    if (repairs === undefined) {
      const expected = segment.sealed ? summarizeSegment(segment) : undefined
      throw expected === undefined ? error : new UnreadableSegmentError(expected, error)
    }
    const { fileChanges } = segment
    // Retry if the segment's state has changed: the requested events may be intact, or may have been repaired by now.
    const hasChanged = () =>
      segment.corruption !== known ||
      segment.fileChanges !== fileChanges ||
      segment.isOffloaded ||
      segment.replacement !== undefined
    // A running check may already have passed the corrupt position, so wait for it and then start a new check.
    await this.#checks.get(segment)
    if (known === undefined && !hasChanged()) await this.#checkOnce(segment)
    if (hasChanged()) return segment.replacement
    if (
      known === undefined ||
      !(await repairs.wait(segment.firstToken, this.dependencies.blocks.closing.signal))
    )
      throw error
  }

  /** Resolves once no check or repair is running. Closing the segments aborts them. */
  idle(): Promise<void> {
    return this.#running.idle()
  }

  #checkOnce(segment: Segment): Promise<void> {
    const check =
      this.#checks.get(segment) ??
      this.#running.track(this.#check(segment)).finally(() => this.#checks.delete(segment))
    this.#checks.set(segment, check)
    return check
  }

  async #check(segment: Segment, throttle?: BeforeReadHook): Promise<void> {
    const { fs } = this.options
    const { signal } = this.dependencies.blocks.closing
    signal.throwIfAborted()
    const expected = summarizeSegment(segment)
    if (expected === undefined || expected.dataLength === 0) return
    if (segment.isOffloaded) return this.#checkStub(segment)
    if (segment.written < expected.fileLength) await this.dependencies.writer.flush()
    const { fileChanges } = segment
    const found = await findCorruption(fs, segment.path, expected, async bytes => {
      await throttle?.(bytes)
      signal.throwIfAborted()
    })
    if (segment.closed || segment.isOffloaded || segment.fileChanges !== fileChanges) return
    if (JSON.stringify(found) !== JSON.stringify(segment.corruption))
      await this.#setCorruption(segment, found)
  }

  async #checkStub(segment: Segment): Promise<void> {
    const { retention, versions } = this.dependencies
    const summary = summarizeSegment(segment)!
    const file = await openIfExists(this.options.fs, segment.path)
    const bytes = await (file && readUnverified(file, 0, STUB_BYTES + 1).finally(() => file.close()))
    const stub = bytes && decodeStub(bytes)
    // A file that is longer than a stub may contain events. Do not overwrite it: recovery handles it at the next startup.
    if ((stub && isSameSegment(stub, summary)) || (bytes?.length ?? 0) > STUB_BYTES) return
    await retention.runExclusive(async () => {
      if (segment.closed || !segment.isOffloaded) return
      await versions.updateStub(summary, join(this.options.directory, REPLACEMENT_FILE))
      this.options.log.warn({ file: segment.path }, 'repaired the corrupt stub of an event segment')
    })
  }

  async #setCorruption(segment: Segment, corruption: Corruption | undefined): Promise<void> {
    const { cache, openFiles } = this.options
    segment.corruption = corruption
    if (corruption === undefined) this.#corrupt.delete(segment)
    else this.#corrupt.add(segment)
    cache.invalidate()
    this.repairs?.changed()
    // The descriptor may refer to a file that has been removed or replaced.
    await openFiles.reopen(segment)
  }

  async #repair(
    segment: Segment,
    sources: readonly RecordSource[],
    summaries: () => Promise<readonly ExpectedSegment[]>
  ): Promise<void> {
    const known = summarizeSegment(segment)
    const { firstToken, nextToken, fileLength } = segment
    const expected = known ??
      (await summaries()).find(one => one.nextToken === nextToken) ?? {
        segment: firstToken,
        nextToken,
        fileLength
      }
    const rebuilding = {
      expected,
      sources,
      path: join(this.options.directory, REPAIR_FILE),
      check: () => this.dependencies.blocks.closing.signal.throwIfAborted()
    }
    try {
      await this.dependencies.writer.flush()
      if (segment.sealed && segment.writer === undefined) {
        const { replace } = await this.dependencies.versions.rebuild(rebuilding)
        await this.dependencies.retention.runExclusive(replace)
        await this.#setCorruption(segment, undefined)
      } else {
        await rebuildSegment(this.options.fs, rebuilding)
        // Patch in place, because the writer has the file open. `SegmentVersions` waits for the patch before it replaces the file.
        await segment.patch(() =>
          patchFile(this.options.fs, { from: rebuilding.path, path: segment.path }).catch(
            (error: unknown) => {
              // The failed fsync may also have lost appended records.
              throw error instanceof StorageIoError ? this.dependencies.writer.fail(error) : error
            }
          )
        )
        await this.dependencies.writer.reopen(segment)
        // Check again. If the file had been removed externally, the patch recreated it without the records appended in the meantime.
        await this.#check(segment)
        if (segment.corruption !== undefined) throw new Error('the file is still corrupt after the repair')
      }
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
      await this.#repairRecords(segment, sources)
      await this.#check(segment)
      throw error
    } finally {
      await this.options.fs.remove(rebuilding.path)
    }
  }

  async #repairRecords(segment: Segment, sources: readonly RecordSource[]): Promise<void> {
    const { path, corruption } = segment
    const expected = summarizeSegment(segment)
    if (expected === undefined || corruption === undefined) return
    const change = (write: () => Promise<void>) => segment.patch(write)
    await repairRecords(this.options.fs, { path, expected, corruption, sources, change }).catch(
      (error: unknown) => {
        // The failed fsync may also have lost appended records.
        if (error instanceof StorageIoError && segment.writer !== undefined)
          throw this.dependencies.writer.fail(error)
        this.options.log.warn({ file: path, error }, 'failed to write repaired records')
      }
    )
  }

  async #fileOf(token: number): Promise<RecordFile | undefined> {
    const { segments, writer } = this.dependencies
    if (token < segments.all[0]!.firstToken || token >= segments.active.nextToken) return undefined
    const segment = segments.segmentForToken(token)
    if (segment.isOffloaded || segment.corruption?.identity === 'foreign') return undefined
    if (segment.written < segment.fileLength) await writer.flush()
    if (!this.#files.has(segment)) this.#files.set(segment, new RecordFile(segment))
    return this.#files.get(segment)
  }
}

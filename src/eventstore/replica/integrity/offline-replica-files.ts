import { join } from 'node:path'
import {
  type Corruption,
  type CorruptSegment,
  findCorruption,
  LocalRecordSource,
  type RecordSource,
  rebuildSegment,
  repairOfflineFile,
  repairRecords,
  type SegmentSummary,
  StorageCorruptionError,
  segmentFileName,
  type TokenRange
} from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import type { ContextDefinition, CoreDeps } from '../../core/event-store-options.js'
import type { RepairSources } from '../../core/ports.js'
import { initialKeySpace } from '../../core/state/keys.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import { quarantineFiles, type StorageLocation } from '../detached/detached-replicas.js'
import { planPlaceholders } from './lost-events.js'
import type { PlaceholderRebuildOptions, RepairableFiles } from './repairable-files.js'

export interface OfflineReplicaFilesOptions
  extends StorageLocation,
    Pick<CoreDeps, 'store' | 'log' | 'schema'> {
  readonly definition: ContextDefinition
  readonly checkpointer: Checkpointer
  /** The segment that prevents the replica from opening. It is either the active segment or a sealed segment with a missing index. */
  readonly expected: SegmentSummary
  /** Reopens the replica. */
  readonly reopen: () => Promise<void>
}

/**
 * The event files of a replica that failed to open because of a corrupt segment. The files still serve as a repair source. If different
 * events are corrupt in different replicas, the replicas can therefore repair one another without a leader.
 */
export class OfflineReplicaFiles implements RepairableFiles {
  readonly isClosed = true
  readonly definition: ContextDefinition
  readonly source: RecordSource
  #isReleased = false
  #work: Promise<unknown> = Promise.resolve()

  private constructor(
    private readonly options: OfflineReplicaFilesOptions,
    private corruption: Corruption
  ) {
    const { fs, directory, suffix } = options
    this.definition = options.definition
    this.source = LocalRecordSource.inDirectory(
      fs,
      directory,
      [suffix],
      name => corruption.identity !== 'foreign' || name !== segmentFileName(options.expected.segment, suffix)
    )
  }

  /** Scans the expected segment for corruption. Returns undefined if the file is intact, in which case a repair would not help. */
  static async inspect(options: OfflineReplicaFilesOptions): Promise<OfflineReplicaFiles | undefined> {
    const corruption = await findCorruption(options.fs, segmentPath(options), options.expected)
    return corruption && new OfflineReplicaFiles(options, corruption)
  }

  get corrupt(): CorruptSegment[] {
    const { reason, ranges } = this.corruption
    return [{ segment: this.options.expected.segment, path: segmentPath(this.options), reason, ranges }]
  }

  get firstToken(): number {
    const { checkpointer, definition, schema } = this.options
    return schema.firstToken(checkpointer.newest(definition.group)?.payload as ContextCheckpoint | undefined)
  }

  expected(): SegmentSummary {
    return this.options.expected
  }

  repair(_segment: number, { records }: RepairSources): Promise<void> {
    return this.#restore(async path => {
      try {
        await rebuildSegment(this.options.fs, this.#rebuildOptions(path, records))
      } catch (error) {
        if (error instanceof StorageCorruptionError) await this.#repairRecords(records)
        throw error
      }
    })
  }

  rebuildWithPlaceholders(
    _segment: number,
    { sources, scope, stubs = [] }: PlaceholderRebuildOptions
  ): Promise<TokenRange[]> {
    const { definition, checkpointer, expected, fs } = this.options
    const { position, payload } = checkpointer.newest(definition.group)!
    const checkpoint = payload as ContextCheckpoint
    if (checkpoint.segments.segment !== expected.segment)
      throw new ServerError(
        'AXONIQ-9000',
        `Cannot replace the lost events with placeholders, because the index of event segment ${expected.segment} of ${definition.name} is missing. Repair the segment from a backup`
      )
    return this.#restore(async path => {
      const rebuilding = { ...this.#rebuildOptions(path, sources), deletedBefore: this.firstToken, stubs }
      const { keySpace = initialKeySpace(definition.contextId) } = checkpoint
      const { lost, fill } = await planPlaceholders(
        { ...this.options, ...definition, keySpace, scope },
        rebuilding
      )
      const { recordsCrc, dataLength: length } = await rebuildSegment(fs, { ...rebuilding, fill })
      await this.options.schema.removeFiles(this.options)
      // If the node crashes before the file is patched, the file is still corrupt, and repeating the command gives the same result.
      const segments = { ...checkpoint.segments, length, recordsCrc }
      await checkpointer.put(definition.group, { position, payload: { ...checkpoint, segments } })
      return lost
    })
  }

  /** Cancels any repair in progress and waits for it. After that, the files are not modified and the replica is not reopened. */
  async release(): Promise<void> {
    this.#isReleased = true
    await this.#work
  }

  async #repairRecords(sources: readonly RecordSource[]): Promise<void> {
    const { fs, expected } = this.options
    const path = segmentPath(this.options)
    let isChanged = false
    const change = (write: () => Promise<void>) => {
      this.#throwIfReleased()
      isChanged = true
      return write()
    }
    await repairRecords(fs, { path, expected, corruption: this.corruption, sources, change })
    // If no corruption remains, the next attempt opens the replica.
    if (isChanged) this.corruption = (await findCorruption(fs, path, expected)) ?? this.corruption
  }

  #restore<T>(rebuild: (path: string) => Promise<T>): Promise<T> {
    const { fs, expected, reopen } = this.options
    const restore = async () => {
      this.#throwIfReleased()
      const result = await repairOfflineFile(
        { fs, quarantineFile: path => quarantineFiles(this.options, 'unclaimed', [path]) },
        { path: segmentPath(this.options), expected },
        rebuild
      )
      if (!this.#isReleased) await reopen()
      return result
    }
    const restoring = restore()
    this.#work = restoring.catch(() => {})
    return restoring
  }

  #rebuildOptions(path: string, records: readonly RecordSource[]) {
    const { expected } = this.options
    return { expected, path, sources: [this.source, ...records], check: () => this.#throwIfReleased() }
  }

  #throwIfReleased(): void {
    if (this.#isReleased) throw new Error(`Context ${this.definition.name} is being closed`)
  }
}

function segmentPath({ directory, suffix, expected }: OfflineReplicaFilesOptions): string {
  return join(directory, segmentFileName(expected.segment, suffix))
}

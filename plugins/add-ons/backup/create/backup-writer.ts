import {
  BACKUP_SUFFIX,
  firstTokenOfCheckpoint,
  type PinnedContext,
  type PinnedSegment
} from '../../../../src/eventstore/index.js'
import { type Clock, readProduct, reasonOf, yieldToEventLoop } from '../../../../src/kernel/index.js'
import {
  type FileSystem,
  isSameSegment,
  StorageCorruptionError,
  segmentFileName,
  verifySegmentChunks
} from '../../../../src/storage/index.js'
import { readChunks, throttleChunks } from '../files.js'
import { type BackupGap, describeGaps } from '../gaps.js'
import {
  type BackupFile,
  CONTEXTS_DIRECTORY,
  type ContextManifest,
  contextFiles,
  FORMAT_VERSION,
  type Manifest,
  type SegmentFile
} from '../manifest.js'
import type {
  BackupDraft,
  BackupRepository,
  DraftOptions,
  EarlierFile,
  NewFile
} from '../repository/backup-repository.js'
import { readEarlierBackups } from './earlier-backups.js'
import type { PinnedNodeState } from './node-state.js'

export interface BackupWriterOptions extends Omit<DraftOptions, 'owner' | 'earlier'> {
  readonly repository: BackupRepository
  /** The node's own disk. */
  readonly fs: FileSystem
  readonly clock: Clock
  readonly state: PinnedNodeState
  readonly node: string
  /** Whether to ignore contexts that the node does not store, instead of recording them as gaps. */
  readonly storedOnly: boolean
}

/** Thrown if the node cannot supply a segment, in which case the context is skipped. Any other error aborts the backup. */
class SourceError extends Error {}

/** Writes the pinned state of a node to a repository. */
export class BackupWriter {
  private constructor(
    private readonly options: BackupWriterOptions,
    private readonly earlier: DraftOptions['earlier'],
    private readonly draft: BackupDraft
  ) {}

  /** Writes the backup and returns its manifest. The backup is incomplete until it is durable. */
  static async write(options: BackupWriterOptions): Promise<Manifest> {
    const earlier = await findEarlierFiles(options)
    const draft = await options.repository.begin({ ...options, owner: options.state.owner, earlier })
    return new BackupWriter(options, earlier, draft).#write()
  }

  async #write(): Promise<Manifest> {
    const { state } = this.options
    // Write the state store keys first, because the store cannot reclaim space while they are pinned.
    const keys = await this.#writeKeys()
    const contexts: ContextManifest[] = []
    const gaps = new Map(state.gaps.map(gap => [gap.context, gap]))
    for (const pinned of state.pinned.contexts) {
      try {
        contexts.push(await this.#writeContext(pinned, keys.get(pinned.group)!))
      } catch (error) {
        if (!(error instanceof SourceError)) throw error
        const context = state.contexts.get(pinned.group)!.name
        gaps.set(context, { context, cause: 'unreadable', detail: error.message })
      }
    }
    const manifest = this.#buildManifest(contexts, [...gaps.values()])
    await this.draft.commit(manifest)
    return manifest
  }

  #buildManifest(contexts: readonly ContextManifest[], allGaps: readonly BackupGap[]): Manifest {
    const { state, node, takenAtMs, storedOnly } = this.options
    const excluded = allGaps.filter(({ cause }) => storedOnly && cause === 'notStored')
    const gaps = allGaps.filter(gap => !excluded.includes(gap))
    const warnings = describeGaps(gaps)
    if (excluded.length > 0)
      warnings.push(
        `The node does not store ${excluded.map(({ context }) => context).join(', ')}: back up these contexts on another node.`
      )
    for (const { name, checkpoint } of contexts)
      if (firstTokenOfCheckpoint(checkpoint) > 0)
        warnings.push(
          `${name} starts at token ${firstTokenOfCheckpoint(checkpoint)}: retention has deleted the earlier events.`
        )
    const { owner, admin } = state
    const { version } = readProduct()
    return { format: FORMAT_VERSION, version, node, owner, takenAtMs, gaps, warnings, admin, contexts }
  }

  async #writeKeys(): Promise<ReadonlyMap<number, BackupFile[]>> {
    const { state, pause } = this.options
    const byGroup = new Map(state.pinned.contexts.map(({ group }) => [group, [] as BackupFile[]]))
    for await (const { group, items } of state.pinned.keys(pause)) {
      const files = byGroup.get(group)!
      const path = `${this.#contextDirectory(group)}/${files.length}.keys`
      await pause()
      files.push(await this.draft.write({ path, bytes: items.length }, [items]))
    }
    return byGroup
  }

  async #writeContext(context: PinnedContext, keys: readonly BackupFile[]): Promise<ContextManifest> {
    const { group, position, checkpoint } = context
    const { name, readers } = this.options.state.contexts.get(group)!
    const segments: SegmentFile[] = []
    for (const source of context.segments) {
      const { summary } = source
      const path = `${this.#contextDirectory(group)}/${segmentFileName(summary.segment, BACKUP_SUFFIX)}`
      await this.options.pause()
      segments.push({ ...(await this.#writeSegment(source, path)), summary })
    }
    return { name, group, position, checkpoint, readers, segments, keys }
  }

  /** Reuses a segment from an earlier or interrupted backup, or else copies it. */
  async #writeSegment(source: PinnedSegment, path: string): Promise<BackupFile> {
    const { clock, pause } = this.options
    const { summary } = source
    const earlier = this.earlier.get(path)
    const isUnchanged = earlier !== undefined && isSameSegment((earlier.file as SegmentFile).summary, summary)
    if (isUnchanged && (await this.draft.share(earlier))) return earlier.file
    // The scan reads ahead. Yield before pausing, so that the previous chunk is verified first and the throttle counts that work.
    const beforeRead = () => yieldToEventLoop(clock).then(pause)
    const file: NewFile = {
      path,
      bytes: summary.fileLength,
      // Without this, a corrupt source would produce a backup that appears intact.
      check: stored => verifySegmentChunks(path, stored, { ...summary, beforeRead })
    }
    return (await this.draft.resume?.(file)) ?? this.#copy(source, file)
  }

  /** Copies a segment. A corrupt segment is repaired first, if possible. */
  async #copy(source: PinnedSegment, file: NewFile): Promise<BackupFile> {
    if (source.fetch !== undefined) return this.#copyOnce(source, file)
    if (!source.isIntact() && (await source.verify()) === 'corrupt')
      throw new SourceError(
        `${source.path} is corrupt and cannot be repaired: keep the earlier backups, and run "myelin status" for details`
      )
    return this.#copyOnce(source, file).catch(async (error: unknown) => {
      if (!(error instanceof SourceError) || (await source.verify()) !== 'repaired') throw error
      return this.#copyOnce(source, file)
    })
  }

  async #copyOnce(source: PinnedSegment, file: NewFile): Promise<BackupFile> {
    try {
      return await this.draft.write(file, throttleChunks(this.#read(source), this.options.pause))
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
      throw new SourceError(
        `${source.path} is probably corrupt: keep the earlier backups, and back up another node. Verification of the copy failed: ${reasonOf(error)}`
      )
    }
  }

  async *#read({ path, summary, fetch }: PinnedSegment): AsyncGenerator<Buffer> {
    try {
      yield* fetch?.(0) ?? readChunks(this.options.fs, path, summary.fileLength)
    } catch (error) {
      throw new SourceError(reasonOf(error), { cause: error })
    }
  }

  #contextDirectory(group: number): string {
    return `${CONTEXTS_DIRECTORY}/${this.options.state.contexts.get(group)!.directory}`
  }
}

/**
 * Indexes the files of all earlier backups. The newest backup alone is not enough, because it may lack a context. Only one manifest is in
 * memory at a time, however many backups there are.
 */
async function findEarlierFiles({
  repository,
  directory,
  state
}: BackupWriterOptions): Promise<Map<string, EarlierFile>> {
  const files = new Map<string, EarlierFile>()
  for await (const backup of readEarlierBackups(repository, directory, state.owner)) {
    if (backup.manifest === undefined) continue
    const { takenAtMs, contexts } = backup.manifest
    for (const file of contexts.flatMap(contextFiles))
      if (takenAtMs > (files.get(file.path)?.takenAtMs ?? Number.NEGATIVE_INFINITY))
        files.set(file.path, { directory: backup.directory, takenAtMs, file })
  }
  return files
}

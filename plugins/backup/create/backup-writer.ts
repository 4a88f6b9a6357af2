import { join } from 'node:path'
import {
  BACKUP_SUFFIX,
  firstTokenOfCheckpoint,
  type PinnedContext,
  type PinnedSegment
} from '../../../src/eventstore/index.js'
import { type Clock, readProduct, reasonOf, yieldToEventLoop } from '../../../src/kernel/index.js'
import {
  type FileSystem,
  isSameSegment,
  type SegmentSummary,
  StorageCorruptionError,
  segmentFileName,
  verifySegment,
  withFile
} from '../../../src/storage/index.js'
import {
  hasSymbolicLink,
  readChunks,
  removeSymbolicLinks,
  removeTree,
  sha256OfChunks,
  type ThrottleHook,
  throttleChunks,
  writeFile
} from '../files.js'
import { type BackupGap, describeGaps } from '../gaps.js'
import {
  type BackupFile,
  CONTEXTS_DIRECTORY,
  type ContextManifest,
  contextFiles,
  FORMAT_VERSION,
  INCOMPLETE_FILE,
  type Manifest,
  type SegmentFile,
  writeManifest
} from '../manifest.js'
import { verifyBackupFile, verifyNewBackup } from '../verify.js'
import { markIncomplete, readEarlierBackups, readIncompleteOwner } from './earlier-backups.js'
import type { PinnedNodeState } from './node-state.js'

export interface BackupWriterOptions {
  readonly fs: FileSystem
  readonly clock: Clock
  /** The backup directory, as an absolute path without symbolic links. */
  readonly directory: string
  readonly state: PinnedNodeState
  readonly node: string
  readonly takenAtMs: number
  /** Whether to ignore contexts that the node does not store, instead of recording them as gaps. */
  readonly storedOnly: boolean
  /** Whether to read the whole backup back, and leave it incomplete unless it is intact. */
  readonly isVerified?: boolean
  readonly pause: ThrottleHook
  /** Minimum free disk space. The backup fails if it would leave less. */
  readonly freeBytesMin: number
  /** Counters that the writer updates as it goes. */
  readonly progress: { writtenBytes: number; reusedBytes: number }
}

/** A segment file in an earlier backup. */
interface EarlierFile {
  readonly directory: string
  readonly takenAtMs: number
  readonly file: SegmentFile
}

/** Thrown if the node cannot supply a segment, in which case the context is skipped. Any other error aborts the backup. */
class SourceError extends Error {}

/** Writes the pinned state of a node to a backup directory. */
export class BackupWriter {
  /** The newest copy of each segment file in earlier backups, by relative path. */
  readonly #earlier = new Map<string, EarlierFile>()

  constructor(private readonly options: BackupWriterOptions) {}

  /** Writes the backup and returns its manifest. The directory is marked as incomplete until the backup is durable. */
  async write(): Promise<Manifest> {
    const { fs, directory, state } = this.options
    await this.#prepare()
    await this.#findEarlier()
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
    this.#earlier.clear()
    await this.#keepOnly(
      CONTEXTS_DIRECTORY,
      contexts.map(({ group }) => this.#contextDirectory(group))
    )
    const manifest = this.#buildManifest(contexts, [...gaps.values()])
    await writeManifest(fs, directory, manifest)
    await fs.syncDirectory(directory)
    if (this.options.isVerified) await verifyNewBackup(fs, directory, this.options.pause)
    await fs.remove(join(directory, INCOMPLETE_FILE))
    await fs.syncDirectory(directory)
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

  async #prepare(): Promise<void> {
    const { fs, directory, state } = this.options
    if (!['', state.owner].includes(await readIncompleteOwner(fs, directory)))
      throw new Error(`Another node has started a backup in ${directory}: choose a new directory`)
    await fs.createDirectory(directory)
    await removeSymbolicLinks(fs, directory)
    await markIncomplete(fs, directory, state.owner)
    await fs.createDirectory(join(directory, CONTEXTS_DIRECTORY))
    for (const group of state.contexts.keys())
      await fs.createDirectory(join(directory, this.#contextDirectory(group)))
  }

  /**
   * Indexes the segment files of all earlier backups. The newest backup alone is not enough, because it may lack a context. Only one
   * manifest is in memory at a time, however many backups there are.
   */
  async #findEarlier(): Promise<void> {
    const { fs, directory, state } = this.options
    for await (const backup of readEarlierBackups(fs, directory, state.owner)) {
      if (backup.manifest === undefined) continue
      const { takenAtMs, contexts } = backup.manifest
      for (const file of contexts.flatMap(({ segments }) => segments))
        if (takenAtMs > (this.#earlier.get(file.path)?.takenAtMs ?? Number.NEGATIVE_INFINITY))
          this.#earlier.set(file.path, { directory: backup.directory, takenAtMs, file })
    }
  }

  async #writeKeys(): Promise<ReadonlyMap<number, BackupFile[]>> {
    const { state, pause } = this.options
    const byGroup = new Map(state.pinned.contexts.map(({ group }) => [group, [] as BackupFile[]]))
    for await (const { group, items } of state.pinned.keys(pause)) {
      const files = byGroup.get(group)!
      const path = `${this.#contextDirectory(group)}/${files.length}.keys`
      files.push({ path, bytes: items.length, sha256: await this.#writeFile(path, items.length, [items]) })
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
      const reused = (await this.#link(path, summary)) ?? (await this.#resume(path, summary))
      if (reused !== undefined) this.options.progress.reusedBytes += summary.fileLength
      segments.push({
        path,
        bytes: summary.fileLength,
        sha256: reused ?? (await this.#copy(source, path)),
        summary
      })
    }
    const saved = { name, group, position, checkpoint, readers, segments, keys }
    await this.#keepOnly(
      this.#contextDirectory(group),
      contextFiles(saved).map(({ path }) => path)
    )
    return saved
  }

  /**
   * Hard-links an identical segment from an earlier backup and returns its SHA-256. Returns undefined if no file can be linked. The file is
   * verified first, because corruption would otherwise spread to all later backups.
   */
  async #link(path: string, summary: SegmentSummary): Promise<string | undefined> {
    const { fs, directory, pause } = this.options
    const earlier = this.#earlier.get(path)
    if (earlier === undefined || !isSameSegment(earlier.file.summary, summary)) return undefined
    if ((await verifyBackupFile(fs, earlier.directory, earlier.file, pause)) !== undefined) return undefined
    const source = join(earlier.directory, path)
    if (await hasSymbolicLink(fs, source)) return undefined
    // Linking fails if the file system has no hard links, or if an interrupted run already wrote the file.
    return fs.link?.(source, join(directory, path)).then(
      () => earlier.file.sha256,
      () => undefined
    )
  }

  /** Reuses the file from an interrupted run and returns its SHA-256, or undefined if the file is missing or does not match `summary`. */
  async #resume(path: string, summary: SegmentSummary): Promise<string | undefined> {
    const { fs, directory, pause } = this.options
    const target = join(directory, path)
    if (!(await fs.exists(target)) || (await this.#findCorruption(path, summary)) !== undefined)
      return undefined
    await withFile(fs, target, 'write', file => file.sync())
    return sha256OfChunks(throttleChunks(readChunks(fs, target, summary.fileLength), pause))
  }

  /** Copies a segment and returns its SHA-256. A corrupt segment is repaired first, if possible. */
  async #copy(source: PinnedSegment, path: string): Promise<string> {
    if (source.fetch !== undefined) return this.#copyOnce(source, path)
    if (!source.isIntact() && (await source.verify()) === 'corrupt')
      throw new SourceError(
        `${source.path} is corrupt and cannot be repaired: keep the earlier backups, and run "myelin status" for details`
      )
    return this.#copyOnce(source, path).catch(async (error: unknown) => {
      if (!(error instanceof SourceError) || (await source.verify()) !== 'repaired') throw error
      return this.#copyOnce(source, path)
    })
  }

  /** Copies a segment and verifies every event in the copy. Otherwise a corrupt source would produce a backup that appears intact. */
  async #copyOnce(source: PinnedSegment, path: string): Promise<string> {
    const { summary } = source
    const chunks = throttleChunks(this.#read(source), this.options.pause)
    const sha256 = await this.#writeFile(path, summary.fileLength, chunks)
    const corruption = await this.#findCorruption(path, summary)
    if (corruption === undefined) return sha256
    throw new SourceError(
      `${source.path} is probably corrupt: keep the earlier backups, and back up another node. Verification of the copy failed: ${corruption}`
    )
  }

  async *#read({ path, summary, fetch }: PinnedSegment): AsyncGenerator<Buffer> {
    try {
      yield* fetch?.(0) ?? readChunks(this.options.fs, path, summary.fileLength)
    } catch (error) {
      throw new SourceError(reasonOf(error), { cause: error })
    }
  }

  async #findCorruption(path: string, summary: SegmentSummary): Promise<string | undefined> {
    const { fs, clock, directory, pause } = this.options
    // The scan reads ahead. Yield before pausing, so that the previous chunk is verified first and the throttle counts that work.
    const beforeRead = () => yieldToEventLoop(clock).then(pause)
    try {
      await verifySegment(fs, join(directory, path), { ...summary, beforeRead })
      return undefined
    } catch (error) {
      if (error instanceof StorageCorruptionError) return reasonOf(error)
      throw error
    }
  }

  async #writeFile(path: string, bytes: number, chunks: AsyncIterable<Buffer> | Buffer[]): Promise<string> {
    const { fs, directory, freeBytesMin, progress, pause } = this.options
    await pause()
    const free = await fs.freeBytes(directory)
    if (free - bytes < freeBytesMin)
      throw new Error(
        `Not enough disk space for ${directory}: ${free} bytes are free, the next file needs ${bytes}, and ${freeBytesMin} must stay free. Free up some space`
      )
    const sha256 = await writeFile(fs, join(directory, path), chunks)
    progress.writtenBytes += bytes
    return sha256
  }

  /** Removes leftovers of an interrupted run by deleting everything in the subdirectory except `paths`. Then fsyncs the subdirectory. */
  async #keepOnly(subdirectory: string, paths: readonly string[]): Promise<void> {
    const { fs, directory } = this.options
    const absolute = join(directory, subdirectory)
    const expected = new Set(paths)
    for (const name of await fs.list(absolute))
      if (!expected.has(`${subdirectory}/${name}`)) await removeTree(fs, join(absolute, name))
    await fs.syncDirectory(absolute)
  }

  #contextDirectory(group: number): string {
    return `${CONTEXTS_DIRECTORY}/${this.options.state.contexts.get(group)!.directory}`
  }
}

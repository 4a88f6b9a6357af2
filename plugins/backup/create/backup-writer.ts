import { link, open, realpath, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { PinnedContext, PinnedSegment } from '../../../src/eventstore/index.js'
import { readProduct, reasonOf } from '../../../src/kernel/index.js'
import {
  type SegmentSummary,
  StorageDamagedError,
  sameSegment,
  segmentFileName,
  verifySegment
} from '../../../src/storage/index.js'
import {
  disk,
  type Pause,
  paced,
  piecesOf,
  removeSymbolicLinks,
  sha256OfPieces,
  writeAnew
} from '../files.js'
import {
  type BackupFile,
  FORMAT,
  filesOf,
  INCOMPLETE_FILE,
  type Manifest,
  type SavedContext,
  type SegmentFile,
  writeManifest
} from '../manifest.js'
import { fileProblem, openBackup } from '../verify.js'
import { earlierBackups, markIncomplete, writerOf } from './earlier-backups.js'
import type { NodeState } from './node-state.js'

export interface BackupWriterOptions {
  readonly folder: string
  readonly state: NodeState
  readonly node: string
  readonly takenAtMs: number
  readonly pause: Pause
  /** The backup fails rather than leave less free space than this. */
  readonly freeBytesMin: number
  /** The writer counts here. */
  readonly progress: { writtenBytes: number; reusedBytes: number }
}

/** Writes one state of a node into a folder. */
export class BackupWriter {
  /** The event files of the newest earlier backup, by their path in it. */
  readonly #earlier = new Map<string, { readonly folder: string; readonly file: SegmentFile }>()

  constructor(private readonly options: BackupWriterOptions) {}

  async write(): Promise<Manifest> {
    const { folder, state, node, takenAtMs } = this.options
    const { owner, admin, warnings } = state
    await this.#begin()
    await this.#findEarlier()
    // Keys come first, because the state store keeps old data on disk until they are read.
    const keys = await this.#writeKeys()
    const contexts: SavedContext[] = []
    for (const context of state.pinned.contexts)
      contexts.push(await this.#writeContext(context, keys.get(context.group)!))
    await this.#keepOnly(
      'contexts',
      contexts.map(({ group }) => this.#directoryOf(group))
    )
    const manifest = {
      format: FORMAT,
      version: readProduct().version,
      node,
      owner,
      takenAtMs,
      warnings,
      admin,
      contexts
    }
    await writeManifest(folder, manifest)
    await disk.syncDirectory(folder)
    await disk.remove(join(folder, INCOMPLETE_FILE))
    await disk.syncDirectory(folder)
    return manifest
  }

  async #begin(): Promise<void> {
    const { folder, state } = this.options
    if (!['', state.owner].includes(await writerOf(folder)))
      throw new Error(`Another node has begun a backup in ${folder}: name a new folder`)
    await disk.createDirectory(folder)
    await removeSymbolicLinks(folder)
    await markIncomplete(folder, state.owner)
    await disk.createDirectory(join(folder, 'contexts'))
    for (const group of state.contexts.keys())
      await disk.createDirectory(join(folder, this.#directoryOf(group)))
  }

  async #findEarlier(): Promise<void> {
    const [folder] = (await earlierBackups(this.options.folder, this.options.state.owner)).complete
    if (folder === undefined) return
    const { manifest } = await openBackup(folder)
    for (const file of manifest.contexts.flatMap(({ segments }) => segments))
      this.#earlier.set(file.path, { folder, file })
  }

  async #writeKeys(): Promise<ReadonlyMap<number, BackupFile[]>> {
    const { state, pause } = this.options
    const byGroup = new Map(state.pinned.contexts.map(({ group }) => [group, [] as BackupFile[]]))
    for await (const { group, items } of state.pinned.keys(pause)) {
      const files = byGroup.get(group)!
      const path = `${this.#directoryOf(group)}/${files.length}.keys`
      files.push({ path, bytes: items.length, sha256: await this.#writeFile(path, items.length, [items]) })
    }
    return byGroup
  }

  async #writeContext(context: PinnedContext, keys: readonly BackupFile[]): Promise<SavedContext> {
    const { group, position, checkpoint } = context
    const { name, readers } = this.options.state.contexts.get(group)!
    const segments: SegmentFile[] = []
    for (const source of context.segments) {
      const { summary } = source
      const path = `${this.#directoryOf(group)}/${segmentFileName(summary.segment, '.events')}`
      const reused = (await this.#share(path, summary)) ?? (await this.#resume(path, summary))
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
      this.#directoryOf(group),
      filesOf(saved).map(({ path }) => path)
    )
    return saved
  }

  /** Links the file of the earlier backup, and returns its SHA-256. It is read first: otherwise its damage would pass to all later backups. */
  async #share(path: string, summary: SegmentSummary): Promise<string | undefined> {
    const { folder, pause } = this.options
    const earlier = this.#earlier.get(path)
    if (earlier === undefined || !sameSegment(earlier.file.summary, summary)) return undefined
    if ((await fileProblem(earlier.folder, earlier.file, pause)) !== undefined) return undefined
    const source = join(earlier.folder, path)
    if ((await realpath(source)) !== source) return undefined
    // Fails where the file system has no hard links, or an interrupted run has left the file.
    return link(source, join(folder, path)).then(
      () => earlier.file.sha256,
      () => undefined
    )
  }

  /** Keeps the file of an interrupted run if it is the wanted one, and returns its SHA-256. */
  async #resume(path: string, summary: SegmentSummary): Promise<string | undefined> {
    const target = join(this.options.folder, path)
    if (!(await disk.exists(target)) || (await this.#damageOf(path, summary)) !== undefined) return undefined
    const file = await open(target, 'r+')
    await file.datasync().finally(() => file.close())
    return sha256OfPieces(piecesOf(target, summary.fileLength, this.options.pause))
  }

  /** Verifies every event of the copy, so that damage on the node never becomes a backup that looks intact. */
  async #copy(segment: PinnedSegment, path: string): Promise<string> {
    if (segment.fetch !== undefined) return this.#copyOnce(segment, path)
    if (!segment.isIntact() && (await segment.verify()) === 'corrupt')
      throw new Error(
        `${segment.path} is damaged, and cannot be repaired: keep the earlier backups, and see "myelin status"`
      )
    return this.#copyOnce(segment, path).catch(async (error: unknown) => {
      if ((await segment.verify()) !== 'repaired') throw error
      return this.#copyOnce(segment, path)
    })
  }

  async #copyOnce({ path: source, summary, fetch }: PinnedSegment, path: string): Promise<string> {
    const { pause } = this.options
    const sha256 = await this.#writeFile(
      path,
      summary.fileLength,
      fetch === undefined ? piecesOf(source, summary.fileLength, pause) : paced(fetch(0), pause)
    )
    const damage = await this.#damageOf(path, summary)
    if (damage === undefined) return sha256
    throw new Error(
      `${source} is probably damaged: keep the earlier backups, and back up another node. Its copy shows this: ${damage}`
    )
  }

  async #damageOf(path: string, summary: SegmentSummary): Promise<string | undefined> {
    // The scan reads ahead. It checks the previous piece before the pause, so that this counts as work of the backup.
    const beforeRead = () => setImmediate().then(this.options.pause)
    try {
      await verifySegment(disk, join(this.options.folder, path), { ...summary, beforeRead })
      return undefined
    } catch (error) {
      if (error instanceof StorageDamagedError) return reasonOf(error)
      throw error
    }
  }

  async #writeFile(path: string, bytes: number, pieces: AsyncIterable<Buffer> | Buffer[]): Promise<string> {
    const { folder, freeBytesMin, progress, pause } = this.options
    await pause()
    const free = await disk.freeBytes(folder)
    if (free - bytes < freeBytesMin)
      throw new Error(
        `The disk of ${folder} has ${free} bytes free, the next file needs ${bytes}, and ${freeBytesMin} must stay free: free some space`
      )
    const sha256 = await writeAnew(join(folder, path), pieces)
    progress.writtenBytes += bytes
    return sha256
  }

  /** Removes what only an interrupted run needed, and syncs the directory. */
  async #keepOnly(directory: string, paths: readonly string[]): Promise<void> {
    const place = join(this.options.folder, directory)
    const wanted = new Set(paths)
    for (const name of await disk.list(place))
      if (!wanted.has(`${directory}/${name}`)) await rm(join(place, name), { recursive: true })
    await disk.syncDirectory(place)
  }

  #directoryOf(group: number): string {
    return `contexts/${this.options.state.contexts.get(group)!.directory}`
  }
}

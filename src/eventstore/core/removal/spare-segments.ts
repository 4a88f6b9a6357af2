import { join } from 'node:path'
import type { Clock } from '../../../kernel/index.js'
import {
  type FileSystem,
  LocalRecordSource,
  type RecordSource,
  type SegmentSummary,
  SegmentViews
} from '../../../storage/index.js'
import { BACKUP_SUFFIX, parseEventFileName } from '../backup/event-file-names.js'
import type { ContextDirectories } from '../context-directories.js'
import { RETURNED } from '../transfer/segment-install.js'
import type { Quarantine } from './quarantine.js'

/** Below the directory of a context. Operators copy event files of a backup there, to replace offloaded ones that are lost. */
export const RESTORED = 'restored'

/** A source lists its files once, and remembers where it has found records. Other nodes read through it for this long. */
const SOURCE_REUSE_MS = 10_000

export interface SpareSegmentsOptions {
  readonly fs: FileSystem
  readonly clock: Clock
  readonly suffix: string
  readonly directories: ContextDirectories
  readonly quarantine: Quarantine
  /** The directory of the running replica of a context; undefined if none runs on this node. Its files are not spare. */
  readonly inUse: (context: string) => string | undefined
}

/**
 * Finds and reads the event files on this node that no running replica uses. Such *spare* files are in quarantine entries, in preserved
 * stores, in the folder `RETURNED` of a member that has brought a preserved store back, and in the folder `RESTORED`.
 *
 * They may be the last copy of an event, and are used in three ways:
 *
 * * `read` serves a segment that a primary has offloaded, when no member has it any more.
 * * `movable` names files that a replica can put in the place of its stubs.
 * * `sources` gives records for the repair of a corrupt file.
 *
 * Directories are found by the name of a context, so they may belong to an earlier context of that name, or hold erased content. Nothing
 * here tells them apart. Each user knows the checksum of the segment that it wants, from a stub or the manifest, and must verify it.
 */
export class SpareSegments {
  /** `bytes`: what repairs and reads of offloaded events have got from these files, on behalf of any node. */
  readonly stats = { bytes: 0 }
  /** By context: the directory that has served the last read. It is asked first, because its views have already verified that segment. */
  readonly #recent = new Map<string, { readonly directory: string; readonly views: SegmentViews }>()
  /** The last result of `sources` that `sourceAt` has asked for. */
  #listed:
    | { readonly context: string; readonly atMs: number; readonly sources: Promise<RecordSource[]> }
    | undefined

  constructor(private readonly options: SpareSegmentsOptions) {}

  /**
   * Returns `length` bytes from `position` of the file that the summary describes. The spare files may have other bounds, but must all be
   * in one directory. Returns undefined if no directory has exactly these records. The caller verifies the events in the bytes.
   */
  async read(
    context: string,
    summary: SegmentSummary,
    position: number,
    length: number
  ): Promise<Buffer | undefined> {
    const { fs, suffix } = this.options
    const directories = await this.directoriesOf(context)
    const recent = this.#recent.get(context)
    const candidates = directories.map(directory => ({
      directory,
      views: SegmentViews.inDirectory(fs, directory, [suffix, BACKUP_SUFFIX])
    }))
    if (recent !== undefined && directories.includes(recent.directory)) candidates.unshift(recent)
    for (const candidate of candidates) {
      const bytes = await candidate.views.read(summary, position, length).catch(() => undefined)
      if (bytes === undefined) continue
      this.#recent.set(context, candidate)
      return this.#counted(bytes)
    }
    this.#recent.delete(context)
    return undefined
  }

  /** Returns one source of records for each directory, as the directories are now. */
  async sources(context: string): Promise<RecordSource[]> {
    return this.directoriesOf(context).then(directories => directories.map(one => this.#sourceIn(one)))
  }

  /** Returns the source at an index of `sources`, or undefined beyond the last. Another node makes many small reads through it. */
  async sourceAt(context: string, position: number): Promise<RecordSource | undefined> {
    const atMs = this.options.clock.monotonicMs()
    if (this.#listed?.context !== context || atMs - this.#listed.atMs >= SOURCE_REUSE_MS)
      this.#listed = { context, atMs, sources: this.sources(context) }
    return (await this.#listed.sources)[position]
  }

  /**
   * Lists the files that the running replica may rename into the place of its stubs, which needs no free space: those in `RESTORED` and in
   * complete quarantine entries. Files of preserved stores are left out, because such a store must stay whole. `segment` is only what the
   * name of a file says.
   */
  async movable(context: string): Promise<{ readonly segment: number; readonly path: string }[]> {
    const { fs, suffix, quarantine, inUse } = this.options
    const own = inUse(context)
    if (own === undefined) return []
    const entries = (await quarantine.list()).filter(entry => entry.context === context && entry.isComplete)
    const files = []
    for (const folder of [join(own, RESTORED), ...entries.map(({ directory }) => directory)]) {
      for (const file of await fs.list(folder)) {
        const segment = parseEventFileName(file, suffix)
        if (segment !== undefined) files.push({ segment, path: join(folder, file) })
      }
    }
    return files
  }

  /**
   * Lists the directories with spare files of all contexts that have had this name: quarantine entries first, then the directories of
   * contexts, each the newest first. The order matters, because other nodes ask only for the first few.
   */
  async directoriesOf(context: string): Promise<string[]> {
    const { fs, suffix, directories, quarantine, inUse } = this.options
    const stores = await directories.allOf(context)
    const entries = (await quarantine.list()).filter(entry => entry.context === context)
    const candidates = [
      ...entries.sort((a, b) => b.atMs - a.atMs).map(({ directory }) => directory),
      ...stores.flatMap(directory => [directory, join(directory, RETURNED), join(directory, RESTORED)])
    ].filter(directory => directory !== inUse(context))
    const isEventFile = (name: string) => parseEventFileName(name, suffix) !== undefined
    const found: string[] = []
    for (const directory of candidates)
      if ((await fs.list(directory)).some(isEventFile)) found.push(directory)
    return found
  }

  #sourceIn(directory: string): RecordSource {
    const { fs, suffix } = this.options
    const files = LocalRecordSource.inDirectory(fs, directory, [suffix, BACKUP_SUFFIX])
    return {
      origin: 'spare',
      shifts: wanted => files.shifts(wanted),
      records: async (...range) => this.#counted(await files.records(...range))
    }
  }

  #counted(bytes: Buffer): Buffer {
    this.stats.bytes += bytes.length
    return bytes
  }
}

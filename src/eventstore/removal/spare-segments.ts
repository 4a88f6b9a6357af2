import { join } from 'node:path'
import type { Clock } from '../../kernel/index.js'
import {
  type FileSystem,
  LocalRecordSource,
  type RecordSource,
  type SegmentSummary,
  SegmentViews
} from '../../storage/index.js'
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
  /** The directory of the running replica of a context. */
  readonly inUse: (context: string) => string | undefined
}

/**
 * The event files on this node that no running replica uses: in quarantine, in preserved stores, and from backups. They may be the only copy
 * of offloaded events. Those of all contexts that have had a name count, because the checksum in a stub proves which are the right ones.
 */
export class SpareSegments {
  /** `bytes`: what repairs and reads of offloaded events have got from these files, on behalf of any node. */
  readonly stats = { bytes: 0 }
  /** By context: the directory that has served the last read. */
  readonly #recent = new Map<string, { readonly directory: string; readonly views: SegmentViews }>()
  #listed:
    | { readonly context: string; readonly atMs: number; readonly sources: Promise<RecordSource[]> }
    | undefined

  constructor(private readonly options: SpareSegmentsOptions) {}

  /** Unverified bytes of a segment's file. Undefined unless the records in one directory make exactly this segment. */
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

  /** Returns the source at a position of `sources`, for another node that reads piece by piece. */
  async sourceAt(context: string, position: number): Promise<RecordSource | undefined> {
    const atMs = this.options.clock.monotonicMs()
    if (this.#listed?.context !== context || atMs - this.#listed.atMs >= SOURCE_REUSE_MS)
      this.#listed = { context, atMs, sources: this.sources(context) }
    return (await this.#listed.sources)[position]
  }

  /** The files that a running replica may move into the place of its stubs, which takes no space. Preserved stores stay complete. */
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

  /** The directories that hold such files of a context: quarantine entries first, the newest at the front. */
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

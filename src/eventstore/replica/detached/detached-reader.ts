import { join } from 'node:path'
import {
  LocalRecordSource,
  type RecordSource,
  type SegmentSummary,
  VirtualSegments
} from '../../../storage/index.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import { BACKUP_SUFFIX, parseEventFileName } from '../directory/context-directories.js'
import { REUSABLE_DIRECTORY } from '../transfer/segment-install.js'
import type { QuarantineReaderOptions } from './quarantined-events.js'

/** Subdirectory of a context's directory. To replace lost offloaded segments, operators copy event files from a backup into it. */
export const RESTORED_DIRECTORY = 'restored'

/** How long a record source is reused for reads from peers. A source lists its files only once, and caches the locations of records. */
const SOURCE_REUSE_MS = 10_000

export interface SpareSegmentsOptions extends QuarantineReaderOptions, Pick<CoreDeps, 'clock'> {
  /** Returns the directory of a context's running replica, or undefined if none is running. The files in that directory are not spare. */
  readonly inUse: (context: string) => string | undefined
}

/**
 * Finds and reads the event files on this node that no running replica uses. These *spare* files are in quarantine entries, in preserved
 * stores, and in the `returned` and `restored` subdirectories of contexts.
 *
 * They may be the last copy of an event, and are used in three ways:
 *
 * - `read` serves a segment that a primary has offloaded, if no member has it anymore.
 * - `listMovable` lists the files that a replica can move over its stubs.
 * - `sources` provides records for repairing a corrupt file.
 *
 * Directories are matched by context name only, so they may belong to an earlier context with that name, or hold erased content. Every
 * caller knows the checksum of the segment that it needs, from a stub or the manifest, and must verify it.
 */
export class SpareSegments {
  /** `bytes` counts the bytes read from spare files for repairs and offloaded reads, on behalf of any node. */
  readonly stats = { bytes: 0 }
  /** For each context, the directory that served the last read. It is tried first, because `views` has already verified its segment. */
  readonly #recent = new Map<string, { readonly directory: string; readonly views: VirtualSegments }>()
  /** The result of `sources` that `sourceAt` has cached. */
  #listed:
    | { readonly context: string; readonly atMs: number; readonly sources: Promise<RecordSource[]> }
    | undefined

  constructor(private readonly options: SpareSegmentsOptions) {}

  /**
   * Reads `length` bytes at `position` of the segment that `summary` describes. The spare files may have different boundaries, but must all
   * be in one directory. Returns undefined if no directory has exactly these records. The caller must verify the events in the result.
   */
  async read(
    context: string,
    summary: SegmentSummary,
    position: number,
    length: number
  ): Promise<Buffer | undefined> {
    const { fs, suffix } = this.options
    const directories = await this.listDirectories(context)
    const recent = this.#recent.get(context)
    const candidates = directories.map(directory => ({
      directory,
      views: VirtualSegments.inDirectory(fs, directory, [suffix, BACKUP_SUFFIX])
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

  /** Returns one record source for each directory that currently holds spare files. */
  async sources(context: string): Promise<RecordSource[]> {
    return this.listDirectories(context).then(directories => directories.map(one => this.#sourceIn(one)))
  }

  /** Returns the element of `sources` at `position`, if there is one. The list is cached, because peers make many small reads. */
  async sourceAt(context: string, position: number): Promise<RecordSource | undefined> {
    const atMs = this.options.clock.monotonicMs()
    if (this.#listed?.context !== context || atMs - this.#listed.atMs >= SOURCE_REUSE_MS)
      this.#listed = { context, atMs, sources: this.sources(context) }
    return (await this.#listed.sources)[position]
  }

  /**
   * Lists the files that can replace the running replica's stubs with a rename, which needs no free space. They come from the `restored`
   * subdirectory and from complete quarantine entries. Files of preserved stores are excluded, because those stores must stay intact.
   * `segment` is parsed from the file name, and is not verified.
   */
  async listMovable(context: string): Promise<{ readonly segment: number; readonly path: string }[]> {
    const { fs, suffix, quarantine, inUse } = this.options
    const own = inUse(context)
    if (own === undefined) return []
    const entries = (await quarantine.list()).filter(entry => entry.context === context && entry.isComplete)
    const files = []
    for (const parent of [join(own, RESTORED_DIRECTORY), ...entries.map(({ directory }) => directory)]) {
      for (const file of await fs.list(parent)) {
        const segment = parseEventFileName(file, suffix)
        if (segment !== undefined) files.push({ segment, path: join(parent, file) })
      }
    }
    return files
  }

  /**
   * Lists the directories that hold spare files of any context, past or present, with this name. Quarantine entries come before context
   * directories, and each group is sorted newest first. The order matters, because other nodes request only the first few.
   */
  async listDirectories(context: string): Promise<string[]> {
    const { fs, suffix, directories, quarantine, inUse } = this.options
    const stores = await directories.listGenerations(context)
    const entries = (await quarantine.list()).filter(entry => entry.context === context)
    const candidates = [
      ...entries.sort((a, b) => b.atMs - a.atMs).map(({ directory }) => directory),
      ...stores.flatMap(directory => [
        directory,
        join(directory, REUSABLE_DIRECTORY),
        join(directory, RESTORED_DIRECTORY)
      ])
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
      shifts: request => files.shifts(request),
      records: async (...range) => this.#counted(await files.records(...range))
    }
  }

  #counted(bytes: Buffer): Buffer {
    this.stats.bytes += bytes.length
    return bytes
  }
}

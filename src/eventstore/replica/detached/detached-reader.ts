import { basename } from 'node:path'
import type { CommittedEntry } from '../../../consensus/index.js'
import {
  findUncheckpointedTransactions,
  type IntactRun,
  isStubFile,
  LocalRecordSource,
  openIfExists,
  parseSegmentFileName,
  type RecordSource,
  readIntactEvents,
  type SegmentSummary,
  salvageEvents,
  type TokenRange,
  type TransactionHeader,
  VirtualSegments
} from '../../../storage/index.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import { findPlaceholderTokens } from '../../core/placeholders.js'
import type { SegmentRewrite } from '../../core/ports.js'
import { mergeRanges } from '../../core/token-ranges.js'
import { BACKUP_SUFFIX, parseEventFileName } from '../directory/context-directories.js'
import { type PreservedManifest, PreservedState } from '../directory/preserved-state.js'
import type { DetachedReplica, DetachedReplicas } from './detached-replicas.js'

/** The half-open token range `[from, to)`. */
export interface DetachedRange {
  readonly from: number
  readonly to: number
}

export interface DetachedEvents {
  /** One range per non-empty file, in token order. If a file is missing, its tokens are counted in the preceding range. */
  readonly ranges: readonly DetachedRange[]
  /** The last transaction of the last range. */
  readonly last: TransactionHeader | undefined
  /** Set to the path of the newest file if that file is corrupt. The last token of the replica is then unknown. */
  readonly corruptFile?: string
}

/** How long a record source is reused for reads from peers. A source lists its files only once, and caches the locations of records. */
const SOURCE_REUSE_MS = 10_000

export interface DetachedReaderOptions extends Pick<CoreDeps, 'fs' | 'clock'> {
  readonly suffix: string
  readonly detached: DetachedReplicas
}

/**
 * Reads the detached replicas on this node, which may hold the last copy of an event.
 *
 * The methods that take a context's name search all replicas with that name. These may belong to an earlier context, or hold erased
 * content. Every caller knows the checksum of the segment that it needs, from a stub or the manifest, and must verify it.
 */
export class DetachedReader {
  /** `bytes` counts the bytes read for repairs and offloaded reads, on behalf of any node. */
  readonly stats = { bytes: 0 }
  /** For each context, the directory that served the last read. It is tried first, because `views` has already verified its segment. */
  readonly #recent = new Map<string, { readonly directory: string; readonly views: VirtualSegments }>()
  /** The result of `sources` that `sourceAt` has cached. */
  #listed:
    | { readonly context: string; readonly atMs: number; readonly sources: Promise<RecordSource[]> }
    | undefined

  constructor(private readonly options: DetachedReaderOptions) {}

  /** Reads the manifest of a replica's state. Throws a StorageCorruptionError if it is missing or corrupt. */
  manifest({ directory }: DetachedReplica): Promise<PreservedManifest> {
    return new PreservedState({ ...this.options, directory }).manifest()
  }

  /** Like `manifest`, but returns undefined for a replica that was detached without its state. */
  async findManifest(replica: DetachedReplica): Promise<PreservedManifest | undefined> {
    const state = new PreservedState({ ...this.options, directory: replica.directory })
    return (await state.isComplete()) ? state.manifest() : undefined
  }

  /** Yields the log entries after a replica's checkpoint. Throws a StorageCorruptionError if they are missing or corrupt. */
  logEntries({ directory }: DetachedReplica): AsyncGenerator<CommittedEntry[]> {
    return new PreservedState({ ...this.options, directory }).entries()
  }

  /** Yields every event that can still be read from the files whose token range `isWanted`. See `salvageEvents`. */
  async *salvage(
    { directory }: DetachedReplica,
    isWanted: (range: TokenRange) => boolean,
    onCorruption: () => void
  ): AsyncGenerator<IntactRun> {
    const { fs, suffix, detached } = this.options
    const source = LocalRecordSource.inDirectory(fs, directory, [suffix])
    const paths = await detached.eventFiles(directory)
    const firstTokens = paths.map(path => parseSegmentFileName(basename(path), suffix)!)
    for (const [i, from] of firstTokens.entries()) {
      const range = [from, firstTokens[i + 1] ?? Number.POSITIVE_INFINITY] as const
      if (isWanted(range)) yield* salvageEvents(source, range, onCorruption)
    }
  }

  /** Verifies a replica's keys and log. Throws a StorageCorruptionError if they are corrupt. */
  verifyState({ directory }: DetachedReplica): Promise<void> {
    return new PreservedState({ ...this.options, directory }).verify()
  }

  /** Returns the total size of a replica's event files, in bytes. */
  async sizeInBytes({ directory }: DetachedReplica): Promise<number> {
    let bytes = 0
    for (const path of await this.options.detached.eventFiles(directory)) {
      const file = await openIfExists(this.options.fs, path)
      if (file !== undefined) bytes += await file.size().finally(() => file.close())
    }
    return bytes
  }

  /** Determines which events a replica holds. Scans the newest non-empty file in full, but reads only the last bytes of the other files. */
  async findEvents({ directory }: DetachedReplica): Promise<DetachedEvents> {
    const { fs, suffix, detached } = this.options
    const location = { fs, directory, suffix }
    const ranges: DetachedRange[] = []
    let last: TransactionHeader | undefined
    let to = 0
    for (const path of (await detached.eventFiles(directory)).reverse()) {
      const from = parseSegmentFileName(basename(path), suffix)!
      const isStub = await isStubFile(fs, path)
      if (!isStub && last === undefined) {
        const start = { segment: from, length: 0, nextToken: from }
        const found = await findUncheckpointedTransactions(location, start, ({ events: _, ...stamp }) => {
          last = stamp
        })
        if (found?.gap !== undefined) return { ranges: [], last: undefined, corruptFile: path }
        to = found?.end.nextToken ?? from
      }
      if (!isStub && to > from) ranges.unshift({ from, to })
      to = from
    }
    return { ranges, last }
  }

  /** Returns the token ranges of the placeholders within one of a replica's ranges. Reads the whole file. */
  async findPlaceholders({ directory }: DetachedReplica, { from, to }: DetachedRange): Promise<TokenRange[]> {
    const source = LocalRecordSource.inDirectory(this.options.fs, directory, [this.options.suffix])
    const tokens: number[][] = []
    for await (const run of readIntactEvents(source, [from, to])) tokens.push(findPlaceholderTokens(run))
    return mergeRanges(tokens.flat().map(token => [token, token + 1]))
  }

  /**
   * Returns the summary of a file that would hold exactly this token range after a transformation. Returns undefined if the replica lacks
   * one of the events, or was detached before the transformation had passed the range.
   */
  async describe(
    { directory }: DetachedReplica,
    [from, to]: TokenRange,
    { versionMin, lastChanged }: SegmentRewrite
  ): Promise<SegmentSummary | undefined> {
    const { fs, suffix } = this.options
    const slices = await LocalRecordSource.inDirectory(fs, directory, [suffix]).slices(from, to)
    // A file without changes keeps its version. Files are rewritten in token order, so it is enough to check the last changed one.
    const last = slices?.findLast(({ file }) => file.info.firstToken <= lastChanged)
    if (last === undefined || last.file.info.version < versionMin) return undefined
    // A later transformation may have reached only some of the files, so the summary must not claim its version.
    return VirtualSegments.inDirectory(fs, directory, [suffix]).describe(from, to, versionMin)
  }

  /**
   * Reads `length` bytes at `position` of the segment that `summary` describes. The files may have different boundaries, but must all
   * be in one directory. Returns undefined if no directory has exactly these records. The caller must verify the events in the result.
   */
  async read(
    context: string,
    summary: SegmentSummary,
    position: number,
    length: number
  ): Promise<Buffer | undefined> {
    const { fs, suffix } = this.options
    const directories = await this.#listDirectories(context)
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

  /** Returns one record source for each replica that currently holds event files. */
  async sources(context: string): Promise<RecordSource[]> {
    return this.#listDirectories(context).then(directories => directories.map(one => this.#sourceIn(one)))
  }

  /** Returns the element of `sources` at `position`, if there is one. The list is cached, because peers make many small reads. */
  async sourceAt(context: string, position: number): Promise<RecordSource | undefined> {
    const atMs = this.options.clock.monotonicMs()
    if (this.#listed?.context !== context || atMs - this.#listed.atMs >= SOURCE_REUSE_MS)
      this.#listed = { context, atMs, sources: this.sources(context) }
    return (await this.#listed.sources)[position]
  }

  async #listDirectories(context: string): Promise<string[]> {
    const { fs, suffix, detached } = this.options
    const isEventFile = (name: string) => parseEventFileName(name, suffix) !== undefined
    const found: string[] = []
    for (const { directory } of await detached.list(context))
      if ((await fs.list(directory)).some(isEventFile)) found.push(directory)
    return found
  }

  #sourceIn(directory: string): RecordSource {
    const { fs, suffix } = this.options
    const files = LocalRecordSource.inDirectory(fs, directory, [suffix, BACKUP_SUFFIX])
    return {
      origin: 'detached',
      shifts: request => files.shifts(request),
      records: async (...range) => this.#counted(await files.records(...range))
    }
  }

  #counted(bytes: Buffer): Buffer {
    this.stats.bytes += bytes.length
    return bytes
  }
}

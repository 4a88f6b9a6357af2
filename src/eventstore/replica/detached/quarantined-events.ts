import { basename, dirname } from 'node:path'
import {
  findUncheckpointedTransactions,
  isStubFile,
  LocalRecordSource,
  OfflineSegments,
  parseSegmentFileName,
  readIntactEvents,
  StorageCorruptionError,
  type TokenRange,
  type TransactionHeader
} from '../../../storage/index.js'
import { hasClassicEvents } from '../../core/append/transaction-scan.js'
import { LOG_START } from '../../core/checkpointer.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import type { ContextDirectories } from '../directory/context-directories.js'
import { BACKUP_CONTEXT_ID, PreservedState } from '../directory/preserved-state.js'
import { findPlaceholderTokens } from '../integrity/placeholders.js'
import { mergeRanges } from '../integrity/token-ranges.js'
import type { Quarantine, QuarantineEntry } from './detached-replicas.js'

/** The half-open token range `[from, to)`. */
export interface QuarantinedRange {
  readonly from: number
  readonly to: number
}

export interface QuarantinedEvents {
  /** One range per non-empty file, in token order. If a file is missing, its tokens are counted in the preceding range. */
  readonly ranges: readonly QuarantinedRange[]
  /** The last transaction of the last range. */
  readonly last: TransactionHeader | undefined
  /** Set to the path of the newest file if that file is corrupt. The last token of the entry is then unknown. */
  readonly corruptFile?: string
}

export interface QuarantineReaderOptions extends Pick<CoreDeps, 'fs'> {
  readonly suffix: string
  readonly quarantine: Quarantine
  readonly directories: ContextDirectories
}

const START = { segment: 0, length: 0, nextToken: 0 }

/** Inspects and restores the events in quarantine entries. */
export class QuarantineReader {
  constructor(private readonly options: QuarantineReaderOptions) {}

  /** Determines which events an entry holds. Scans the newest non-empty file in full, but reads only the last bytes of the other files. */
  async findEvents({ directory }: QuarantineEntry): Promise<QuarantinedEvents> {
    const { fs, suffix, quarantine } = this.options
    const location = { fs, directory, suffix }
    const ranges: QuarantinedRange[] = []
    let last: TransactionHeader | undefined
    let to = 0
    for (const path of (await quarantine.eventFiles(directory)).reverse()) {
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

  /** Returns the token ranges of the placeholders within one of an entry's ranges. Reads the whole file. */
  async findPlaceholders(
    { directory }: QuarantineEntry,
    { from, to }: QuarantinedRange
  ): Promise<TokenRange[]> {
    const source = LocalRecordSource.inDirectory(this.options.fs, directory, [this.options.suffix])
    const tokens: number[][] = []
    for await (const run of readIntactEvents(source, [from, to])) tokens.push(findPlaceholderTokens(run))
    return mergeRanges(tokens.flat().map(token => [token, token + 1]))
  }

  /**
   * Verifies an entry and turns it into a preserved store. The next context named `name` starts from that store. Throws a
   * StorageCorruptionError, and leaves the entry in quarantine, if a file is corrupt or missing.
   */
  async restore(
    entry: QuarantineEntry,
    name: string
  ): Promise<{ readonly dcb: boolean; readonly nextToken: number; readonly hasState: boolean }> {
    const { fs, suffix, quarantine, directories } = this.options
    const target = directories.restoreTarget(name)
    const location = { fs, directory: entry.directory, suffix }
    const state = new PreservedState(location)
    if (!(await state.isComplete())) await this.#describeBareFiles(entry)
    const { segments, checkpoint, dcb, logEnd } = await state.manifest()
    await state.verify()
    await new OfflineSegments(location).verify(segments, checkpoint.segments)
    await state.reassign(BACKUP_CONTEXT_ID)
    await fs.removeIfEmpty(target)
    await fs.rename(entry.directory, target)
    await fs.syncDirectory(dirname(target))
    await fs.syncDirectory(dirname(entry.directory))
    await quarantine.removeMetadata(target)
    return { dcb, nextToken: segments.at(-1)!.nextToken, hasState: logEnd.index > 0 }
  }

  /** Writes an empty checkpoint for event files that have no state. Opening the store then recovers all events from the files. */
  async #describeBareFiles(entry: QuarantineEntry): Promise<void> {
    const location = { ...this.options, directory: entry.directory }
    let dcb = false
    const found = await findUncheckpointedTransactions(location, START, ({ events }) => {
      dcb ||= !hasClassicEvents(events)
    })
    const { ranges } = await this.findEvents(entry)
    if (found === undefined || found.gap !== undefined || found.end.nextToken !== ranges.at(-1)?.to)
      throw new StorageCorruptionError(
        `${entry.directory} has no intact event with token ${found?.end.nextToken ?? 0}, and a context cannot be restored with a gap in its events`
      )
    const segments = await new OfflineSegments(location).describe(START)
    const empty = { position: LOG_START, logEnd: LOG_START, checkpoint: { segments: START } }
    await new PreservedState(location).write({ contextId: BACKUP_CONTEXT_ID, dcb, ...empty, segments }, {})
  }
}

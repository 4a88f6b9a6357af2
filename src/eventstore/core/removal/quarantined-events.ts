import { basename, dirname } from 'node:path'
import {
  type FileSystem,
  findUncheckpointedTransactions,
  isStubFile,
  LocalRecordSource,
  OfflineSegments,
  parseSegmentFileName,
  readIntactEvents,
  StorageCorruptionError,
  type TransactionStamp
} from '../../../storage/index.js'
import { hasClassicEvents } from '../append/transaction-scan.js'
import { findPlaceholderTokens } from '../integrity/placeholders.js'
import { joinRanges } from '../integrity/token-ranges.js'
import { BACKUP_CONTEXT_ID, PreservedState } from '../preserved/preserved-state.js'
import type { Quarantine, QuarantineEntry } from './quarantine.js'

/** The half-open token range `[from, to)`. */
export interface QuarantinedRange {
  readonly from: number
  readonly to: number
}

/** Describes the events in a quarantine entry. */
export interface QuarantinedEvents {
  /** One range per non-empty file, in token order. If files are missing in between, the preceding range includes their tokens. */
  readonly ranges: readonly QuarantinedRange[]
  /** The last transaction of the last range. */
  readonly last: TransactionStamp | undefined
  /** Path of the newest file if it is corrupt, in which case the end of its events is unknown. */
  readonly corruptFile?: string
}

interface Storage {
  readonly fs: FileSystem
  readonly suffix: string
  readonly quarantine: Quarantine
}

const START = { segment: 0, length: 0, nextToken: 0 }

/** Determines which events an entry holds. It scans the newest non-empty file in full, but reads only the last bytes of the others. */
export async function findQuarantinedEvents(
  { directory }: QuarantineEntry,
  { fs, suffix, quarantine }: Storage
): Promise<QuarantinedEvents> {
  const ranges: QuarantinedRange[] = []
  let last: TransactionStamp | undefined
  let to = 0
  for (const path of (await quarantine.eventFiles(directory)).reverse()) {
    const from = parseSegmentFileName(basename(path), suffix)!
    const isStub = await isStubFile(fs, path)
    if (!isStub && last === undefined) {
      const start = { segment: from, length: 0, nextToken: from }
      const found = await findUncheckpointedTransactions(
        { fs, directory, suffix },
        start,
        ({ events: _, ...stamp }) => {
          last = stamp
        }
      )
      if (found?.gap !== undefined) return { ranges: [], last: undefined, corruptFile: path }
      to = found?.end.nextToken ?? from
    }
    if (!isStub && to > from) ranges.unshift({ from, to })
    to = from
  }
  return { ranges, last }
}

/** Returns the token ranges of the placeholders within one of an entry's ranges. Reads the whole file. */
export async function findPlaceholders(
  { directory }: QuarantineEntry,
  { from, to }: QuarantinedRange,
  { fs, suffix }: Storage
) {
  const tokens: number[][] = []
  for await (const run of readIntactEvents(LocalRecordSource.inDirectory(fs, directory, [suffix]), [
    from,
    to
  ]))
    tokens.push(findPlaceholderTokens(run))
  return joinRanges(tokens.flat().map(token => [token, token + 1]))
}

/**
 * Verifies an entry, and moves it to `target` as a preserved store that a new context can start from. Throws a StorageCorruptionError, and
 * leaves the entry in quarantine, if a file is corrupt or missing.
 */
export async function restoreQuarantined(
  entry: QuarantineEntry,
  target: string,
  storage: Storage
): Promise<{ readonly dcb: boolean; readonly nextToken: number; readonly hasState: boolean }> {
  const { fs, suffix, quarantine } = storage
  const location = { fs, directory: entry.directory, suffix }
  const state = new PreservedState(location)
  if (!(await state.isComplete())) await describeBareFiles(entry, storage)
  const { segments, checkpoint, dcb, logEnd } = await state.manifest()
  await state.verify()
  await new OfflineSegments(location).verify(segments, checkpoint.segments)
  await state.reassign(BACKUP_CONTEXT_ID)
  await fs.removeIfEmpty(target)
  await fs.rename(entry.directory, target)
  await fs.syncDirectory(dirname(target))
  await fs.syncDirectory(dirname(entry.directory))
  await quarantine.removeNote(target)
  return { dcb, nextToken: segments.at(-1)!.nextToken, hasState: logEnd.index > 0 }
}

/** Writes an empty checkpoint for event files that have no state. Opening the store then recovers all events from the files. */
async function describeBareFiles(entry: QuarantineEntry, storage: Storage): Promise<void> {
  const location = { ...storage, directory: entry.directory }
  let dcb = false
  const found = await findUncheckpointedTransactions(location, START, ({ events }) => {
    dcb ||= !hasClassicEvents(events)
  })
  const { ranges } = await findQuarantinedEvents(entry, storage)
  if (found === undefined || found.gap !== undefined || found.end.nextToken !== ranges.at(-1)?.to)
    throw new StorageCorruptionError(
      `${entry.directory} has no intact event with token ${found?.end.nextToken ?? 0}, and a context cannot be restored with a gap in its events`
    )
  const position = { index: 0, term: 0 }
  const segments = await new OfflineSegments(location).describe(START)
  await new PreservedState(location).write(
    {
      contextId: BACKUP_CONTEXT_ID,
      dcb,
      position,
      checkpoint: { segments: START },
      logEnd: position,
      segments
    },
    {}
  )
}

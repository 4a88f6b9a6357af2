import {
  appendedFramesOf,
  type DetachedReplica,
  type EventStore,
  findPlaceholderTokens
} from '../../../eventstore/index.js'
import {
  type IntactRun,
  iterateEvents,
  StorageCorruptionError,
  type TokenRange,
  type TransactionHeader
} from '../../../storage/index.js'

/** An event of a quarantine entry. */
export interface EntryEvent {
  readonly token: number
  /** The stored form. */
  readonly bytes: Buffer
  /** Absent if the header of its record is corrupt. */
  readonly transaction: TransactionHeader | undefined
  /** Whether only the entry's log has it. Its append may then have been refused or never committed, and its token is a guess. */
  readonly isUnapplied: boolean
}

export interface EntryReadOptions {
  /** If set, the files that have none of these tokens may be skipped. */
  readonly ranges?: readonly TokenRange[]
  /** Called whenever a part of the entry cannot be read. */
  readonly onCorruption?: () => void
}

type Reader = EventStore['detachedReader']

/** Bounds of a batch, which only its last transaction may exceed. */
const BATCH_EVENTS_MAX = 1000
const BATCH_BYTES_MAX = 1024 * 1024

/**
 * Yields all that a purge would destroy of an entry's events, in token order and in non-empty batches. These are the intact events of its
 * files, followed by the appends that only its log has, because a corrupt replica cannot apply it. Placeholders are omitted.
 */
export async function* readEntryEvents(
  reader: Reader,
  entry: DetachedReplica,
  options: EntryReadOptions = {}
): AsyncGenerator<EntryEvent[]> {
  let batch: EntryEvent[] = []
  let batchBytes = 0
  for await (const { firstToken, events, transaction, isUnapplied = false } of runsOf(
    reader,
    entry,
    options
  )) {
    const isFull = batch.length >= BATCH_EVENTS_MAX || batchBytes >= BATCH_BYTES_MAX
    // A member can find only the start of a transaction.
    if (isFull && firstToken === transaction?.firstToken) {
      yield batch
      batch = []
      batchBytes = 0
    }
    const placeholders = new Set(findPlaceholderTokens({ firstToken, events }))
    let token = firstToken
    for (const bytes of iterateEvents(events)) {
      if (!placeholders.has(token)) {
        batch.push({ token, bytes, transaction, isUnapplied })
        batchBytes += bytes.length
      }
      token++
    }
  }
  if (batch.length > 0) yield batch
}

async function* runsOf(
  reader: Reader,
  entry: DetachedReplica,
  { ranges, onCorruption = () => {} }: EntryReadOptions
): AsyncGenerator<IntactRun & { readonly isUnapplied?: boolean }> {
  const tolerateCorruption = (error: unknown): undefined => {
    if (!(error instanceof StorageCorruptionError)) throw error
    onCorruption()
  }
  const manifest = await reader.findManifest(entry).catch(tolerateCorruption)
  const checkpointToken = manifest?.checkpoint.segments.nextToken ?? Number.POSITIVE_INFINITY
  // The files are complete up to this point. A log entry before it that has no record in them was refused.
  let complete = { index: manifest?.position.index ?? 0, nextToken: checkpointToken }
  // A crash can leave a gap in the files after the checkpoint.
  const indexesAfterGap = new Set<number>()
  let nextToken = manifest === undefined ? 0 : checkpointToken
  const isWanted = ([from, to]: TokenRange) =>
    ranges === undefined || to > checkpointToken || ranges.some(([first, next]) => first < to && from < next)
  for await (const run of reader.salvage(entry, isWanted, onCorruption)) {
    const { firstToken, count, transaction } = run
    nextToken = Math.max(nextToken, firstToken + count)
    if (firstToken >= checkpointToken && count === transaction?.count) {
      if (firstToken === complete.nextToken) complete = { index: transaction.logIndex, nextToken }
      else indexesAfterGap.add(transaction.logIndex)
    }
    yield run
  }
  if (manifest === undefined) return
  try {
    for await (const entries of reader.logEntries(entry))
      for (const { index: logIndex, term: logTerm, data } of entries) {
        const append = logIndex > complete.index && !indexesAfterGap.has(logIndex) && appendedFramesOf(data)
        if (!append) continue
        const { frames: events, count, storedAtMs } = append
        const transaction = { firstToken: nextToken, count, logIndex, logTerm, storedAtMs }
        yield { firstToken: nextToken, count, events, transaction, isUnapplied: true }
        nextToken += count
      }
  } catch (error) {
    tolerateCorruption(error)
  }
}

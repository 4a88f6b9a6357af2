import type { GroupPosition } from '../../../consensus/index.js'
import type { SegmentSummary, TransactionRecord } from '../../../storage/index.js'
import type { PortableCheckpoint } from '../../core/state-schema.js'

/** A context as of one checkpoint, in a backup or in a running replica. */
export interface CopyOrigin {
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  /** Retention has deleted the events before this token. */
  readonly firstToken: number
  /** The segments that have events from `firstToken` on, in token order. */
  readonly segments: readonly SegmentSummary[]
  /** Reads one of `segments`, like `readRecords`. */
  read(
    segment: SegmentSummary,
    consume: (records: TransactionRecord[]) => Promise<void> | void
  ): Promise<void>
  /** Yields the keys in order, encoded with `encodeKeyValue`. May be called only once. */
  keys(): AsyncIterable<Buffer>
}

/** The last token, and the last time of storage in milliseconds since the epoch, that a copy may include. Both default to the end. */
export interface CutPoint {
  readonly untilToken?: number | undefined
  readonly untilMs?: number | undefined
}

/** The boundary between two transactions. */
export interface Cut {
  /** The last transaction that the copy has. */
  readonly before: TransactionRecord
  /** The first transaction that it lacks, if there is one. */
  readonly after: TransactionRecord | undefined
  /** See `StateCut`. */
  readonly nextToken: number
  readonly untilMs: number
}

/** Finds the cut before the first transaction that extends beyond a point. Throws if the token is unknown, or no event would remain. */
export async function locateCut(origin: CopyOrigin, point: CutPoint): Promise<Cut> {
  const { segments, firstToken } = origin
  const lastToken = origin.checkpoint.segments.nextToken - 1
  const { untilToken = lastToken, untilMs = Number.POSITIVE_INFINITY } = point
  if (segments.length === 0) throw new Error('The source has no events')
  if (untilToken < firstToken || untilToken > lastToken)
    throw new Error(`The source has no token ${untilToken}. Choose one from ${firstToken} to ${lastToken}`)
  const isBeyond = (record: TransactionRecord) =>
    endOf(record) - 1 > untilToken || record.storedAtMs > untilMs
  let before: TransactionRecord | undefined
  let after: TransactionRecord | undefined
  // This is a binary search, because a segment may have to be downloaded. Its first guess is nearly always right for a token or a recent time.
  let [low, high] = [0, segments.length - 1]
  for (let i = segments.findIndex(one => one.nextToken > untilToken); low <= high; i = (low + high) >> 1) {
    await origin.read(segments[i]!, records => {
      for (const record of records) {
        if (high < i) return
        if (isBeyond(record)) [after, high] = [record, i - 1]
        else [before, low] = [record, i + 1]
      }
    })
  }
  if (before === undefined || endOf(before) <= firstToken)
    throw new Error(
      `No event precedes the cut: the source's first transaction ends at token ${endOf(after!) - 1}, and was stored at ${new Date(after!.storedAtMs).toISOString()}. Choose a later point, or an earlier backup`
    )
  const lastMs = after === undefined ? untilMs : Math.max(before.storedAtMs, after.storedAtMs - 1)
  return { before, after, nextToken: endOf(before), untilMs: Math.min(untilMs, lastMs) }
}

function endOf({ firstToken, count }: TransactionRecord): number {
  return firstToken + count
}

import { FRAME_HEADER_BYTES, readU32, verifyFrame } from '../format/event-frames.js'
import { RECORD_HEADER_BYTES, type RecordHeader } from '../format/record-header.js'
import type { TransactionHeader } from '../offline-segments.js'
import type { RecordSource, TokenRange } from '../types.js'
import { isIntactRecord, mergeFrames, ReadAheadBuffer, type RecordSpan, walkRecords } from './record-walk.js'

/** Consecutive events of one transaction that match their checksums. `events` holds their frames. */
export interface IntactRun {
  readonly firstToken: number
  readonly count: number
  readonly events: Buffer
  /** Absent if the header of the record is corrupt. */
  readonly transaction?: TransactionHeader
}

/** Without a record header, only the frame itself gives its length, which may be corrupt too. */
const FRAME_BYTES_MAX = 64 * 1024 * 1024

/**
 * Yields every event that can still be read from one file of a source, even behind a corrupt record header. `from` must be the first token
 * of a record. Calls `onCorruption` whenever it has to skip something.
 */
export async function* salvageEvents(
  source: RecordSource,
  [from, to]: TokenRange,
  onCorruption = () => {}
): AsyncGenerator<IntactRun> {
  const window = new ReadAheadBuffer((offset, length) => source.records(from, offset, length))
  const limit = { position: Number.POSITIVE_INFINITY, token: to }
  for await (const span of walkRecords(window, { position: 0, token: from }, limit)) {
    const { start, header } = span
    if (header !== undefined) {
      const runs = intactRunsOf(await window.at(start.position, header.length), header)
      if (runs[0]?.count !== header.count) onCorruption()
      yield* runs
    } else if ((await window.at(start.position, 1)).length > 0) {
      onCorruption()
      yield* framesBehindHeader(window, span)
    }
  }
}

/** Splits a record, which may be corrupt or truncated, into its runs of intact events. */
export function intactRunsOf(record: Buffer, header: RecordHeader): IntactRun[] {
  const { firstToken, count, logIndex, logTerm, storedAtMs } = header
  const transaction = { firstToken, count, logIndex, logTerm, storedAtMs }
  const corrupt = isIntactRecord(record, header) ? [] : mergeFrames([record], header).corrupt
  const runs: IntactRun[] = []
  let run = { index: 0, offset: RECORD_HEADER_BYTES }
  for (const next of [...corrupt, { index: count, count: 0, offset: header.length, end: 0 }]) {
    const events = record.subarray(run.offset, next.offset)
    if (next.index > run.index)
      runs.push({ firstToken: firstToken + run.index, count: next.index - run.index, events, transaction })
    run = { index: next.index + next.count, offset: next.end }
  }
  return runs
}

async function* framesBehindHeader(
  window: ReadAheadBuffer,
  { start, end }: RecordSpan
): AsyncGenerator<IntactRun> {
  let position = start.position + RECORD_HEADER_BYTES
  for (let firstToken = start.token; firstToken < end.token; firstToken++) {
    const head = await window.at(position, FRAME_HEADER_BYTES)
    if (head.length < FRAME_HEADER_BYTES) return
    const length = FRAME_HEADER_BYTES + readU32(head, 0)
    if (length > Math.min(FRAME_BYTES_MAX, end.position - position)) return
    const events = await window.at(position, length)
    if (!verifyFrame(events, 0)) return
    yield { firstToken, count: 1, events }
    position += length
  }
}

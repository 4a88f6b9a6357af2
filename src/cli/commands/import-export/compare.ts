import { ClassicTag, LastFields, readAggregateKey, withInt64 } from '../../../wire/index.js'
import { classicView, EventCursor, type EventLog, type LogEvent, type TokenRange } from './event-log.js'
import { formatLine } from './format-line.js'

export interface Pair {
  readonly source: LogEvent
  readonly target: LogEvent
}

/** Reads a range of both logs, and yields the events with the same token side by side. */
export async function* readPairs(
  source: EventLog,
  target: EventLog,
  range: TokenRange
): AsyncGenerator<Pair[]> {
  const cursor = new EventCursor(target.read(range))
  try {
    for await (const batch of source.read(range)) {
      const pairs: Pair[] = []
      for (const event of batch) pairs.push({ source: event, target: await cursor.next() })
      yield pairs
    }
  } finally {
    await cursor.close()
  }
}

/** Returns whether the target has the source's event, byte for byte. Tags are not compared, because they can change. */
export function isSameEvent({ source, target }: Pair): boolean {
  // If both APIs describe an event completely, it may be read back through the other one.
  if (source.api !== target.api) return classicLine(source) === classicLine(target)
  return (
    source.bytes.equals(target.bytes) ||
    (source.tags !== undefined && withSequenceLast(source).equals(withSequenceLast(target)))
  )
}

function classicLine(event: LogEvent): string {
  return formatLine({ ...event, api: 'aggregate', bytes: classicView(event), tags: undefined })
}

/** A DCB context moves the sequence number of an aggregate's event to the end of the message. */
function withSequenceLast({ api, bytes }: LogEvent): Buffer {
  if (api === 'dcb' || readAggregateKey(bytes) === undefined) return bytes
  return withInt64(bytes, ClassicTag.sequence, new LastFields(bytes).int64(ClassicTag.sequence))
}

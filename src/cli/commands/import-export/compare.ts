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
      const others = await cursor.take(batch.length)
      yield batch.map((event, i) => ({ source: event, target: others[i]! }))
    }
  } finally {
    await cursor.close()
  }
}

/** Returns whether the target has the source's event. Only the order of fields may differ. Tags are not compared, because they can change. */
export function isSameEvent({ source, target }: Pair): boolean {
  if (source.api !== target.api)
    // If both APIs describe an event completely, it may be read back through the other one.
    return contentOf(asClassic(source)) === contentOf(asClassic(target))
  return source.bytes.equals(target.bytes) || contentOf(source) === contentOf(target)
}

function asClassic(event: LogEvent): LogEvent {
  return { ...event, api: 'aggregate', bytes: classicView(event) }
}

function contentOf(event: LogEvent): string {
  return formatLine({ ...event, tags: undefined })
}

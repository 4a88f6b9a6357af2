import { counted, formatCount } from '../../../src/cli/progress.js'
import { READ, wrapMessage } from '../../../src/wire/index.js'
import { describeEvent } from './cut.js'
import {
  aggregateTags,
  classicView,
  EventCursor,
  type EventLog,
  type LogEvent,
  type TokenRange
} from './event-log.js'
import { formatLine } from './format-line.js'

const LISTED_EVENTS_MAX = 20
/** The metadata entry that the plugin `encryption` adds for readers, and never stores. */
const SHREDDED_KEY = 'myelin.shredded'

export interface Pair {
  readonly source: LogEvent
  readonly target: LogEvent
}

/** Returns the first token in the range at which the target has an event that the source lacks. */
export async function findForeignEvent(
  source: EventLog,
  target: EventLog,
  { from, to }: TokenRange
): Promise<number | undefined> {
  const end = Math.max(from, Math.min(to, (await source.range()).to))
  for await (const pairs of readPairs(source, target, { from, to: end })) {
    const different = pairs.find(pair => !isSameEvent(pair))
    if (different !== undefined) return different.target.token
  }
  return end < to ? end : undefined
}

/**
 * Lists the events that only one of the logs has, and says what to do. The import cannot know which side is in use, so it never advises
 * giving one up.
 *
 * @param token A token at which the target has an event that the source lacks.
 */
export async function describeDivergence(source: EventLog, target: EventLog, token: number): Promise<string> {
  const [inSource, inTarget] = [await source.range(), await target.range()]
  const differs = async (at: number) =>
    (await findForeignEvent(source, target, { from: at, to: at + 1 })) !== undefined
  let first = token
  for (let low = Math.max(inSource.from, inTarget.from); low < first;) {
    const middle = Math.floor((low + first) / 2)
    if (await differs(middle)) first = middle
    else low = middle + 1
  }
  const last = Math.min(inSource.to, inTarget.to) - 1
  const isChanged = first < last && !(await differs(last))
  const surplus = ({ from, to }: TokenRange) => ({
    from: Math.max(from, first),
    to: isChanged ? first + 1 : to
  })
  const cause = isChanged
    ? 'Later events agree, so a transformation or a plugin may have changed events on either side.'
    : first >= inSource.to
      ? 'The target is ahead. If the applications already use it, there is nothing left to import.'
      : `The two sides have diverged at token ${first}, and cannot be merged.`
  return [
    cause,
    ...(await listEvents(source, surplus(inSource))),
    ...(await listEvents(target, surplus(inTarget))),
    `Keep both sides, because these events may exist nowhere else. "myelin export --since ${first}" shows them in full. To make a new copy, choose a new context with --into. See "If the two sides have diverged" in docs/how-to/migrate-from-axon-server.md`
  ].join('\n')
}

/** Returns lines that list the first events in a range which only this log has. */
export async function listEvents(log: EventLog, { from, to }: TokenRange): Promise<string[]> {
  if (from >= to) return []
  const end = Math.min(to, from + LISTED_EVENTS_MAX)
  const lines = [`Only in ${log.name} (${counted(to - from, 'event')}):`]
  for await (const events of log.read({ from, to: end })) lines.push(...events.map(describeEvent))
  return end < to ? [...lines, `  and ${formatCount(to - end)} more`] : lines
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
  if (source.api === target.api)
    return source.bytes.equals(target.bytes) || contentOf(source) === contentOf(target)
  // If both APIs describe an event completely, it may be read back through the other one.
  const [classic, tagged] = source.api === 'aggregate' ? [source, target] : [target, source]
  const bytes = classicView({ ...tagged, tags: aggregateTags(classic.bytes) })
  return contentOf(classic) === contentOf({ ...classic, bytes })
}

function contentOf({ token, api, bytes }: LogEvent): string {
  return formatLine({ token, api, bytes: withoutShreddedFlag(bytes, api), tags: undefined })
}

/** Returns an event or snapshot without the flag, which a copy has only if the subject is shredded in its context too. */
export function withoutShreddedFlag(bytes: Buffer, api: LogEvent['api']): Buffer {
  if (!bytes.includes(SHREDDED_KEY)) return bytes
  const { message } = api === 'aggregate' ? READ.event(bytes) : READ.taggedEvent(wrapMessage(1, bytes))
  message!.setMetaData(SHREDDED_KEY, undefined)
  return message!.bytes
}

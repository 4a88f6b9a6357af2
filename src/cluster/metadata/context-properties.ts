import { parseBoolean, parseDataSize, parseDuration, parseList } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'

type Properties = Readonly<Record<string, string>>

export const RETENTION_TIME = 'event.retention-time'
export const DELETES_LAST_COPY = 'event.retention-deletes-last-copy'
export const DELETED_EVENTS = 'event.deleted-events'

const DURATION = { parse: parseRetentionMs, expected: 'a duration such as 30d, 12h, 90m (minutes) or P30D' }
const SIZE = { parse: parseDataSize, expected: 'a size such as 256MB' }
const FORMATS = new Map<string, { parse(text: string): unknown; readonly expected: string }>([
  [RETENTION_TIME, DURATION],
  [DELETES_LAST_COPY, { parse: parseBoolean, expected: 'true or false' }],
  [DELETED_EVENTS, { parse: text => /^(fail|ignore)$/.exec(text)?.[0], expected: 'fail or ignore' }],
  ['snapshot.retention-time', DURATION],
  ['event.segment-size', SIZE],
  ['snapshot.segment-size', SIZE]
])

export interface RetentionPolicy {
  /** Infinite: the events stay on every member. */
  readonly keptMs: number
  /** Older events are deleted on all members. False: primaries drop them, and secondaries keep them. */
  readonly deletes: boolean
  /** Why the context deletes nothing although it is told to, and what to do. */
  readonly fault?: string
  /** Reads and conditions treat deleted events as if they had never existed. */
  readonly ignoresDeleted: boolean
}

/**
 * Throws AXONIQ-2311 for a known property whose value cannot be read, and for a retention time without a unit that would delete last
 * copies. An empty value means that the property is not set. `stored`: what the context has before the change.
 */
export function checkProperties(properties: Properties, stored: Properties = {}): void {
  for (const [key, value] of Object.entries(properties)) {
    const format = FORMATS.get(key)
    if (format === undefined || value === '' || format.parse(value) !== undefined) continue
    throw new ServerError(
      'AXONIQ-2311',
      `Nothing was changed: the property ${key} must be ${format.expected}, not "${value}"`
    )
  }
  const merged = { ...stored, ...properties }
  const fault =
    RETENTION_TIME in properties || DELETES_LAST_COPY in properties ? deletionFault(merged) : undefined
  if (fault !== undefined) throw new ServerError('AXONIQ-2311', `Nothing was changed: ${fault}`)
}

/** The keys that are kept without any effect. */
export function unreadProperties(properties: Properties): string[] {
  return Object.keys(properties).filter(
    key => ![RETENTION_TIME, DELETES_LAST_COPY, DELETED_EVENTS].includes(key)
  )
}

/**
 * A deletion never uses the default time. A time that is unreadable or has no unit deletes nothing: an earlier release may have accepted
 * it, or two changes may have overtaken each other.
 */
export function retentionPolicy(
  properties: Properties,
  hasSecondary: boolean,
  defaultMs: number
): RetentionPolicy {
  const time = properties[RETENTION_TIME] ?? ''
  const keptMs = parseRetentionMs(time) ?? Number.POSITIVE_INFINITY
  const ignoresDeleted = properties[DELETED_EVENTS] === 'ignore'
  if (hasSecondary) return { keptMs: time === '' ? defaultMs : keptMs, deletes: false, ignoresDeleted }
  const fault = deletionFault(properties)
  if (fault === undefined && asksForDeletion(properties)) return { keptMs, deletes: true, ignoresDeleted }
  return { keptMs: Number.POSITIVE_INFINITY, deletes: false, ignoresDeleted, ...(fault && { fault }) }
}

/** True if the context has a retention time, and is told to delete last copies. */
export function asksForDeletion(properties: Properties): boolean {
  return Boolean(properties[RETENTION_TIME]) && parseBoolean(properties[DELETES_LAST_COPY] ?? '') === true
}

/** It does not depend on the roles, because the last SECONDARY may be removed at any time. */
function deletionFault(properties: Properties): string | undefined {
  if (!asksForDeletion(properties)) return undefined
  const time = properties[RETENTION_TIME]!
  if (parseRetentionMs(time) !== undefined && parseList(time).every(item => /\d[a-z]/i.test(item)))
    return undefined
  return `with ${DELETES_LAST_COPY}=true, ${RETENTION_TIME} must be a duration with a unit, not "${time}". Set it to a value such as 90d, 12h or P90D`
}

/** A list has a time for each storage tier, and counts as their sum. `6M` is refused, because it looks like months and would be minutes. */
function parseRetentionMs(text: string): number | undefined {
  const times = parseList(text).map(item => (/^\+?\d+M$/.test(item) ? -1 : (parseDuration(item, 'ms') ?? -1)))
  return times.length > 0 && times.every(ms => ms >= 0) ? times.reduce((sum, ms) => sum + ms) : undefined
}

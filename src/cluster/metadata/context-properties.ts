import { parseBoolean, parseDataSize, parseDuration, parseList } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'

type Properties = Readonly<Record<string, string>>

export const RETENTION_TIME = 'event.retention-time'
export const DELETES_LAST_COPY = 'event.retention-deletes-last-copy'

const DURATION = { parse: parseRetentionMs, expected: 'a duration such as 30d, 12h, 90m (minutes) or P30D' }
const SIZE = { parse: parseDataSize, expected: 'a size such as 256MB' }
const FORMATS = new Map<string, { parse(text: string): unknown; readonly expected: string }>([
  [RETENTION_TIME, DURATION],
  [DELETES_LAST_COPY, { parse: parseBoolean, expected: 'true or false' }],
  ['snapshot.retention-time', DURATION],
  ['event.segment-size', SIZE],
  ['snapshot.segment-size', SIZE]
])

export interface RetentionPolicy {
  /** Infinite: the events stay on every member. */
  readonly keptMs: number
  /** Older events are deleted on all members. False: primaries drop them, and secondaries keep them. */
  readonly deletes: boolean
}

/** Throws AXONIQ-2311 for a known property whose value cannot be read. An empty value means that the property is not set. */
export function checkProperties(properties: Properties): void {
  for (const [key, value] of Object.entries(properties)) {
    const format = FORMATS.get(key)
    if (format === undefined || value === '' || format.parse(value) !== undefined) continue
    throw new ServerError(
      'AXONIQ-2311',
      `Nothing was changed: the property ${key} must be ${format.expected}, not "${value}"`
    )
  }
}

/** The keys that are kept without any effect. */
export function unreadProperties(properties: Properties): string[] {
  return Object.keys(properties).filter(key => key !== RETENTION_TIME && key !== DELETES_LAST_COPY)
}

/** A deletion never uses the default time. An unreadable time, which an earlier version may have accepted, keeps everything. */
export function retentionPolicy(
  properties: Properties,
  hasSecondary: boolean,
  defaultMs: number
): RetentionPolicy {
  const time = properties[RETENTION_TIME] ?? ''
  const keptMs = parseRetentionMs(time) ?? Number.POSITIVE_INFINITY
  if (hasSecondary) return { keptMs: time === '' ? defaultMs : keptMs, deletes: false }
  const deletes = parseBoolean(properties[DELETES_LAST_COPY] ?? '') === true
  return { keptMs: deletes ? keptMs : Number.POSITIVE_INFINITY, deletes }
}

/** A list has a time for each storage tier, and counts as their sum. `6M` is refused, because it looks like months and would be minutes. */
function parseRetentionMs(text: string): number | undefined {
  const times = parseList(text).map(item => (/^\+?\d+M$/.test(item) ? -1 : (parseDuration(item, 'ms') ?? -1)))
  return times.length > 0 && times.every(ms => ms >= 0) ? times.reduce((sum, ms) => sum + ms) : undefined
}

import { DEFAULT_RECEIPT_LIMITS, type ReceiptLimits, STORAGE_QUOTA_PROPERTY } from '../../eventstore/index.js'
import { parseBoolean, parseDataSize, parseDuration, parseList } from '../../kernel/index.js'
import { isNewRuleSetting, isRuleProperty, rulesOf } from '../../messaging/index.js'
import { ServerError } from '../../wire/index.js'

type Properties = Readonly<Record<string, string>>

/** The context property that sets how long events are retained before they are offloaded or deleted. */
export const RETENTION_TIME_PROPERTY = 'event.retention-time'
/** The context property that allows retention to delete expired events permanently when the context has no SECONDARY. */
export const DELETES_LAST_COPY_PROPERTY = 'event.retention-deletes-last-copy'
/** The context property that selects whether reads and append conditions `fail` on deleted events or `ignore` them. */
export const DELETED_EVENTS_PROPERTY = 'event.deleted-events'
/** The context property that sets how many node failures the context must survive for the status to be OK. */
export const FAILURE_TOLERANCE_PROPERTY = 'replication.failure-tolerance'
/** The context properties that set how long receipts are kept, and how many. */
const RECEIPT_WINDOW_PROPERTY = 'receipts.window'
export const RECEIPTS_MAX_PROPERTY = 'receipts.max'
/** The highest value of `receipts.max`. */
export const RECEIPTS_MAX = 10_000_000
/** The context properties that have an effect, apart from rules. */
export const EFFECTIVE_PROPERTIES = [
  RECEIPT_WINDOW_PROPERTY,
  RECEIPTS_MAX_PROPERTY,
  STORAGE_QUOTA_PROPERTY,
  RETENTION_TIME_PROPERTY,
  DELETES_LAST_COPY_PROPERTY,
  DELETED_EVENTS_PROPERTY,
  FAILURE_TOLERANCE_PROPERTY
]

const NEW_RULE_SETTINGS_FEATURE_VERSION = 5

const DURATION = { parse: parseRetentionMs, expected: 'a duration such as 30d, 12h, 90m (minutes) or P30D' }
const SIZE = { parse: parseDataSize, expected: 'a size such as 256MB' }
const FORMATS = new Map<string, { parse(text: string): unknown; readonly expected: string }>([
  [RETENTION_TIME_PROPERTY, DURATION],
  [DELETES_LAST_COPY_PROPERTY, { parse: parseBoolean, expected: 'true or false' }],
  [DELETED_EVENTS_PROPERTY, { parse: text => /^(fail|ignore)$/.exec(text)?.[0], expected: 'fail or ignore' }],
  [
    STORAGE_QUOTA_PROPERTY,
    { parse: parseQuotaBytes, expected: 'a positive size such as 500MB or 20GB, or empty for no quota' }
  ],
  [FAILURE_TOLERANCE_PROPERTY, { parse: parseTolerance, expected: 'a number of node failures from 0 to 99' }],
  [RECEIPT_WINDOW_PROPERTY, { parse: parseReceiptWindowMs, expected: 'a duration from 1s to 365d' }],
  [RECEIPTS_MAX_PROPERTY, { parse: parseReceiptsMax, expected: `a number from 1 to ${RECEIPTS_MAX}` }],
  ['snapshot.retention-time', DURATION],
  ['event.segment-size', SIZE],
  ['snapshot.segment-size', SIZE]
])

/** The effective retention settings of a context. */
export interface RetentionPolicy {
  /** The retention time. Infinity means that every member keeps all events. */
  readonly retentionMs: number
  /** Whether expired events are deleted on all members. If false, primaries offload them to the secondaries. */
  readonly deletes: boolean
  /** Set if deletion was requested but is disabled. Explains why, and how to fix the properties. */
  readonly configError?: string
  /** Whether reads and append conditions treat deleted events as if they had never existed. */
  readonly ignoresDeleted: boolean
}

/** Every node keeps the properties of all contexts in memory, and writes them with every checkpoint of the cluster metadata. */
const CHARACTERS_MAX = 64 * 1024

const characters = (properties: Properties) =>
  Object.entries(properties).reduce((sum, [key, value]) => sum + key.length + value.length, 0)

/**
 * Validates a change to a context's properties. Throws AXONIQ-2311 if a known property or a rule would be invalid, if deletion is enabled
 * with a retention time that has no unit, or if the properties would grow too large. An empty value unsets a property. `stored` holds the
 * properties before the change.
 */
export function checkProperties(properties: Properties, stored: Properties = {}): void {
  const merged = { ...stored, ...properties }
  if (characters(merged) > Math.max(CHARACTERS_MAX, characters(stored)))
    throw new ServerError(
      'AXONIQ-2311',
      `Nothing was changed: the names and values of a context's properties may have at most ${CHARACTERS_MAX} characters in total. Shorten or unset some`
    )
  for (const [key, value] of Object.entries(properties)) {
    const format = FORMATS.get(key)
    if (format === undefined || value === '' || format.parse(value) !== undefined) continue
    throw new ServerError(
      'AXONIQ-2311',
      `Nothing was changed: the property ${key} must be ${format.expected}, not "${value}"`
    )
  }
  // A rule that was invalid already must block neither other changes, nor being unset piece by piece.
  const invalidKeys = new Set(rulesOf(stored).invalid.flatMap(({ keys }) => keys))
  const invalid = rulesOf(merged).invalid.find(({ keys }) =>
    keys.some(key => key in properties || !invalidKeys.has(key))
  )
  if (invalid !== undefined) throw new ServerError('AXONIQ-2311', `Nothing was changed: ${invalid.reason}`)
  const configError =
    RETENTION_TIME_PROPERTY in properties || DELETES_LAST_COPY_PROPERTY in properties
      ? deletionConfigError(merged)
      : undefined
  if (configError !== undefined) throw new ServerError('AXONIQ-2311', `Nothing was changed: ${configError}`)
}

/** Returns the keys of the properties that are set, but that a node with this feature version would store and ignore. */
export function propertiesNewerThan(featureVersion: number, properties: Properties): string[] {
  if (featureVersion >= NEW_RULE_SETTINGS_FEATURE_VERSION) return []
  return Object.keys(properties).filter(key => isNewRuleSetting(key, properties[key]!))
}

/** Returns the keys of the properties that are stored but have no effect. */
export function ignoredProperties(properties: Properties): string[] {
  return Object.keys(properties).filter(key => !EFFECTIVE_PROPERTIES.includes(key) && !isRuleProperty(key))
}

/** Returns the first property that would have an effect, were it not for its value, the other properties or the members. */
export function findIneffectiveProperty(
  properties: Properties,
  hasSecondary: boolean
): { readonly key: string; readonly reason: string; readonly remedy: string } | undefined {
  // An earlier release may have stored any value. With deletion enabled, that suspends deletion, which has a finding of its own.
  const isSuspended = !hasSecondary && enablesDeletion(properties)
  for (const key of EFFECTIVE_PROPERTIES) {
    const { parse, expected } = FORMATS.get(key)!
    if (
      properties[key] &&
      parse(properties[key]) === undefined &&
      !(isSuspended && key === RETENTION_TIME_PROPERTY)
    )
      return { key, reason: 'Its value is invalid', remedy: `Set it to ${expected}` }
  }
  const [rule] = rulesOf(properties).invalid
  if (rule !== undefined)
    return { key: rule.keys[0]!, reason: `Its rule is invalid: ${rule.reason}`, remedy: 'Correct the rule' }
  const deletes = parseBoolean(properties[DELETES_LAST_COPY_PROPERTY] ?? '') === true
  const hasTime = Boolean(properties[RETENTION_TIME_PROPERTY])
  if (deletes && hasSecondary)
    return {
      key: DELETES_LAST_COPY_PROPERTY,
      reason: 'No event is deleted while a context has a SECONDARY, which keeps them all',
      remedy: 'To delete expired events permanently, remove the SECONDARY'
    }
  if (deletes && !hasTime)
    return {
      key: DELETES_LAST_COPY_PROPERTY,
      reason: 'No event is deleted, because none expires',
      remedy: `To delete old events permanently, set ${RETENTION_TIME_PROPERTY}`
    }
  if (deletes || hasSecondary || !hasTime) return undefined
  return {
    key: RETENTION_TIME_PROPERTY,
    reason: 'Old events are neither offloaded nor deleted, so disk usage keeps growing',
    remedy: `To offload them, add a SECONDARY. To delete them permanently, set ${DELETES_LAST_COPY_PROPERTY}=true`
  }
}

/** Returns how many node failures the operator expects a context to survive, or undefined if that is as many as the cluster can offer. */
export function failureTolerance(properties: Properties): number | undefined {
  return parseTolerance(properties[FAILURE_TOLERANCE_PROPERTY] ?? '')
}

function parseTolerance(text: string): number | undefined {
  return /^\d{1,2}$/.test(text) ? Number(text) : undefined
}

/**
 * Derives a context's retention policy from its properties. `defaultMs` applies only to offloading, never to deletion. Deletion is disabled
 * if the retention time is invalid or has no unit. Such a value can result from an earlier release, or from two concurrent changes.
 */
export function retentionPolicy(
  properties: Properties,
  hasSecondary: boolean,
  defaultMs: number
): RetentionPolicy {
  const time = properties[RETENTION_TIME_PROPERTY] ?? ''
  const retentionMs = parseRetentionMs(time) ?? Number.POSITIVE_INFINITY
  const ignoresDeleted = properties[DELETED_EVENTS_PROPERTY] === 'ignore'
  if (hasSecondary)
    return { retentionMs: time === '' ? defaultMs : retentionMs, deletes: false, ignoresDeleted }
  const configError = deletionConfigError(properties)
  if (configError === undefined && enablesDeletion(properties))
    return { retentionMs, deletes: true, ignoresDeleted }
  return {
    retentionMs: Number.POSITIVE_INFINITY,
    deletes: false,
    ignoresDeleted,
    ...(configError && { configError })
  }
}

/** Returns a context's storage quota in bytes, or undefined if it has none. An invalid value from an earlier release is ignored. */
export function storageQuotaBytes(properties: Properties | undefined): number | undefined {
  const text = properties?.[STORAGE_QUOTA_PROPERTY]
  return text ? parseQuotaBytes(text) : undefined
}

/** Returns how long a context keeps receipts, and how many. */
export function receiptLimits(properties: Properties = {}): ReceiptLimits {
  const { [RECEIPT_WINDOW_PROPERTY]: window, [RECEIPTS_MAX_PROPERTY]: max } = properties
  return {
    windowMs: (window && parseReceiptWindowMs(window)) || DEFAULT_RECEIPT_LIMITS.windowMs,
    countMax: (max && parseReceiptsMax(max)) || DEFAULT_RECEIPT_LIMITS.countMax
  }
}

function parseReceiptWindowMs(text: string): number | undefined {
  const windowMs = /[a-z]$/i.test(text) ? Math.floor(parseRetentionMs(text) ?? 0) : 0
  return windowMs >= 1000 && windowMs <= 365 * 24 * 3_600_000 ? windowMs : undefined
}

function parseReceiptsMax(text: string): number | undefined {
  return /^[1-9]\d*$/.test(text) && Number(text) <= RECEIPTS_MAX ? Number(text) : undefined
}

function parseQuotaBytes(text: string): number | undefined {
  const bytes = parseDataSize(text) ?? 0
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : undefined
}

/** Returns whether the properties set a retention time and enable deletion of the last copy. */
export function enablesDeletion(properties: Properties): boolean {
  return (
    Boolean(properties[RETENTION_TIME_PROPERTY]) &&
    parseBoolean(properties[DELETES_LAST_COPY_PROPERTY] ?? '') === true
  )
}

/** Returns the properties for a copy whose events may be old, or which is kept for its events. Deletion by age could remove them at once. */
export function withoutDeletion({ [DELETES_LAST_COPY_PROPERTY]: _, ...properties }: Properties): Properties {
  return properties
}

/** Checks the deletion settings regardless of member roles, because the last SECONDARY can be removed at any time. */
function deletionConfigError(properties: Properties): string | undefined {
  if (!enablesDeletion(properties)) return undefined
  const time = properties[RETENTION_TIME_PROPERTY]!
  if (parseRetentionMs(time) !== undefined && parseList(time).every(item => /\d[a-z]/i.test(item)))
    return undefined
  return `with ${DELETES_LAST_COPY_PROPERTY}=true, ${RETENTION_TIME_PROPERTY} must be a duration with a unit, not "${time}". Set it to a value such as 90d, 12h or P90D`
}

/**
 * Parses a retention time. If the value lists one duration per storage tier, returns their sum. `6M` is rejected, because it reads as six
 * months but would mean six minutes.
 */
function parseRetentionMs(text: string): number | undefined {
  const times = parseList(text).map(item => (/^\+?\d+M$/.test(item) ? -1 : (parseDuration(item, 'ms') ?? -1)))
  return times.length > 0 && times.every(ms => ms >= 0) ? times.reduce((sum, ms) => sum + ms) : undefined
}

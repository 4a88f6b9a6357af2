/** Checks of the application's arguments. Each throws a `TypeError` that names the argument, and otherwise returns its value. */
import { inspect } from 'node:util'

const LONE_SURROGATE = /\p{Surrogate}/u
const UNIT_MS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

export function invalid(name: string, expected: string, value: unknown): TypeError {
  const actual = inspect(value, { depth: 0, maxStringLength: 60, maxArrayLength: 3, breakLength: Infinity })
  return new TypeError(`${name} must be ${expected}, but is ${actual}`)
}

/** Rejects lone surrogates too, because UTF-8 cannot represent them, so the server would store a different string. */
export function checkString(name: string, value: unknown): string {
  if (typeof value !== 'string' || LONE_SURROGATE.test(value))
    throw invalid(name, 'a well-formed string', value)
  return value
}

/** Replaces lone surrogates, which `checkString` refuses. */
export function toWellFormed(text: string): string {
  return LONE_SURROGATE.test(text) ? Buffer.from(text).toString() : text
}

export function checkName(name: string, value: unknown): string {
  if (typeof value !== 'string' || value === '') throw invalid(name, 'a non-empty string', value)
  return checkString(name, value)
}

export function checkInteger(name: string, value: unknown, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
  const range = max < Number.MAX_SAFE_INTEGER ? `from ${min} to ${max}` : `of at least ${min}`
  throw invalid(name, `an integer ${range}`, value)
}

/** Checks milliseconds since the Unix epoch. It refuses those from 12 January 1970 to March 1973, which are any date since 2001 in seconds. */
export function checkInstant(name: string, value: unknown): number {
  if (typeof value === 'number' && value >= 1e9 && value < 1e11)
    throw new TypeError(
      `${name} is ${value}, which means ${new Date(value).toISOString()}. It counts milliseconds since the Unix epoch, so multiply seconds by 1000`
    )
  return checkInteger(name, value)
}

/** Returns a `Duration` in milliseconds. */
export function checkDuration(name: string, value: unknown): number {
  const [, count, unit = ''] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(String(value)) ?? []
  const durationMs = Math.round(typeof value === 'number' ? value : Number(count) * UNIT_MS[unit]!)
  if (Number.isSafeInteger(durationMs) && durationMs >= 0) return durationMs
  throw invalid(name, "a number of milliseconds, or a duration such as '15m'", value)
}

export function checkFunction<T>(name: string, value: T): T {
  if (typeof value !== 'function') throw invalid(name, 'a function', value)
  return value
}

export function checkArray<T>(name: string, value: readonly T[]): readonly T[] {
  if (!Array.isArray(value)) throw invalid(name, 'an array', value)
  return value
}

/** With `members`, rejects all other members. A misspelled `condition` or `tags` would otherwise silently remove a guarantee. */
export function checkObject<T extends object>(name: string, value: T, members?: readonly string[]): T {
  if (typeof value !== 'object' || value === null || Symbol.iterator in value)
    throw invalid(name, 'an object', value)
  const unknown = members && Object.keys(value).find(key => !members.includes(key))
  if (unknown !== undefined)
    throw new TypeError(
      `${name} has the unknown member "${unknown}". Its members are: ${members?.join(', ')}`
    )
  return value
}

/** Checks an options object that may have a `signal` and the given members. */
export function checkOptions<T extends { readonly signal?: unknown }>(options: T, ...members: string[]): T {
  if (options instanceof AbortSignal) throw invalid('options', 'an object such as { signal }', options)
  const { signal } = checkObject('options', options, [...members, 'signal'])
  if (signal !== undefined && !(signal instanceof AbortSignal))
    throw invalid('signal', 'an AbortSignal', signal)
  return options
}

import { compareNumbers, Decimal, type Numeric, parseNumber, withoutTrailingZeros } from './numbers.js'
import { joinTexts } from './text.js'

/** The result of an expression. A `Date` is always valid; it compares as epoch milliseconds and is displayed in ISO 8601 format. */
export type Value = null | boolean | string | Numeric | Date | Value[] | Map<string, Value>

/** Converts a value to a string. Lists and maps are rendered as JSON. Throws AXONIQ-2002 if the string would be too long. */
export function toText(value: Value): string {
  if (value instanceof Date) return value.toISOString()
  if (Array.isArray(value)) return `[${joinTexts(value, jsonOf)}]`
  if (value instanceof Map) return `{${joinTexts(value, ([key, item]) => `${jsonOf(key)}:${jsonOf(item)}`)}}`
  return String(value)
}

/** Returns the numeric value of a number or date, and undefined for any other type. */
export function toNumber(value: Value): Numeric | undefined {
  if (typeof value === 'number' || value instanceof Decimal) return value
  return value instanceof Date ? value.getTime() : undefined
}

/** Converts a number, date or numeric string to a number. Throws for any other value. */
export function requireNumber(value: Value): Numeric {
  const number = typeof value === 'string' ? parseNumber(value) : toNumber(value)
  if (number === undefined) throw new Error(`expected a number, but found ${jsonOf(value).slice(0, 40)}`)
  return number
}

export function toInteger(value: Value): number {
  return Math.trunc(Number(requireNumber(value)))
}

export function isTrue(value: Value): boolean {
  return value === true || value === 'true'
}

/** Orders two values. Null sorts first, numbers compare numerically, lists element by element, and everything else as strings. */
export function compare(left: Value, right: Value): number {
  if (left === null || right === null) return Number(left !== null) - Number(right !== null)
  if (Array.isArray(left) && Array.isArray(right)) {
    for (let i = 0; i < left.length && i < right.length; i++) {
      const order = compare(left[i]!, right[i]!)
      if (order !== 0) return order
    }
    return left.length - right.length
  }
  const a = toNumber(left)
  const b = toNumber(right)
  if (a !== undefined && b !== undefined) return compareNumbers(a, b)
  const [one, other] = [toText(left), toText(right)]
  return one === other ? 0 : one < other ? -1 : 1
}

/** Returns a string that is the same for equal values of the same type. */
export function toGroupKey(values: readonly Value[]): string {
  return joinTexts(values, value => jsonOf(value instanceof Decimal ? withoutTrailingZeros(value) : value))
}

function jsonOf(value: Value): string {
  return typeof value === 'string' || value instanceof Date ? JSON.stringify(value) : toText(value)
}

import { compareNumbers, Decimal, type Numeric, parseNumber, withoutTrailingZeros } from './numbers.js'

/** What an expression gives. A `Date` is always valid; it counts as epoch milliseconds, and shows as ISO 8601. */
export type Value = null | boolean | string | Numeric | Date | Value[] | Map<string, Value>

/** Lists and maps are written as JSON. */
export function textOf(value: Value): string {
  if (value instanceof Date) return value.toISOString()
  if (Array.isArray(value)) return `[${value.map(jsonOf)}]`
  if (value instanceof Map) return `{${[...value].map(([key, item]) => `${jsonOf(key)}:${jsonOf(item)}`)}}`
  return String(value)
}

/** Undefined for all but numbers and times. */
export function numberOf(value: Value): Numeric | undefined {
  if (typeof value === 'number' || value instanceof Decimal) return value
  return value instanceof Date ? value.getTime() : undefined
}

/** Also reads a text as a number. Throws if the value is none. */
export function requireNumber(value: Value): Numeric {
  const number = typeof value === 'string' ? parseNumber(value) : numberOf(value)
  if (number === undefined) throw new Error(`expected a number, but found ${jsonOf(value).slice(0, 40)}`)
  return number
}

export function wholeNumber(value: Value): number {
  return Math.trunc(Number(requireNumber(value)))
}

export function isTrue(value: Value): boolean {
  return value === true || value === 'true'
}

/** Null is the smallest value. Two numbers compare by size, two lists by their items, and all else as texts. */
export function compare(left: Value, right: Value): number {
  if (left === null || right === null) return Number(left !== null) - Number(right !== null)
  if (Array.isArray(left) && Array.isArray(right)) {
    for (let i = 0; i < left.length && i < right.length; i++) {
      const order = compare(left[i]!, right[i]!)
      if (order !== 0) return order
    }
    return left.length - right.length
  }
  const a = numberOf(left)
  const b = numberOf(right)
  if (a !== undefined && b !== undefined) return compareNumbers(a, b)
  const [one, other] = [textOf(left), textOf(right)]
  return one === other ? 0 : one < other ? -1 : 1
}

/** A text that is the same for equal values of the same type. */
export function keyOf(values: readonly Value[]): string {
  return values.map(value => jsonOf(value instanceof Decimal ? withoutTrailingZeros(value) : value)).join()
}

function jsonOf(value: Value): string {
  return typeof value === 'string' || value instanceof Date ? JSON.stringify(value) : textOf(value)
}

/**
 * An exact decimal, `units` × 10^−`scale`. The scale is preserved because it determines how division rounds. If `isDouble` is set, clients
 * receive the number as a double even if it is whole.
 */
export class Decimal {
  constructor(
    readonly units: bigint,
    readonly scale: number,
    readonly isDouble = false
  ) {}

  toString(): string {
    if (this.scale === 0) return String(this.units)
    const digits = String(absolute(this.units)).padStart(this.scale + 1, '0')
    return `${this.units < 0n ? '-' : ''}${digits.slice(0, -this.scale)}.${digits.slice(-this.scale)}`
  }
}

/** A numeric value. A `number` is always a safe integer. */
export type Numeric = number | Decimal

/** Maximum number of digits in a parsed number. This is enough to represent any double. */
const DIGITS_MAX = 400
/** Maximum number of digits in a computed number. Each multiplication can double their count. */
const RESULT_DIGITS_MAX = 4000
const RESULT_UNITS_LIMIT = 10n ** BigInt(RESULT_DIGITS_MAX)
const AVERAGE_SCALE = 8

/** Parses a decimal number. Returns undefined if the text is not a number or has too many digits. */
export function parseNumber(text: string): Numeric | undefined {
  const match =
    text.length > DIGITS_MAX ? null : /^([+-]?(?=\.?\d)\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(text)
  if (match === null) return undefined
  const [, whole, fraction = '', exponent = '0'] = match
  const scale = fraction.length - Number(exponent)
  if (Math.abs(scale) > DIGITS_MAX) return undefined
  return toNumeric(BigInt(whole + fraction) * powerOfTen(Math.max(0, -scale)), Math.max(0, scale))
}

/** Returns `units` × 10^−`scale`, as a `number` if the scale is 0 and the value is a safe integer. */
export function toNumeric(units: bigint, scale = 0): Numeric {
  return scale === 0 && Number.isSafeInteger(Number(units)) ? Number(units) : new Decimal(units, scale)
}

/** Marks a number as one that clients receive as a double. Its value stays exact. */
export function asDouble(value: Numeric): Decimal {
  const { units, scale } = decimal(value)
  return new Decimal(units, scale, true)
}

export function compareNumbers(left: Numeric, right: Numeric): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right
  const [a, b] = aligned(left, right)
  return Number(a - b)
}

export function add(left: Numeric, right: Numeric): Numeric {
  const [a, b, scale] = aligned(left, right)
  return resultOf([left, right], a + b, scale)
}

export function subtract(left: Numeric, right: Numeric): Numeric {
  return add(left, multiply(right, -1))
}

export function multiply(left: Numeric, right: Numeric): Numeric {
  const [a, b] = [decimal(left), decimal(right)]
  return resultOf([a, b], a.units * b.units, a.scale + b.scale)
}

/** Divides, rounding half up to the dividend's scale: 7 / 2 is 4, and 7.0 / 2 is 3.5. */
export function divide(left: Numeric, right: Numeric): Numeric {
  const [a, b] = [decimal(left), decimal(right)]
  return resultOf([a, b], quotient(a.units * powerOfTen(b.scale), b.units, 'up'), a.scale)
}

/** Returns the remainder of dividing the integer parts. */
export function modulo(left: Numeric, right: Numeric): Numeric {
  const [a, b, scale] = aligned(left, right)
  return toNumeric((a / powerOfTen(scale)) % (b / powerOfTen(scale)))
}

/** Returns the mean, rounded half down to eight decimal places. */
export function average(sum: Numeric, count: number): Numeric {
  const [a, b] = aligned(sum, count)
  return withoutTrailingZeros(new Decimal(quotient(a * powerOfTen(AVERAGE_SCALE), b, 'down'), AVERAGE_SCALE))
}

export function withoutTrailingZeros({ units, scale }: Decimal): Numeric {
  for (; scale > 0 && units % 10n === 0n; scale--) units /= 10n
  return toNumeric(units, scale)
}

/** Returns the result of an operation, which is a double if any operand is one. Throws if it has too many digits. */
function resultOf(operands: readonly Numeric[], units: bigint, scale: number): Numeric {
  if (scale > RESULT_DIGITS_MAX || absolute(units) >= RESULT_UNITS_LIMIT)
    throw new Error(`the result has more than ${RESULT_DIGITS_MAX} digits`)
  const isDouble = operands.some(operand => operand instanceof Decimal && operand.isDouble)
  return isDouble ? new Decimal(units, scale, true) : toNumeric(units, scale)
}

function quotient(dividend: bigint, divisor: bigint, half: 'up' | 'down'): bigint {
  const size =
    (2n * absolute(dividend) + absolute(divisor) - (half === 'up' ? 0n : 1n)) / (2n * absolute(divisor))
  return dividend * divisor < 0n ? -size : size
}

function aligned(left: Numeric, right: Numeric): [left: bigint, right: bigint, scale: number] {
  const [a, b] = [decimal(left), decimal(right)]
  const scale = Math.max(a.scale, b.scale)
  return [a.units * powerOfTen(scale - a.scale), b.units * powerOfTen(scale - b.scale), scale]
}

const decimal = (value: Numeric) => (typeof value === 'number' ? new Decimal(BigInt(value), 0) : value)
const powerOfTen = (exponent: number) => 10n ** BigInt(exponent)
const absolute = (value: bigint) => (value < 0n ? -value : value)

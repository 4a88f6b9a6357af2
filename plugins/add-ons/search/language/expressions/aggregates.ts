import { add, average, type Numeric } from '../values/numbers.js'
import { compare, toNumber, type Value } from '../values/value.js'

/** Consumes the next value and returns the aggregate of all values so far. */
export type Accumulator = (value: Value) => Value

/** The aggregate functions by name. Each factory creates a fresh accumulator. */
export const AGGREGATE_FUNCTIONS: ReadonlyMap<string, () => Accumulator> = new Map([
  ['count', counted],
  ['min', () => extreme(-1)],
  ['max', () => extreme(1)],
  ['sum', () => summed(sum => sum)],
  ['avg', () => summed(average)]
])

function counted(): Accumulator {
  let count = 0
  return value => (value === null || value === false ? count : ++count)
}

function extreme(direction: number): Accumulator {
  let best: Value = null
  return value => {
    if (value !== null && (best === null || direction * compare(value, best) > 0)) best = value
    return best
  }
}

function summed(result: (sum: Numeric, count: number) => Value): Accumulator {
  let sum: Numeric = 0
  let count = 0
  return value => {
    const number = toNumber(value)
    if (number !== undefined) {
      sum = add(sum, number)
      count++
    }
    return count === 0 ? null : result(sum, count)
  }
}

/** Converts data to JSON, and refuses what `JSON.stringify` would silently lose or change. */
import { isDeepStrictEqual } from 'node:util'
import { invalid } from './check.js'
import { reasonOf } from './errors.js'

type Members = Readonly<Record<string | number, unknown>>

/** Like `JSON.stringify`, but always returns a text, or throws a `TypeError` that names the argument. */
export function stringify(name: string, data: unknown): string {
  let json: string | undefined
  try {
    json = JSON.stringify(data)
  } catch (cause) {
    throw new TypeError(`${name} cannot be converted to JSON: ${reasonOf(cause)}`, { cause })
  }
  if (json === undefined) throw invalid(name, 'a JSON value', data)
  return json
}

/**
 * Throws a `TypeError` with the path of the first value that JSON cannot represent. A member that is undefined counts as omitted. `data`
 * must have no cycle. If a schema has parsed the JSON into `restored`, the values that it has restored, such as dates, are accepted.
 */
export function checkJson(name: string, data: unknown, restored?: unknown): void {
  const loss = findLoss(data, restored)
  if (loss !== undefined) throw invalid(name + loss.path, 'a JSON value', loss.value)
}

function findLoss(value: unknown, restored: unknown): { path: string; value: unknown } | undefined {
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
    return undefined
  const isArray = Array.isArray(value)
  if (!(isArray ? hasOnlyItems(value) : hasOnlyData(value)))
    return restored !== undefined && isDeepStrictEqual(value, restored) ? undefined : { path: '', value }
  for (const key of isArray ? value.keys() : Object.keys(value as Members)) {
    const member = (value as Members)[key]
    if (member === undefined && !isArray) continue
    const loss = findLoss(member, (restored as Members | undefined)?.[key])
    if (loss !== undefined) return { path: (isArray ? `[${key}]` : `.${key}`) + loss.path, value: loss.value }
  }
  return undefined
}

function hasOnlyItems(array: readonly unknown[]): boolean {
  return !('toJSON' in array) && Object.values(array).length <= array.length
}

/** Accepts plain objects of any realm, and instances of classes without methods or accessors, as web frameworks create for requests. */
function hasOnlyData(value: unknown): boolean {
  if (typeof value !== 'object') return false
  let prototype = Object.getPrototypeOf(value)
  while (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    if (Reflect.ownKeys(prototype).some(key => key !== 'constructor')) return false
    prototype = Object.getPrototypeOf(prototype)
  }
  return true
}

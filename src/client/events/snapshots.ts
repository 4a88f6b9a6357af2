/** Encodes, checks and saves the snapshots of states (ADR 64). */
import { types } from 'node:util'
import { deserialize, serialize } from 'node:v8'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { SaveStateSnapshotRequest } from '../../wire/generated/states.js'
import { isTransient } from '../calls/retry.js'
import type { Session } from '../calls/session.js'

/** Further snapshots are skipped while this many are being saved. */
const SAVES_MAX = 16
/** Hand-written states may have any number of keys. */
const REPORTS_MAX = 100

export const UNREADABLE = Symbol('unreadable')

/** Returns the value of a snapshot, or `UNREADABLE`, as when a later version of Node.js has written it. */
export function decodeSnapshot(data: Buffer): unknown {
  try {
    const value: unknown = deserialize(data)
    // V8 creates the objects in the main realm. Under Jest, they would fail the application's `instanceof`.
    return value instanceof Object ? value : copyOf(value)
  } catch {
    return UNREADABLE
  }
}

/** Saves snapshots in the background. It never throws, and reports the first problem of each state to `onError`. */
export class SnapshotWriter {
  readonly #reported = new Set<string>()
  #saves = 0

  constructor(private readonly session: Session) {}

  /** Reports a value that cannot be saved. A developer thus learns of it while histories are still short. */
  check(key: string, value: unknown): void {
    try {
      copyOf(value)
    } catch (error) {
      this.#report(key, error)
    }
  }

  /** Encodes the value before it returns, so the caller may then change it. */
  save(key: string, value: unknown, load: Load, bytesMax: number): void {
    if (bytesMax === 0 || this.#saves === SAVES_MAX) return
    this.#saves++
    void this.session
      .track(this.#send(value, load, bytesMax))
      .catch(error => this.#report(key, error))
      .finally(() => this.#saves--)
  }

  async #send(value: unknown, load: Load, bytesMax: number): Promise<void> {
    const data = serialize(copyOf(value))
    if (data.length > bytesMax)
      throw new RangeError(
        `It takes ${data.length} bytes, and the limit is ${bytesMax}. Keep less in the state`
      )
    const call = await this.session.open(rpcs.States.SaveSnapshot)
    call.write({ ...load, data })
    await call.response()
  }

  #report(key: string, cause: unknown): void {
    if (isTransient(cause) || this.session.closed.aborted) return
    if (this.#reported.has(key) || this.#reported.size === REPORTS_MAX) return
    this.#reported.add(key)
    const message = `Cannot save a snapshot of the state ${key}, so long histories will load slowly. ${(cause as Error).message}`
    this.session.report(new Error(message, { cause }))
  }
}

/** The load that a snapshot is the result of. */
type Load = Omit<SaveStateSnapshotRequest, 'data'>

/** Copies a value from any realm into this one, with its shared references. Throws for whatever `serialize` would change. */
function copyOf(value: unknown, copies = new Map<object, object>()): unknown {
  if (typeof value === 'function' || typeof value === 'symbol') throw unsupported(`a ${typeof value}`)
  if (typeof value !== 'object' || value === null) return value
  if (copies.has(value)) return copies.get(value)
  const copy = shellOf(value)
  copies.set(value, copy)
  if (types.isUint8Array(value)) return copy
  if (copy instanceof Set) for (const item of value as typeof copy) copy.add(copyOf(item, copies))
  if (copy instanceof Map)
    for (const [key, item] of value as typeof copy) copy.set(copyOf(key, copies), copyOf(item, copies))
  for (const key of Reflect.ownKeys(value)) {
    if (key === 'length' && Array.isArray(value)) continue
    const property = Object.getOwnPropertyDescriptor(value, key)!
    if (typeof key === 'symbol' || !property.enumerable || !('value' in property))
      throw unsupported('a getter, or a property that is hidden or named by a symbol')
    if (copy instanceof Map || copy instanceof Set || copy instanceof Date)
      throw unsupported('a Map, Set or Date with properties of its own')
    Object.defineProperty(copy, key, { ...property, value: copyOf(property.value, copies) })
  }
  return copy
}

/** Returns a copy of an object without its members. Classes are recognized by name, because each realm has its own. */
function shellOf(value: object): object {
  const prototype = Object.getPrototypeOf(value)
  if (prototype === null) throw unsupported('an object without a prototype')
  const name = prototype.constructor?.name
  if (name === 'Object' && Object.getPrototypeOf(prototype) === null && !types.isProxy(value)) return {}
  if (name === 'Array' && Array.isArray(value)) return new Array(value.length)
  if (name === 'Map' && types.isMap(value)) return new Map()
  if (name === 'Set' && types.isSet(value)) return new Set()
  if (name === 'Date' && types.isDate(value)) return new Date(value)
  if (Buffer.isBuffer(value)) return Buffer.from(value)
  throw unsupported(`an instance of ${name === 'Object' ? 'Proxy, or a derived object' : name}`)
}

function unsupported(what: string): TypeError {
  return new TypeError(
    `It contains ${what}. Use only primitives, plain objects, arrays, Map, Set, Date and Buffer`
  )
}

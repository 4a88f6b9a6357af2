import { types } from 'node:util'

/** Copies a value from any realm into this one, with its shared references. Throws for whatever structured cloning would change. */
export function copyOf(value: unknown, copies = new Map<object, object>()): unknown {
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
    Object.defineProperty(copy, key, {
      ...property,
      writable: true,
      configurable: true,
      value: copyOf(property.value, copies)
    })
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
